package coordd

import (
	"context"
	"slices"
	"time"
)

const attemptIntervals = 3 // An attempt to renew stays in flight for this many intervals of its round.

// A verdict is the result of one attempt.
type verdict struct {
	reply
	node   *endpoint
	failed *setback
	err    error
}

func renewalPause(interval time.Duration) time.Duration { return between(interval/10, interval*3/10) }

// renewalRound sends a renewal to a further node after each interval, while the earlier attempts stay in flight.
// It returns the first decision, or the last failure. The remaining attempts run to their end, which keeps their connections.
func (c *Client) renewalRound(ctx context.Context, r *request, node *endpoint, interval, giveUp time.Duration) verdict {
	verdicts, ended := make(chan verdict), make(chan struct{})
	defer close(ended)
	var busy []*endpoint
	var moved chan struct{}
	start := func(node *endpoint) {
		single := *r
		// A firewall may have forgotten all idle connections. In a crowd, a second one is still worth trying before a handshake.
		single.dials = len(busy) > 1 || slices.Contains(busy, node) && c.crowd.window() == 0
		single.doubtfulWaits, single.roundEnded, busy = nil, ended, append(busy, node)
		if moved = node.moved; isClosed(moved) {
			moved = nil
		}
		go func() {
			select {
			case verdicts <- c.attempt(c.open, &single, node, 0, attemptIntervals*interval+c.crowd.slack(), 1):
			case <-ended:
			}
		}()
	}
	start(node)
	timer := time.NewTimer(interval)
	defer timer.Stop()
	for first, began := node, now(); ; {
		select {
		case <-ctx.Done():
			return verdict{node: node, failed: &setback{}}
		case <-moved: // The name has a new address, which need not wait for the end of the interval.
			moved = nil
			timer.Reset(0)
		case <-timer.C:
			if now() < giveUp || c.keepsAny(r.renews) {
				// In a crowd, a second attempt at a node would only add a handshake to its load.
				next := c.router.nextForRenewal(node, busy)
				if !slices.Contains(busy, next) || c.crowd.window() == 0 || len(c.endpoints()) == 1 {
					node = next
					start(node)
				}
				timer.Reset(interval)
			}
		case v := <-verdicts:
			place := slices.Index(busy, v.node)
			if busy = slices.Delete(busy, place, place+1); v.failed == nil && v.node != first && slices.Contains(busy, first) {
				c.router.update(func(c *choice) { c.overtook(v.node, first) })
			}
			if v.failed != nil && v.failed.doubtful {
				r.doubtfulWaits = []time.Duration{0}
			}
			if v.failed == nil && v.err == nil {
				c.pools.renewalLatency.Store(int64(now() - v.sentAt))
			}
			if v.failed == nil || len(busy) == 0 {
				c.joint.observe(v.outcome)
				c.pools.slowRound.Store(v.failed != nil || now()-began > slowRenewal)
				return v
			}
			if v.node == node && v.reply.err != errSilent {
				timer.Reset(renewalPause(interval))
			}
		}
	}
}

func (c *Client) keepsAny(grants []*Grant) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.ContainsFunc(grants, func(g *Grant) bool { return g.lost == nil })
}

// nextForRenewal prefers a node without an attempt in flight. It may return a busy one, which could be a load balancer.
func (t *router) nextForRenewal(previous *endpoint, busy []*endpoint) *endpoint {
	previous.refresh()
	t.mu.Lock()
	defer t.mu.Unlock()
	next := t.choice.after(previous)
	if previous == t.choice.choose(forRenewal) {
		next = t.choice.spare()
	}
	for _, node := range append([]*endpoint{next}, t.choice.successors(next)...) {
		if !slices.Contains(busy, node) {
			return node
		}
	}
	return next
}
