package coordd

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"coordd/api"
)

// A Mode determines how many clients can hold a lock together.
type Mode string

const (
	Exclusive Mode = "exclusive" // One holder. This is the default.
	Shared    Mode = "shared"    // Any number of shared holders.
	Semaphore Mode = "semaphore" // Holders whose permits add up to at most Limit.
)

// LockOptions are the optional settings of a lock. A set of locks does not support Limit, Permits, Delay or Takeover.
type LockOptions struct {
	TTL      time.Duration // How long the lock stays held if this process dies (default: 15s).
	Wait     time.Duration // How long to wait before failing with ErrHeld, or NoWait (default: until the context ends).
	Mode     Mode
	Limit    int           // The total permits of a semaphore.
	Permits  int           // The permits to take (default: 1).
	Any      bool          // For a set of locks: take one free lock instead of all.
	Owner    string        // The name that other clients see (default: HOSTNAME:PID).
	Meta     any           // A JSON value that other clients see.
	Priority int           // Waiters with a higher priority, from 0 to 255, go first.
	Delay    time.Duration // If the lock expires instead of being released, it stays free for this long.
	MaxHold  time.Duration // The lock ends after this time, however often it is renewed.
	Takeover bool          // Take over the lock of the same Owner, which must be unique among running processes.
}

func (o LockOptions) arguments() api.Args {
	return withoutZeros(api.Args{
		"ttl": either(o.TTL, defaultTTL), "mode": string(o.Mode), "limit": o.Limit, "permits": o.Permits, "any": o.Any,
		"owner": either(o.Owner, processName()), "meta": optionalDocument(o.Meta), "priority": o.Priority, "delay": o.Delay,
		"max_hold": o.MaxHold, "on_conflict": onConflict(o.Takeover, "takeover"),
	})
}

func onConflict(enabled bool, policy string) string {
	if enabled {
		return policy
	}
	return ""
}

// Lock acquires a lock and renews it until Release is called. The context limits only the wait.
// Run the work with the grant's Context, or use WithLock.
func (c *Client) Lock(ctx context.Context, name string, options LockOptions) (*Grant, error) {
	a, err := options.acquisition(name)
	if err != nil {
		return nil, err
	}
	return c.acquire(ctx, a)
}

func (o LockOptions) acquisition(name string) (acquisition, error) {
	if o.Takeover && o.Owner == "" {
		return acquisition{}, invalid("Takeover needs an Owner that stays the same when the program restarts")
	}
	arguments := o.arguments()
	arguments["name"] = name
	return acquisition{kind: lockKind, name: name, arguments: arguments, wait: waitOf(o.Wait)}, nil
}

// Locks is like Lock, but acquires all of the locks or none.
func (c *Client) Locks(ctx context.Context, names []string, options LockOptions) (*Grant, error) {
	arguments := options.arguments()
	arguments["names"] = slices.Clone(names)
	name := strings.Join(names, ", ")
	return c.acquire(ctx, acquisition{kind: lockSetKind, name: name, arguments: arguments, wait: waitOf(options.Wait)})
}

// WithLock holds a lock while work runs. The context of work ends with ctx, and when the lock may be lost.
// WithLock returns the error of work. If the lock ended before work did, the error also matches ErrLost.
func (c *Client) WithLock(ctx context.Context, name string, options LockOptions, work func(context.Context, *Grant) error) error {
	held, err := c.Lock(ctx, name, options)
	if err != nil {
		return err
	}
	return scopeError(held.run(ctx, work))
}

// WithLocks is like WithLock for a set of locks.
func (c *Client) WithLocks(ctx context.Context, names []string, options LockOptions,
	work func(context.Context, *Grant) error) error {
	held, err := c.Locks(ctx, names, options)
	if err != nil {
		return err
	}
	return scopeError(held.run(ctx, work))
}

// UpgradeOptions are the optional settings of Upgrade.
type UpgradeOptions struct {
	Permits int           // The new permits of a semaphore.
	Wait    time.Duration // As in LockOptions.
}

// Upgrade makes a shared lock exclusive, or raises the permits of a semaphore. The token changes.
func (g *Grant) Upgrade(ctx context.Context, options UpgradeOptions) error {
	return g.changeMode(ctx, Exclusive, options.Permits, waitOf(options.Wait))
}

// Downgrade makes an exclusive lock shared if permits is 0, and otherwise lowers the permits of a semaphore.
func (g *Grant) Downgrade(ctx context.Context, permits int) error {
	return g.changeMode(ctx, Shared, permits, 0)
}

func (g *Grant) changeMode(ctx context.Context, mode Mode, permits int, wait time.Duration) error {
	if g.kind != lockKind {
		return invalid("only a single lock can be upgraded or downgraded")
	}
	if permits != 0 {
		mode = Semaphore
	}
	arguments := api.Args{"lease": g.lease, "mode": string(mode), "permits": permits}
	for _, name := range []string{"name", "owner", "priority", "delay", "meta", "limit"} {
		arguments[name] = g.arguments[name]
	}
	withoutZeros(arguments)
	end := now() + wait
	if err := g.Check(); err != nil {
		return err
	}
	// If the request is interrupted, the token may change unnoticed. Only a renewal with the token reveals that.
	g.client.mu.Lock()
	g.ownsLease = false
	g.client.mu.Unlock()
	// On a lease that outlived the lock, the next request would acquire the lock again instead of changing it.
	if err := g.renew(ctx, g.client.config.Timeout); err != nil {
		return err
	}
	g.changing.RLock()
	defer g.changing.RUnlock()
	for {
		left := max(end-now(), 0)
		arguments["wait"] = min(left, longestWait)
		var t terms
		response, err := g.sendChange(ctx, newRequest(lockKind.acquire, arguments))
		if errors.Is(err, ErrHeld) && left > longestWait {
			continue
		}
		if err == nil {
			err = response.decodeComplete(&t)
		}
		if err != nil {
			return err
		}
		g.client.mu.Lock()
		g.Token, g.token, g.data = t.Token, t.Token, response.body
		g.client.mu.Unlock()
		return g.Check()
	}
}

// sendChange remembers a request that no node has decided. After the release, it could acquire the lock again.
func (g *Grant) sendChange(ctx context.Context, r *request) (reply, error) {
	if err := either(g.Check(), r.err); err != nil {
		return reply{}, err
	}
	c := g.client
	ctx, unbind := c.bind(ctx)
	defer unbind()
	defer context.AfterFunc(g.ctx, unbind)()
	response, err := c.sendAcquire(ctx, r.pinned(g.pin), c.config.Timeout)
	if err != nil && r.doubtful() && !errors.Is(err, ErrHeld) && !errors.Is(err, ErrRefused) {
		c.mu.Lock()
		g.doubtfulChanges = append(g.doubtfulChanges, r)
		c.mu.Unlock()
	}
	if errors.Is(err, context.Canceled) {
		err = either(g.Check(), err)
	}
	return response, g.loseIfEnded(err)
}
