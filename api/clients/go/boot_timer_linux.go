package coordd

import (
	"os"
	"syscall"
	"time"
	"unsafe"
)

// A bootTimer keeps running while the machine is suspended, unlike Go's timers. If it expires then, it rings at the resume.
type bootTimer struct {
	file *os.File
	fd   uintptr // File.Fd could make the reads occupy a thread.
}

// newBootTimer returns nil if the kernel provides none, or if no descriptor is free.
func newBootTimer(ring func()) *bootTimer {
	fd, _, errno := syscall.RawSyscall(syscall.SYS_TIMERFD_CREATE, clockBoottime, syscall.O_NONBLOCK|syscall.O_CLOEXEC, 0)
	if errno != 0 {
		return nil
	}
	t := &bootTimer{os.NewFile(fd, "timer"), fd}
	if t.file.SetReadDeadline(time.Time{}) != nil { // Go cannot poll it.
		t.close()
		return nil
	}
	go func() {
		for count := make([]byte, 8); ; ring() {
			if _, err := t.file.Read(count); err != nil {
				return
			}
		}
	}()
	return t
}

// reset must not follow close. The delay must be positive.
func (t *bootTimer) reset(delay time.Duration) {
	setting := [2]syscall.Timespec{1: syscall.NsecToTimespec(int64(delay))}
	_, _, _ = syscall.RawSyscall6(syscall.SYS_TIMERFD_SETTIME, t.fd, 0, uintptr(unsafe.Pointer(&setting)), 0, 0, 0)
}

func (t *bootTimer) close() { _ = t.file.Close() }
