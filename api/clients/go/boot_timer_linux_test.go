package coordd

import (
	"context"
	"testing"
	"time"
)

// A suspend stops Go's timers, and advances the clock past the deadlines of the grants.
func TestAnIdleHolderTicksRarelyAndStillNoticesASuspend(t *testing.T) {
	c, _ := loggingClient(t, "127.0.0.1:1")
	g := c.newGrant(context.Background(), lockKind, "a", nil, terms{Token: 1, ExpiresInMs: 3_600_000}, now())
	c.keep(g)
	before := now()
	c.tick()
	c.mu.Lock()
	next := c.nextTick
	g.stopAt = now()
	c.scheduleLocked(now() + 200*time.Millisecond)
	c.timer.Stop()
	c.mu.Unlock()
	if next < before+idleTickLimit {
		t.Fatalf("the next tick is due after %v", next-before)
	}
	await(t, "the stop signal fires", func() bool { return g.Context().Err() != nil })
}

func TestAnIdleHolderTicksOftenWhenItsConnectionsChange(t *testing.T) {
	node := startScripted(t, nil)
	c, _ := loggingClient(t, node.URL, node.URL)
	c.keep(c.newGrant(context.Background(), lockKind, "a", nil, terms{Token: 1, ExpiresInMs: 3_600_000}, now()))
	node.fill(t, c.endpoints()[1].reserved, 1)
	for _, change := range []func(){node.CloseClientConnections, func() { c.router.leave(c.endpoints()[0], forRenewal) }} {
		c.tick()
		resume := func() *bootTimer {
			c.mu.Lock()
			defer c.mu.Unlock()
			return c.resume
		}
		idle := resume()
		change()
		await(t, "the client is no longer idle", func() bool { return resume() != idle })
	}
}
