package coordd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"coordd/api"
)

const (
	reasonClosed   = "the client was closed"
	reasonReleased = "it was released"
	reasonTimedOut = "the task's timeout is about to end"
	reasonDeadline = "the task's deadline is about to pass"
	reasonGrace    = "the task was cancelled, and its grace period is about to end"
)

// A kind names the operations that acquire, renew and release one kind of grant, and the prefix of its fence.
type kind struct{ acquire, renew, release, fence string }

var (
	lockKind     = &kind{"lock.acquire", "lock.renew", "lock.release", ""}
	lockSetKind  = &kind{"lock.acquire_many", "lock.renew", "lock.release_many", ""}
	electionKind = &kind{"election.campaign", "election.renew", "election.resign", "election/"}
	taskKind     = &kind{"queue.claim", "queue.extend", "queue.release", "task/"}
	memberKind   = &kind{"group.join", "group.heartbeat", "group.leave", "member/"}
	sessionKind  = &kind{"lease.create", "lease.renew", "lease.revoke", ""}
	onceKind     = &kind{"once.begin", "lease.renew", "once.fail", "once/"}
)

// terms has the fields that the library needs from a response that grants or renews.
type terms struct {
	Token           int64
	Lease           string
	Locks           []struct{ Name string }
	ExpiresInMs     int64  `json:"expires_in_ms"`
	HeartbeatInMs   int64  `json:"heartbeat_in_ms"`
	MaxHoldLeftMs   *int64 `json:"max_hold_left_ms"`
	TimeoutLeftMs   int64  `json:"timeout_left_ms"`
	EndsInMs        int64  `json:"ends_in_ms"`
	Yield           any    // A request to yield, or a list of them in a batch of renewals.
	CancelRequested bool   `json:"cancel_requested"`
	Draining        bool
	OnlyToken       int64 `json:"only_token"`
}

// A Grant is a lock, a set of locks, a leadership term, a task claim, a membership, a session or a run of Once.
// The library renews it until it is released or lost. Its methods are safe for concurrent use.
type Grant struct {
	Name string
	// Token is the fencing token, which is larger than that of every earlier grant.
	// Upgrade and Downgrade write this field, so other goroutines must not read it during those calls.
	Token int64

	client    *Client
	kind      *kind
	arguments api.Args // The arguments of the request that acquired it. For a task, its queue and ID.
	names     []string
	lease     string
	pin       *pin
	ctx       context.Context
	yield     chan struct{}
	session   *Session // The session whose lease a lock uses, or nil.

	timeLimit  time.Duration // How long the claim of a task can last at most, or 0.
	byDeadline bool          // That limit is the task's deadline, and not its timeout.

	findData func() json.RawMessage // It extracts a task's data on demand, because each pass over a large payload is expensive.

	unrepeatable bool // The work of Once has started with AtMostOnce, so the release must not reopen it.
	releaseOnce  sync.Once
	releaseErr   error
	changing     sync.RWMutex // Upgrades and downgrades share it. The release waits for them, because they replace the token.

	// The client's mutex guards the remaining fields.
	token                                 int64
	data                                  json.RawMessage
	ownsLease                             bool // Nothing else keeps the lease alive, so its renewal proves that the grant exists.
	ttl, heartbeatInterval                time.Duration
	renewedAt, renewAt, stopAt, expiresAt time.Duration
	limit                                 time.Duration // An end that no renewal postpones.
	limitReason                           string
	vitals                                *vitals // What a member reports with its heartbeats, or nil.
	crashed                               bool    // The release of this membership reports a failure.
	alone                                 bool    // Its latest renewal failed as an item of a batch.
	renewing, askedToYield                bool
	lastError                             string
	lost                                  *LostError
	onLost                                []context.CancelCauseFunc
	locks                                 map[*Grant]struct{} // The valid locks of a session.
	doubtfulChanges                       []*request          // The upgrades and downgrades that a node may still execute.
	onYield                               func()
}

// newGrant returns a grant that is not being renewed yet. Its context has the values of parent.
func (c *Client) newGrant(parent context.Context, k *kind, name string, arguments api.Args, t terms, sent time.Duration) *Grant {
	ctx, cancel := context.WithCancelCause(context.WithoutCancel(parent))
	g := &Grant{
		Name: name, Token: t.Token, client: c, kind: k, arguments: arguments, names: []string{name}, lease: t.Lease, ctx: ctx,
		yield: make(chan struct{}), token: t.Token, ownsLease: k == lockKind || k == electionKind, limit: never,
		onLost: []context.CancelCauseFunc{cancel},
	}
	if k == lockSetKind {
		g.names = nil
		for _, lock := range t.Locks {
			g.names = append(g.names, lock.Name)
		}
	}
	g.countFrom(sent, t)
	return g
}

// Context returns a context that ends when the work must stop, or when the grant is released.
// Its cause is then a *LostError.
func (g *Grant) Context() context.Context { return g.ctx }

// Yield returns a channel that is closed when the holder is asked to finish early. The grant is still valid.
func (g *Grant) Yield() <-chan struct{} { return g.yield }

// Check returns a *LostError unless the grant is still valid. It sends no request. It reads the clock, so it notices
// a pause of the process even before the context has been cancelled.
func (g *Grant) Check() error {
	g.client.mu.Lock()
	defer g.client.mu.Unlock()
	if g.validLocked(now()) {
		return nil
	}
	return g.lost
}

// Names returns the locks that were granted.
func (g *Grant) Names() []string { return slices.Clone(g.names) }

// Fence returns the value for a Coord-Fence header, which for a set of locks is that of the first lock.
// It is empty for a session.
func (g *Grant) Fence() string { return g.FenceFor(g.names[0]) }

// FenceFor returns the fence of one lock of a set. It is empty if the grant does not include that lock.
func (g *Grant) FenceFor(name string) string {
	if g.kind == sessionKind || !slices.Contains(g.names, name) {
		return ""
	}
	g.client.mu.Lock()
	defer g.client.mu.Unlock()
	path := escape(name)
	if id, found := g.arguments["id"].(string); found { // The name of a task or member ends with its ID.
		path = escape(strings.TrimSuffix(name, "/"+id)) + "/" + escape(id)
	}
	return fmt.Sprintf("%s%s:%d", g.kind.fence, path, g.token)
}

// Lease returns the ID of the lease. Keys that are attached to it are deleted when the lease ends.
func (g *Grant) Lease() string { return g.lease }

// Data returns the response that granted it. For a membership, it returns the response to the latest heartbeat if there is one.
func (g *Grant) Data() json.RawMessage {
	g.client.mu.Lock()
	data := g.data // It is replaced, but never modified.
	g.client.mu.Unlock()
	if data == nil && g.findData != nil {
		data = g.findData()
	}
	return slices.Clone(data)
}

// Release ends the grant. It returns a *LostError if the grant had ended before, and nil otherwise. A release that cannot
// reach the cluster is only logged, because the grant then expires. Further calls return the same result.
func (g *Grant) Release() error {
	g.releaseOnce.Do(func() {
		c := g.client
		c.mu.Lock()
		valid := g.validLocked(now())
		lost := g.loseLocked(reasonReleased, "")
		c.mu.Unlock()
		switch {
		case valid:
			g.releaseErr = g.sendRelease(context.Background())
		case c.closed(): // Close no longer waits for cleanups.
			ctx, cancel := context.WithTimeout(context.Background(), closeLimit)
			defer cancel()
			g.releaseErr, _ = lost, g.sendRelease(ctx)
		case lost.code != "": // A node has reported the loss, so the next grant waits for this release.
			g.releaseErr, _ = lost, g.sendRelease(context.Background())
		default:
			g.releaseErr = lost
			c.later(func(ctx context.Context) { _ = g.sendRelease(ctx) })
		}
	})
	return g.releaseErr
}

// sendRelease returns a *LostError if the response proves that the grant had ended before the release.
func (g *Grant) sendRelease(ctx context.Context) error {
	c := g.client
	g.changing.Lock()
	c.mu.Lock()
	left, ttl, changes := g.expiresAt-now(), g.ttl, g.doubtfulChanges
	operation, arguments := g.releaseLocked()
	c.mu.Unlock()
	g.changing.Unlock()
	confirmed := false
	if g.session != nil {
		defer func() { g.session.afterRelease(g.Name, arguments, confirmed, changes...) }()
	}
	if left < -ttl {
		return nil
	}
	r := repeatableRequest(operation, arguments).as(finishing).pinned(g.pin)
	response, err := c.send(ctx, r, min(max(left, 0), c.config.Timeout), min(max(ttl/6, time.Second/2), responseLimit))
	confirmed = err == nil || grantEnded(err)
	var released struct{ Names []string }
	switch {
	case !confirmed && g.session != nil:
		c.log().Warn("coordd: could not release a lock; its session keeps trying", "name", g.Name, "error", err)
	case !confirmed:
		c.log().Warn("coordd: could not release a grant, which expires by itself", "name", g.Name, "error", err)
	case r.doubtful() && refusal(err).Code != otherCluster: // An earlier attempt may have released it.
	case err != nil:
		return &LostError{Name: g.Name, Reason: refusal(err).describe()}
	case g.kind == lockSetKind && response.decode(&released) == nil && len(released.Names) < len(g.names):
		return &LostError{Name: g.Name, Reason: "one of the locks was no longer held"}
	}
	return nil
}

// releaseLocked returns the request that releases the grant.
func (g *Grant) releaseLocked() (operation string, arguments api.Args) {
	switch arguments = g.identityLocked(g.Name); {
	case g.unrepeatable:
		return "lease.revoke", api.Args{"id": g.lease}
	case g.kind == lockSetKind:
		arguments = api.Args{"lease": g.lease, "token": g.token}
	case g.crashed:
		arguments["failed"] = true
	case g.lost != nil && g.lost.Reason == reasonDeadline: // The delay keeps the task from starting again before the deadline ends it.
		arguments["delay"] = g.timeLimit
	}
	return g.kind.release, arguments
}

// identityLocked returns the arguments that identify the grant in a request.
func (g *Grant) identityLocked(name string) api.Args {
	switch g.kind {
	case sessionKind:
		return api.Args{"id": g.lease}
	case taskKind:
		return api.Args{"queue": g.arguments["queue"], "id": g.arguments["id"], "token": g.token}
	case memberKind:
		return api.Args{"group": g.arguments["group"], "id": g.arguments["id"], "token": g.token}
	}
	return api.Args{"name": name, "token": g.token}
}

func (g *Grant) identityWith(more api.Args) api.Args {
	g.client.mu.Lock()
	defer g.client.mu.Unlock()
	arguments := g.identityLocked(g.Name)
	maps.Copy(arguments, more)
	return arguments
}

// countFrom sets the deadlines. It needs the mutex once the grant is shared.
func (g *Grant) countFrom(sent time.Duration, t terms) {
	lifetime := milliseconds(t.ExpiresInMs)
	g.ttl, g.heartbeatInterval = max(g.ttl, lifetime), min(lifetime/3, either(milliseconds(t.HeartbeatInMs), never))
	g.renewedAt, g.renewAt, g.stopAt, g.expiresAt = sent, sent+g.heartbeatInterval, sent+lifetime*3/4, sent+lifetime
	if g.vitals != nil {
		g.renewAt = sent + g.vitals.interval(g.heartbeatInterval, g.ttl)
	}
	if t.MaxHoldLeftMs != nil {
		g.limit = sent + milliseconds(*t.MaxHoldLeftMs)/100*99 - g.ttl/4 // Clocks may differ by 1%.
		g.limitReason = "its MaxHold is about to end"
	}
	if t.EndsInMs > 0 {
		g.limitClaim(sent, milliseconds(t.EndsInMs), t.CancelRequested)
	}
}

// limitClaim makes the stop signal fire shortly before the node ends the claim, which is no sooner than left after start.
func (g *Grant) limitClaim(start, left time.Duration, cancelled bool) {
	end := start + left/100*99 // Clocks may differ by 1%.
	if !cancelled {
		g.limit, g.limitReason = end-min(g.timeLimit, g.ttl)/10, reasonTimedOut
		if g.byDeadline {
			g.limitReason = reasonDeadline
		}
	} else if limit := end - min(left, g.ttl)/10; limit < g.limit {
		g.limit, g.limitReason = limit, reasonGrace
	}
}

func (g *Grant) validLocked(at time.Duration) bool {
	switch {
	case g.lost != nil:
	case at >= g.limit:
		g.loseLocked(g.limitReason, "")
	case at >= g.stopAt:
		cause := either(g.lastError, "no node responded")
		if !g.renewing && g.lastError == "" || at-g.stopAt > g.ttl/10 {
			cause = fmt.Sprintf("the process was paused for at least %v", (at - g.stopAt).Round(time.Millisecond))
		}
		elapsed := (at - g.renewedAt).Round(time.Millisecond)
		g.loseLocked(fmt.Sprintf("not renewed for %v of a %v TTL: %s", elapsed, g.ttl, cause), "")
	}
	return g.lost == nil
}

// lose fires the stop signal and ends the renewals. It returns the first loss of this grant.
func (g *Grant) lose(reason, code string) *LostError {
	g.client.mu.Lock()
	defer g.client.mu.Unlock()
	return g.loseLocked(reason, code)
}

func (g *Grant) loseLocked(reason, code string) *LostError {
	if g.lost == nil {
		g.lost = &LostError{g.Name, reason, code}
		delete(g.client.grants, g)
		if g.session != nil {
			delete(g.session.locks, g)
		}
		for lock := range g.locks {
			lock.loseLocked("its session has ended: "+reason, code)
		}
		for _, cancel := range g.onLost {
			cancel(g.lost)
		}
	}
	return g.lost
}

func (g *Grant) askToYieldLocked() {
	if !g.askedToYield {
		g.askedToYield = true
		close(g.yield)
		if g.onYield != nil {
			g.onYield()
		}
	}
}

// cancelOnLoss makes cancel a part of the stop signal.
func (g *Grant) cancelOnLoss(cancel context.CancelCauseFunc) {
	g.client.mu.Lock()
	defer g.client.mu.Unlock()
	if g.onLost = append(g.onLost, cancel); g.lost != nil {
		cancel(g.lost)
	}
}

// run calls work with a context that also ends at the stop signal. It releases the grant afterwards, even if work panics.
func (g *Grant) run(parent context.Context, work func(context.Context, *Grant) error) (failed, lost error) {
	ctx, cancel := context.WithCancelCause(parent)
	defer cancel(nil)
	defer func() { lost = g.Release() }()
	g.cancelOnLoss(cancel)
	if g.Check() != nil {
		return nil, nil
	}
	return work(ctx, g), nil
}

// scopeError combines the error of the work with the loss of its grant.
func scopeError(failed, lost error) error {
	switch {
	case lost == nil || errors.Is(failed, lost):
		return failed
	case failed == nil || failed == context.Canceled:
		return lost
	}
	return fmt.Errorf("%w (%w)", failed, lost)
}

// use calls an operation that needs the grant, and fires the stop signal if the node reports that the grant has ended.
func (g *Grant) use(ctx context.Context, operation string, arguments api.Args, result any) error {
	if err := g.Check(); err != nil {
		return err
	}
	return g.loseIfEnded(g.client.Call(ctx, operation, arguments, result, withPin(g.pin)))
}

func (g *Grant) loseIfEnded(err error) error {
	switch problem := refusal(err); problem.Code {
	case "lease_over", "lease_not_found", "not_leader", "nobody_leads", "claim_lost", otherCluster:
		return g.lose(problem.describe(), problem.Code)
	}
	return err
}
