//go:build !linux && !go1.23

package coordd

import (
	"net"
	"time"
)

// setTCPKeepalives uses one period as both the idle time and the interval, because these versions of Go offer no more.
func setTCPKeepalives(conn *net.TCPConn) { _ = conn.SetKeepAlivePeriod(5 * time.Second) }
