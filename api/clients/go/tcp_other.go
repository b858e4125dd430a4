//go:build !linux && go1.23

package coordd

import (
	"net"
	"time"
)

// setTCPKeepalives makes the kernel close an idle connection after 10 s without an acknowledgment.
func setTCPKeepalives(conn *net.TCPConn) {
	_ = conn.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: 5 * time.Second, Interval: time.Second, Count: 5})
}
