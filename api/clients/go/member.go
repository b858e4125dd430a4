package coordd

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"coordd/api"
)

const (
	drainWait  = 2 * time.Second
	drainLimit = 5 * time.Second // How long Drain tries to reach the cluster.
)

// MemberOptions are the optional settings of a group member.
type MemberOptions struct {
	Address, Zone, Version string
	Tags                   []string
	Meta                   any            // A JSON value that other clients see.
	Weight                 int            // Its share of the calls and shards, relative to the other members.
	TTL                    time.Duration  // How long the membership lasts without a heartbeat (default: that of the group).
	RejectIfAlive          bool           // Fail with the code "member_alive" instead of replacing a member with the same ID.
	NoRejoin               bool           // End the work when the membership may expire, instead of joining again.
	JoinLater              bool           // Start the work immediately and join in the background, however long the cluster is down.
	Load                   func() float64 // Its result is sent with the heartbeats. It is called from another goroutine.
	Health                 func() string  // Like Load, but also called before each join. It returns "pass", "warn" or "fail".

	// MaxStall is how long heartbeats continue, with the health "fail", while Load or Health blocks (default: 3 TTLs).
	// NoWait sends no such heartbeat, and math.MaxInt64 sets no limit.
	MaxStall time.Duration

	// Takeover declares that a member with the same ID has stopped, so its shards and leadership pass on without a wait.
	Takeover bool
}

// A Member is a place in a group. It outlasts a single membership, because the library joins again after one has expired.
type Member struct {
	current atomic.Pointer[Grant]
	yield   chan struct{}
	drain   func()
	vitals  *vitals
	leaving atomic.Bool // Drain has been called.
}

// Current returns the grant of the current membership. Its context ends before that membership can expire.
func (m *Member) Current() *Grant { return m.current.Load() }

// Check returns a *LostError while this process is not certain to be a member.
func (m *Member) Check() error { return m.Current().Check() }

// Yield returns a channel that is closed when the member is drained.
func (m *Member) Yield() <-chan struct{} { return m.yield }

// Drain stops new traffic before a shutdown, and then waits for callers to notice (0 selects 2 seconds). Keep accepting
// requests until it returns. The member never joins again. If the cluster is unreachable, Drain logs a warning.
func (m *Member) Drain(wait time.Duration) {
	m.leaving.Store(true)
	g := m.Current()
	g.sendDrain()
	sleep(g.client.open, waitOf(either(wait, drainWait)))
	m.drain()
}

func (g *Grant) sendDrain() {
	if g.Token == 0 {
		return
	}
	c, r := g.client, repeatableRequest("group.drain", g.identityWith(nil)).as(finishing).pinned(g.pin)
	if _, err := c.send(c.open, r, min(drainLimit, c.config.Timeout), 0); err != nil && !grantEnded(err) {
		c.log().Warn("coordd: could not drain a member", "name", g.Name, "error", err)
	}
}

func (m *Member) adopt(g *Grant) {
	g.client.mu.Lock()
	defer g.client.mu.Unlock()
	if g.onYield, g.vitals = m.drain, m.vitals; g.askedToYield {
		m.drain()
	}
	m.current.Store(g)
}

// Member is a member of the group while serve runs, and returns the error of serve. The context of serve ends with ctx,
// and when another process has taken the same ID. In that case the error also matches ErrLost.
// The member counts as failed if serve panics, or returns an error other than a cancellation before its context has ended.
func (c *Client) Member(ctx context.Context, group, id string, options MemberOptions,
	serve func(context.Context, *Member) error) (err error) {
	if options.Takeover && options.RejectIfAlive {
		return invalid("Takeover cannot be combined with RejectIfAlive")
	}
	name := group + "/" + id
	first, err := c.joinFirst(ctx, options, acquisition{kind: memberKind, name: name, arguments: withoutZeros(api.Args{
		"group": group, "id": id, "address": options.Address, "zone": options.Zone, "version": options.Version,
		"tags": options.Tags, "meta": optionalDocument(options.Meta), "weight": options.Weight, "ttl": options.TTL,
		"on_conflict": either(onConflict(options.Takeover, "takeover"), onConflict(options.RejectIfAlive, "reject")),
	})})
	if err != nil {
		return err
	}
	m := &Member{yield: make(chan struct{}), vitals: &vitals{name: first.Name, options: options, log: c.log()}}
	m.drain = sync.OnceFunc(func() { close(m.yield) })
	m.adopt(first)
	serving, stopServing := context.WithCancelCause(ctx)
	defer stopServing(nil)
	if options.NoRejoin {
		first.cancelOnLoss(stopServing)
	}
	// The membership must outlast ctx, because serve may need time to shut down.
	upkeep, stopUpkeep := c.bind(context.WithoutCancel(ctx))
	ended := make(chan error, 1)
	go func() {
		lost := m.stay(upkeep, options)
		stopServing(lost)
		ended <- lost
	}()
	crashed := true // It stays true if serve panics.
	defer func() {
		stopUpkeep()
		lost := <-ended
		c.mu.Lock()
		m.Current().crashed = crashed
		c.mu.Unlock()
		released := m.Current().Release()
		if options.NoRejoin {
			lost = released
		}
		lastCall, cancel := context.WithTimeout(context.Background(), signalGrace)
		defer cancel()
		m.vitals.await(lastCall)
		err = scopeError(err, lost)
	}()
	err = serve(serving, m)
	crashed = err != nil && serving.Err() == nil && !errors.Is(err, context.Canceled) && !errors.Is(err, http.ErrServerClosed)
	return err
}

// joinFirst returns the first membership. With JoinLater, that is one with the token 0 that has already ended.
func (c *Client) joinFirst(ctx context.Context, options MemberOptions, a acquisition) (*Grant, error) {
	if !options.JoinLater {
		return c.join(ctx, options.Health, a)
	}
	if options.NoRejoin {
		return nil, invalid("JoinLater cannot be combined with NoRejoin")
	}
	g := c.newGrant(ctx, a.kind, a.name, a.arguments, terms{}, now()-time.Second)
	g.lose("it has not joined yet", "member_unknown")
	return g, nil
}

// stay joins again after each loss until ctx ends. It returns the loss after which it could not do that.
func (m *Member) stay(ctx context.Context, options MemberOptions) error {
	for {
		g := m.Current()
		g.sample(ctx)
		if g.client.closed() {
			return g.lose(reasonClosed, "")
		}
		lost, ended := g.Check().(*LostError)
		if !ended {
			return nil
		}
		if options.NoRejoin || lost.code == "member_fenced" || lost.Reason == reasonReleased {
			return lost
		}
		if m.leaving.Load() {
			<-ctx.Done()
		}
		if ctx.Err() != nil {
			return nil
		}
		if g.Token != 0 {
			g.client.log().Warn("coordd: joining again", "error", lost)
		}
		next, err := g.rejoin(ctx, lost)
		switch problem := refusal(err); {
		case err == nil:
			if m.adopt(next); m.leaving.Load() {
				next.sendDrain()
			}
		case g.Token == 0 && ctx.Err() == nil && !unreachable(err):
			return &LostError{g.Name, err.Error(), problem.Code}
		case problem.Code == "member_fenced" || problem.Code == "member_alive":
			return &LostError{g.Name, problem.describe(), problem.Code}
		case ctx.Err() == nil:
			g.client.log().Warn("coordd: a member could not join again and keeps trying", "name", g.Name, "error", err)
			sleep(ctx, time.Second)
		}
	}
}

// sample supplies the heartbeats with fresh values until ctx or the membership ends.
func (g *Grant) sample(parent context.Context) {
	ctx, cancel := context.WithCancel(parent)
	defer cancel()
	defer context.AfterFunc(g.ctx, cancel)()
	if g.vitals.options.Load == nil && g.vitals.options.Health == nil {
		<-ctx.Done()
	}
	for g.vitals.refresh(ctx) {
		g.client.mu.Lock()
		interval := g.heartbeatInterval
		g.client.mu.Unlock()
		if !sleep(ctx, interval/2) {
			return
		}
	}
}

// rejoin returns the next membership. If the node still has the previous one, it continues with the same token.
func (g *Grant) rejoin(ctx context.Context, lost *LostError) (*Grant, error) {
	c := g.client
	if !g.vitals.refresh(ctx) { // A stalled member stays out of the group.
		return nil, ctx.Err()
	}
	if lost.code != "member_gone" && lost.code != "member_unknown" && lost.code != "group_not_found" {
		r, limit := g.renewal(g.Name)
		response, err := c.send(ctx, r, c.config.Timeout, limit)
		t := terms{Token: g.Token, Lease: g.lease}
		if err == nil {
			err = response.decode(&t)
		}
		if err == nil {
			next := c.newGrant(ctx, memberKind, g.Name, g.arguments, t, response.sentAt)
			next.data, next.pin = response.body, g.pin
			c.keep(next)
			return next, nil
		}
		if p := refusal(err); p.Status != 404 && p.Status != 410 && p.Code != otherCluster {
			return nil, err
		}
	}
	// With a takeover, two processes that use the same ID would keep displacing each other.
	arguments := maps.Clone(g.arguments)
	if g.Token != 0 {
		arguments["on_conflict"], arguments["resume"] = "reject", true
	}
	return c.join(ctx, g.vitals.health, acquisition{kind: memberKind, name: g.Name, arguments: arguments, patience: keyRetention})
}

// join starts a membership with the current health, so that an unhealthy member is not eligible even briefly.
func (c *Client) join(ctx context.Context, health func() string, a acquisition) (*Grant, error) {
	delete(a.arguments, "initial_health")
	if health != nil {
		if value := health(); value == "warn" || value == "fail" {
			a.arguments["initial_health"] = value
		}
	}
	return c.acquire(ctx, a)
}
