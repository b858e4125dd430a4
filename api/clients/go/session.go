package coordd

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"coordd/api"
)

// SessionOptions are the optional settings of a session.
type SessionOptions struct {
	TTL   time.Duration // How long the locks and keys stay if this process dies (default: 15s).
	Owner string        // The name that other clients see (default: HOSTNAME:PID).
}

// A Session is one renewed lease. Its locks and keys end when it is released or lost. It has no fencing token of its own.
type Session struct {
	*Grant
	owner string
	// A node treats one lease as one holder, and would grant it the same lock twice. A name is therefore reserved here
	// from before its acquire until the node has confirmed its release. The value is a channel that is closed then.
	reserved sync.Map
}

// Session creates a lease and renews it until Release is called. The context limits only the creation.
func (c *Client) Session(ctx context.Context, options SessionOptions) (*Session, error) {
	owner := either(options.Owner, processName())
	arguments := api.Args{"ttl": either(options.TTL, defaultTTL), "owner": owner}
	g, err := c.acquire(ctx, acquisition{kind: sessionKind, name: "session", arguments: arguments})
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	g.locks = map[*Grant]struct{}{}
	return &Session{Grant: g, owner: owner}, nil
}

// WithSession keeps a session while work runs. Its context and its error are like those of WithLock.
func (c *Client) WithSession(ctx context.Context, options SessionOptions, work func(context.Context, *Session) error) error {
	s, err := c.Session(ctx, options)
	if err != nil {
		return err
	}
	return scopeError(s.run(ctx, func(ctx context.Context, _ *Grant) error { return work(ctx, s) }))
}

// Put sets a key that is deleted when the session ends, and returns its new revision.
func (s *Session) Put(ctx context.Context, key string, value []byte, options ...Option) (revision int64, err error) {
	if err := s.Check(); err != nil {
		return 0, err
	}
	revision, err = s.client.Put(ctx, key, value, append([]Option{WithLease(s.lease), withPin(s.pin)}, options...)...)
	return revision, s.loseIfEnded(err)
}

// Lock is like Client.Lock, but the lock has the session's TTL and ends with the session.
// A second Lock of the same name in one session waits for the first to be released, whatever their modes are.
func (s *Session) Lock(ctx context.Context, name string, options LockOptions) (*Grant, error) {
	if options.TTL != 0 {
		return nil, invalid("a lock of a session has the session's TTL; set it in SessionOptions")
	}
	a, err := options.acquisition(name)
	if err = either(err, s.Check()); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(s.ctx, func() { cancel(context.Cause(s.ctx)) })()
	end := now() + a.wait
	if err := s.reserve(ctx, name, a.wait); err != nil {
		return nil, err
	}
	delete(a.arguments, "ttl")
	a.arguments["lease"], a.arguments["owner"] = s.lease, either(options.Owner, s.owner)
	a.session, a.wait = s, max(end-now(), 0)
	held, err := s.client.acquire(ctx, a)
	return held, s.loseIfEnded(err)
}

// WithLock is like Client.WithLock for a lock of the session.
func (s *Session) WithLock(ctx context.Context, name string, options LockOptions, work func(context.Context, *Grant) error) error {
	held, err := s.Lock(ctx, name, options)
	if err != nil {
		return err
	}
	return scopeError(held.run(ctx, work))
}

func (s *Session) reserve(ctx context.Context, name string, wait time.Duration) error {
	timer := time.NewTimer(wait)
	defer timer.Stop()
	for {
		freed, taken := s.reserved.LoadOrStore(name, make(chan struct{}))
		if !taken {
			return nil
		}
		select {
		case <-freed.(chan struct{}):
		case <-ctx.Done():
			return interruption(ctx)
		case <-timer.C:
			detail := fmt.Sprintf("this session already holds the lock %q or waits for it", name)
			return &HeldError{Problem{Status: 423, Code: "lock_held", Detail: detail}, Holder{Owner: s.owner}}
		}
	}
}

func (s *Session) free(name string) {
	freed, _ := s.reserved.LoadAndDelete(name)
	close(freed.(chan struct{}))
}

// insist repeats a cleanup for as long as the session lives, because its locks do not expire by themselves.
// If the cleanup is impossible, it gives up the session. It returns whether the request has succeeded.
func (s *Session) insist(r *request, result any) bool {
	response, err := s.client.sendAcquire(s.ctx, r.as(finishing).pinned(s.pin), never)
	if err == nil {
		err = response.decodeComplete(result)
	}
	if err != nil && !grantEnded(err) && !errors.Is(err, ErrHeld) && refusal(err).Code != "idempotency_key_reused" {
		s.lose("one of its locks cannot be released: "+err.Error(), "")
	}
	return err == nil
}

func (s *Session) release(identity api.Args) {
	s.insist(repeatableRequest(lockKind.release, identity), &terms{})
}

func (s *Session) afterRelease(name string, identity api.Args, confirmed bool, doubtful ...*request) {
	if confirmed && len(doubtful) == 0 {
		s.free(name)
		return
	}
	go func() {
		defer s.free(name)
		if !confirmed {
			s.release(identity)
		}
		for _, acquire := range doubtful {
			s.undo(name, acquire)
		}
	}()
}

func (s *Session) undo(name string, acquire *request) {
	var t terms
	if acquire.wait = 0; s.insist(acquire, &t) {
		s.release(api.Args{"name": name, "token": t.Token})
	}
}

// afterFailure undoes an acquire that has failed.
func (s *Session) afterFailure(a *acquisition, mayBeGranted bool) {
	if a.grant != nil {
		s.afterRelease(a.name, api.Args{"name": a.name, "token": a.grant.Token}, false)
		return
	}
	if !mayBeGranted {
		s.free(a.name)
		return
	}
	go func() {
		defer s.free(a.name)
		s.undo(a.name, a.request)
	}()
}
