package coordd

import (
	"syscall"
	"time"
	"unsafe"
)

// now reads CLOCK_BOOTTIME. Unlike Go's monotonic clock, it keeps running while the machine is suspended.
func now() time.Duration {
	const clockBoottime = 7
	var reading syscall.Timespec
	_, _, errno := syscall.RawSyscall(syscall.SYS_CLOCK_GETTIME, clockBoottime, uintptr(unsafe.Pointer(&reading)), 0)
	if errno != 0 {
		return time.Since(processStart)
	}
	return time.Duration(reading.Nano())
}
