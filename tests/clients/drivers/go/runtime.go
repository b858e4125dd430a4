package main

import (
	"os"
	"runtime"
	"sync/atomic"
	"time"
	_ "unsafe" // For go:linkname.
)

// saturate keeps the scheduler busy until the FIFO has had a writer. It uses only one core of the machine.
func (c *command) saturate() error {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	var done atomic.Bool
	defer done.Store(true)
	for i := 0; i < 4; i++ {
		go func() {
			for !done.Load() {
			}
		}()
	}
	c.emit("saturated", nil)
	_, err := os.ReadFile(c.File)
	return err
}

// This type has the layout of the one in the library's clock_linux.go.
type calibration struct {
	at   time.Time
	boot time.Duration
}

//go:linkname calibrated coordd.calibrated
var calibrated atomic.Pointer[calibration]

// suspend adds the duration to each reading of the boot clock that the library stores. It never returns.
func suspend(duration time.Duration) {
	var shifted *calibration
	for range time.Tick(time.Millisecond) {
		if last := calibrated.Load(); last != shifted {
			shifted = &calibration{last.at, last.boot + duration}
			calibrated.Store(shifted)
		}
	}
}
