package coordd

import (
	"net"
	"syscall"
)

// setTCPKeepalives makes the kernel close a connection after 10 s without an acknowledgment. It is only a precaution,
// so errors are ignored.
func setTCPKeepalives(conn *net.TCPConn) {
	const userTimeout = 18 // TCP_USER_TIMEOUT, which also covers a request that is never acknowledged.
	raw, err := conn.SyscallConn()
	if err != nil || conn.SetKeepAlive(true) != nil {
		return
	}
	_ = raw.Control(func(fd uintptr) {
		for _, option := range [][2]int{{syscall.TCP_KEEPIDLE, 5}, {syscall.TCP_KEEPINTVL, 1}, {syscall.TCP_KEEPCNT, 5}, {userTimeout, 10_000}} {
			_ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, option[0], option[1])
		}
	})
}
