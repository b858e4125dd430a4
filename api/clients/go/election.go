package coordd

import (
	"context"
	"errors"
	"time"

	"coordd/api"
)

// LeadOptions are the optional settings of a candidate.
type LeadOptions struct {
	Value      any           // A JSON value that other clients can read while this candidate leads.
	Candidate  string        // The name of this process (default: HOSTNAME:PID).
	TTL        time.Duration // How long the term lasts if this process dies (default: 15s).
	Wait       time.Duration // As in LockOptions. Lead and Campaign fail with ErrHeld when it ends.
	Priority   int           // Candidates with a higher priority, from 0 to 255, go first.
	AskToYield bool          // Ask a leader that has a lower priority to resign, and wait until its term has ended.
	Preempt    bool          // End the term of a leader that has a lower priority, and wait until that leader has stopped.
	MaxHold    time.Duration // The term ends after this time, however often it is renewed.
	Takeover   bool          // Take over the term of the same Candidate, which must be unique among running processes.
	AssumeDead bool          // With Preempt, do not wait for the former leader, which must have stopped or fence its writes.
}

// Campaign waits for one leadership term, and renews it until Release is called. The context limits only the wait.
func (c *Client) Campaign(ctx context.Context, name string, options LeadOptions) (*Grant, error) {
	if options.Takeover && options.Candidate == "" {
		return nil, invalid("Takeover needs a Candidate that stays the same when the program restarts")
	}
	if (options.AskToYield || options.Preempt) && options.Priority == 0 {
		c.log().Warn("coordd: AskToYield and Preempt have no effect at priority 0; set Priority above the leader's", "election", name)
	}
	arguments := withoutZeros(api.Args{
		"name": name, "value": optionalDocument(options.Value), "candidate": either(options.Candidate, processName()),
		"ttl": either(options.TTL, defaultTTL), "priority": options.Priority, "preempt": options.Preempt,
		"ask_to_yield": options.AskToYield, "max_hold": options.MaxHold, "on_conflict": onConflict(options.Takeover, "takeover"),
		"assume_dead": options.AssumeDead,
	})
	return c.acquire(ctx, acquisition{kind: electionKind, name: name, arguments: arguments, wait: waitOf(options.Wait)})
}

// Lead calls run in each leadership term. The context of run ends with ctx, and when the term may be lost.
//
// Lead campaigns again after a lost term, when run returns nil after a request to yield, and while the cluster is unreachable.
// Otherwise it resigns and returns the result of run. It returns nil after ctx has been cancelled.
func (c *Client) Lead(ctx context.Context, name string, options LeadOptions, run func(context.Context, *Grant) error) error {
	ctx, unbind := c.bind(ctx)
	defer unbind()
	for ctx.Err() == nil {
		term, err := c.Campaign(ctx, name, options)
		if ctx.Err() != nil && err != nil {
			break
		}
		if unreachable(err) {
			c.log().Warn("coordd: a candidate cannot reach the cluster and keeps trying", "election", name, "error", err)
			sleep(ctx, time.Second)
			continue
		}
		if err != nil {
			return err
		}
		options.Takeover = false
		failed, lost := term.run(ctx, run)
		switch {
		case ctx.Err() != nil && (lost != nil || failed == nil || errors.Is(failed, ctx.Err())):
		case lost != nil:
			c.log().Warn("coordd: campaigning again", "election", name, "error", scopeError(failed, lost))
		case failed != nil || !isClosed(term.yield):
			return failed
		}
	}
	return loopResult(ctx)
}

func isClosed(channel <-chan struct{}) bool {
	select {
	case <-channel:
		return true
	default:
		return false
	}
}

// Proclaim replaces the value that observers of the election see.
func (g *Grant) Proclaim(ctx context.Context, value any) error {
	if g.kind != electionKind {
		return invalid("only a leadership term can proclaim a value")
	}
	return g.use(ctx, "election.proclaim", g.identityWith(api.Args{"value": document{value}}), nil)
}
