package coordd

import (
	"context"
	"time"

	"coordd/api"
)

// OnceOptions are the optional settings of Once. Without Period or Window, finished work never runs again.
type OnceOptions struct {
	Period     time.Duration // The work may run once in each period of this length. Periods are aligned to the Unix epoch.
	Window     time.Duration // The work may run again this long after it has finished.
	AtMostOnce bool          // Work that fails or is interrupted is not repeated.
	TTL        time.Duration // How long other hosts wait if this process dies (default: 15s).
	Wait       time.Duration // How long to wait for another host's run, as in LockOptions.
	Owner      string        // The name that other clients see (default: HOSTNAME:PID).
}

// Once calls work unless it is already done, and returns whether it has called work. While another host runs the work,
// Once waits, and takes over if that run fails. The context of work ends with ctx, and when the grant may be lost.
// The work counts as done only if it returns nil before its context has ended.
func (c *Client) Once(ctx context.Context, name string, options OnceOptions,
	work func(context.Context, *Grant) error) (ran bool, err error) {
	g, err := c.acquire(ctx, acquisition{kind: onceKind, name: name, wait: waitOf(options.Wait), arguments: withoutZeros(api.Args{
		"name": name, "period": options.Period, "window": options.Window, "at_most_once": options.AtMostOnce,
		"ttl": either(options.TTL, defaultTTL), "owner": either(options.Owner, processName()),
	})})
	if refusal(err).Code == "already_done" {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	err = scopeError(g.run(ctx, func(working context.Context, g *Grant) error {
		ran, g.unrepeatable = true, options.AtMostOnce
		if err := work(working, g); err != nil {
			return err
		}
		if err := either(g.Check(), interruption(ctx)); err != nil {
			return err
		}
		return g.complete()
	}))
	return ran, err
}

// complete replaces the release even if it fails, because a release would invite another host to repeat finished work.
func (g *Grant) complete() error {
	c := g.client
	c.addBusy(1)
	defer c.addBusy(-1)
	defer g.releaseOnce.Do(func() { g.lose(reasonReleased, "") })
	_, err := c.send(c.background, newRequest("once.complete", g.identityWith(nil)).as(finishing).pinned(g.pin), c.config.Timeout, 0)
	if problem := refusal(err); problem.Code == "stale_token" || problem.Code == otherCluster {
		return g.lose(problem.describe(), problem.Code)
	}
	return err
}
