package coordd_test

import (
	"bytes"
	"strconv"
	"sync/atomic"
	"syscall"
	"testing"

	"coordd"
	"coordd/coorddtest"
)

func cpuNanoseconds(b *testing.B) int64 {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return usage.Utime.Nano() + usage.Stime.Nano()
}

// measure reports the client's CPU time per call, with 64 callers per CPU that each have a key.
// Run it with: go test -run '^$' -bench . -cpu 1
func measure(b *testing.B, call func(c *coordd.Client, key string) error) {
	c := coorddtest.Start(b).Client
	var callers atomic.Int64
	b.SetParallelism(64)
	b.ReportAllocs()
	b.ResetTimer()
	start := cpuNanoseconds(b)
	b.RunParallel(func(calls *testing.PB) {
		key := "bench/" + strconv.FormatInt(callers.Add(1), 10)
		err := putSample(c, key)
		for err == nil && calls.Next() {
			err = call(c, key)
		}
		if err != nil {
			b.Error(err)
		}
	})
	b.ReportMetric(float64(cpuNanoseconds(b)-start)/float64(b.N), "cpu-ns/op")
}

var sampleValue = bytes.Repeat([]byte("x"), 256)

func putSample(c *coordd.Client, key string) error {
	_, err := c.Put(background, key, sampleValue)
	return err
}

func BenchmarkWrite(b *testing.B) { measure(b, putSample) }

func BenchmarkRead(b *testing.B) {
	measure(b, func(c *coordd.Client, key string) error {
		_, _, err := c.Get(background, key)
		return err
	})
}
