package coordd

import (
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"
)

const clockBoottime = 7

// A calibration relates the clocks that Go reads without a system call to CLOCK_BOOTTIME.
type calibration struct {
	at   time.Time
	boot time.Duration
}

var calibrated atomic.Pointer[calibration]

// now follows CLOCK_BOOTTIME. Unlike Go's monotonic clock, that clock keeps running while the machine is suspended.
// A suspend makes the wall clock and the monotonic clock diverge, so the system call is needed only after they have.
func now() time.Duration {
	at := time.Now()
	if last := calibrated.Load(); last != nil {
		if elapsed := at.Sub(last.at); (at.Round(0).Sub(last.at) - elapsed).Abs() < time.Millisecond {
			return last.boot + elapsed
		}
	}
	var reading syscall.Timespec
	_, _, errno := syscall.RawSyscall(syscall.SYS_CLOCK_GETTIME, clockBoottime, uintptr(unsafe.Pointer(&reading)), 0)
	if errno != 0 {
		return portableNow()
	}
	boot := time.Duration(reading.Nano())
	if time.Since(at) < time.Millisecond { // Otherwise the goroutine was interrupted between the two readings.
		calibrated.Store(&calibration{at, boot})
	}
	return boot
}
