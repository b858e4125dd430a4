//go:build !linux

package coordd

import "time"

// Only Linux has a bootTimer. Elsewhere, frequent ticks notice a suspend.
type bootTimer struct{}

func newBootTimer(func()) *bootTimer   { return nil }
func (*bootTimer) reset(time.Duration) {}
func (*bootTimer) close()              {}
