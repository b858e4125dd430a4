package coordd

import (
	"context"
	"math/rand"
	"time"
)

// Points in time are readings of now(). The value never is later than all of them, and sums with it do not overflow.
const never = time.Duration(1 << 61)

var processStart = time.Now()

func milliseconds(count int64) time.Duration { return time.Duration(count) * time.Millisecond }

func between(low, high time.Duration) time.Duration {
	return low + time.Duration(rand.Int63n(int64(high-low)+1))
}

// sleep returns false if ctx ends first.
func sleep(ctx context.Context, duration time.Duration) bool {
	timer := time.NewTimer(duration)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
