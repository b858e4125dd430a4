package coordd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"coordd/api"
)

// NoWait is the Wait of a caller that only wants to try. Every negative duration has this meaning.
const NoWait time.Duration = -1

const (
	defaultTTL   = 15 * time.Second
	longestWait  = 10 * time.Minute // A node accepts no longer wait in one request.
	cleanupLimit = 15 * time.Second // A node that has died keeps its waiting requests for 10 s.
)

const preemptFailed = "preempt did not end the term" // This begins the detail of an error that names the obstacle.

var hostName = sync.OnceValue(func() string {
	name, _ := os.Hostname()
	return either(name, "localhost")
})

var processName = sync.OnceValue(func() string { return fmt.Sprintf("%s:%d", hostName(), os.Getpid()) })

func waitOf(option time.Duration) time.Duration { return min(max(either(option, never), 0), never) }

func optionalDocument(value any) any {
	if value == nil {
		return nil
	}
	return document{value}
}

// An acquisition obtains a lock, a set of locks, a leadership term, a membership or a session.
type acquisition struct {
	client    *Client
	kind      *kind
	name      string
	arguments api.Args
	wait      time.Duration

	patience time.Duration // It replaces Config.Timeout.
	session  *Session      // The session that has reserved the name of the lock, or nil.

	request *request // The latest request, unless a node has rejected it.
	grant   *Grant
}

// acquire returns a grant that is being renewed. If it fails, it undoes what may have been granted.
func (c *Client) acquire(parent context.Context, a acquisition) (*Grant, error) {
	a.client = c
	c.addBusy(1)
	defer c.addBusy(-1)
	ctx, unbind := c.bind(parent)
	defer unbind()
	err := a.obtainInTurn(ctx)
	if err == nil && ctx.Err() == nil {
		c.keep(a.grant)
		return a.grant, nil
	}
	mayBeGranted := a.grant != nil || a.request != nil && a.request.doubtful()
	if a.session != nil {
		a.session.afterFailure(&a, mayBeGranted)
	} else if mayBeGranted {
		c.later(a.undo)
	}
	if ctx.Err() != nil && !errors.Is(err, ErrUnavailable) {
		return nil, interruption(ctx)
	}
	return nil, err
}

// obtainInTurn limits the waits for locks, because each one needs a connection.
func (a *acquisition) obtainInTurn(ctx context.Context) error {
	if a.wait == 0 || a.kind != lockKind && a.kind != lockSetKind {
		return a.obtain(ctx)
	}
	pools, end := &a.client.pools, now()+a.wait
	defer pools.lockCalls.Add(-1)
	// Most locks are free, and an attempt that does not wait can share a batch.
	tryFirst := pools.lockCalls.Add(1) > directCalls || pools.waits.Load() >= manyWaits
	if tryFirst || !pools.tryLockWait() {
		a.wait = 0
		for admitted := false; !admitted; admitted = pools.awaitLockWait(ctx, end-now()) {
			if err := a.obtain(ctx); !errors.Is(err, ErrHeld) || now() >= end {
				return err
			}
		}
		a.wait = max(end-now(), 0)
	}
	defer func() { <-pools.lockWaits }()
	return a.obtain(ctx)
}

func (a *acquisition) obtain(ctx context.Context) error {
	start := now()
	for end := start + a.wait; ; start = now() {
		a.grant, a.request = nil, newRequest(a.kind.acquire, a.arguments).pinned(&pin{})
		if a.session != nil {
			a.request.pin = a.session.pin
		}
		if wait := min(end-start, longestWait); wait > 0 && a.request.err == nil {
			a.request.arguments["wait"], a.request.wait, a.request.canShortenWait = duration(wait), wait, true
		}
		response, err := a.client.sendAcquire(ctx, a.request, either(a.patience, a.client.config.Timeout))
		if held := errors.Is(err, ErrHeld); held || errors.Is(err, ErrRefused) {
			// This code means that an attempt whose response was lost had been granted, and that the grant has ended.
			expired := refusal(err).Code == "lease_over" && a.request.doubtful()
			rejected := a.request
			if a.request = nil; expired || held && end-start > longestWait {
				a.logObstacle(rejected, err)
				continue
			}
		}
		if err == nil {
			err = a.accept(ctx, response)
		}
		if err != nil {
			return err
		}
		if confirmed, err := a.grant.confirm(ctx); confirmed || err != nil {
			return err
		}
	}
}

// logObstacle reports why a preemption has failed, because the caller does not see an error after which its wait continues.
func (a *acquisition) logObstacle(r *request, err error) {
	var held *HeldError
	if errors.As(err, &held) && strings.HasPrefix(held.Detail, preemptFailed) {
		a.client.logWarning(r, a.name+": "+held.Detail)
	}
}

func (a *acquisition) accept(ctx context.Context, response reply) error {
	var t terms
	if err := response.decodeComplete(&t); err != nil {
		return err
	}
	a.grant = a.client.newGrant(ctx, a.kind, a.name, a.arguments, t, response.sentAt)
	a.grant.data, a.grant.pin = response.body, a.request.pin
	if a.session != nil {
		a.grant.session, a.grant.ownsLease = a.session, false
	}
	return nil
}

func (a *acquisition) undo(ctx context.Context) {
	if a.grant == nil {
		var t terms // A truncated response may lack the token. That grant expires.
		response, granted := a.client.repeat(ctx, a.request)
		if !granted || response.decode(&t) != nil || t.Token == 0 {
			return
		}
		a.grant = a.client.newGrant(ctx, a.kind, a.name, a.arguments, t, response.sentAt)
		a.grant.pin = a.request.pin
	}
	_ = a.grant.sendRelease(ctx)
}

// sendAcquire uses up the request's key before it reports a conflict, so that a delayed attempt cannot be granted later.
func (c *Client) sendAcquire(ctx context.Context, r *request, patience time.Duration) (reply, error) {
	for ; ; r.wait = 0 {
		response, rejection := c.send(ctx, r, patience, 0)
		if !r.doubtful() || r.key == "" || !errors.Is(rejection, ErrHeld) && refusal(rejection).Status != 409 {
			return response, rejection
		}
		empty := newRequest("txn", api.Args{}).as(finishing)
		empty.key = r.key
		if _, err := c.send(ctx, empty, patience, 0); err != nil && !errors.Is(err, ErrRefused) {
			return response, err
		} else if refusal(err).Code != "idempotency_key_reused" {
			return response, rejection
		}
	}
}

// repeat sends an interrupted request again, with its key and without waiting, to learn what it was granted.
func (c *Client) repeat(ctx context.Context, r *request) (reply, bool) {
	r.wait = 0
	response, err := c.sendAcquire(ctx, r.as(finishing), cleanupLimit)
	if unreachable(err) {
		c.log().Warn("coordd: could not undo an interrupted request, whose grant expires", "operation", r.name, "error", err)
	}
	return response, err == nil
}
