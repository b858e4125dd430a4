package coordd

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

const (
	ordinaryRequests, finishingRequests, startingWaits, resultWaits = 32, 16, 32, 32

	waitStart = 50 * time.Millisecond // A request that may wait leaves its pool after this time.

	lowestPriority = "u=7"
	manyWaits      = 256 // Further waits and watches do not get the last connections of a node.

	lockWaits   = 512                  // How many requests for locks may wait at a node.
	pollSpacing = 5 * time.Millisecond // The other callers poll, and each caller adds this much to their interval.
)

// A priority selects the pool of a request that does not wait.
type priority int

const (
	ordinary  priority = iota
	finishing          // A release or report, whose grant is no longer renewed and would expire during a burst.
	renewing           // It needs no pool, and has reserved connections.
)

// pools limit the requests in flight, so that a burst of calls does not take all connections of a node.
type pools struct {
	ordinary, finishing, starting, results chan struct{}
	lastDecision                           atomic.Int64 // When a node last decided a request that was not a renewal.
	renewalLatency                         atomic.Int64 // How long the latest successful attempt at a renewal took.
	slowRound                              atomic.Bool  // The latest round of renewals was slow or failed.
	lockWaits                              chan struct{}
	lockCalls, lockPollers, waits          atomic.Int64
}

func (p *pools) init() {
	p.ordinary = make(chan struct{}, ordinaryRequests)
	p.finishing = make(chan struct{}, finishingRequests)
	p.starting = make(chan struct{}, startingWaits)
	p.results = make(chan struct{}, resultWaits)
	p.lockWaits = make(chan struct{}, lockWaits)
}

// countWait lowers the priority of a wait or watch if many are open. It returns the function to call when the request has ended.
func (p *pools) countWait(m *message) func() {
	if p.waits.Add(1) > manyWaits {
		m.add("Priority", lowestPriority)
	}
	return func() { p.waits.Add(-1) }
}

func (p *pools) tryLockWait() bool {
	select {
	case p.lockWaits <- struct{}{}:
		return true
	default:
		return false
	}
}

// awaitLockWait takes a place in lockWaits. It returns false when the caller should poll its lock instead.
func (p *pools) awaitLockWait(ctx context.Context, limit time.Duration) bool {
	defer p.lockPollers.Add(-1)
	timer := time.NewTimer(min(limit, time.Duration(lockWaits+p.lockPollers.Add(1))*pollSpacing))
	defer timer.Stop()
	select {
	case p.lockWaits <- struct{}{}:
		return true
	case <-timer.C:
	case <-ctx.Done():
	}
	return false
}

func (r *request) purpose(wait time.Duration) purpose {
	switch {
	case r.priority == renewing:
		return forRenewal
	case wait > 0:
		return forWait
	case r.priority == finishing && r.key == "":
		return forRelease
	}
	return forCall
}

func (r *request) as(p priority) *request {
	r.priority = p
	return r
}

// admit waits until an attempt may be sent, and returns the function to call after it.
// It returns nil if ctx ends or the time *giveUp passes first.
func (c *Client) admit(ctx context.Context, r *request, wait time.Duration, giveUp *time.Duration) (leave func(), queued bool) {
	pool := c.pools.ordinary
	switch {
	case r.priority == renewing || r.briefWait > 0: // A worker has only one such wait, and releases must not queue behind it.
		return func() {}, false
	case wait > 0:
		pool = c.pools.starting
	case r.priority == finishing:
		pool = c.pools.finishing
	}
	select {
	case pool <- struct{}{}:
	default:
		if queued = true; !c.pools.queue(ctx, pool, giveUp) {
			return nil, true
		}
	}
	if wait == 0 {
		return func() { <-pool }, queued
	}
	vacate := sync.OnceFunc(func() { <-pool })
	started := c.alarms.after(waitStart, vacate)
	return func() { c.alarms.cancel(started); vacate() }, queued
}

// queue postpones *giveUp for as long as the pool makes progress, because that time is not a failure of the nodes.
func (p *pools) queue(ctx context.Context, pool chan struct{}, giveUp *time.Duration) (admitted bool) {
	for counted := now(); !admitted && ctx.Err() == nil && now() < *giveUp; {
		timer := time.NewTimer(*giveUp - now())
		select {
		case pool <- struct{}{}:
			admitted = true
		case <-timer.C:
		case <-ctx.Done():
		}
		timer.Stop()
		progress := max(counted, time.Duration(p.lastDecision.Load()))
		if pool == p.starting {
			progress = now()
		}
		*giveUp, counted = *giveUp+progress-counted, progress
	}
	return admitted
}
