package coordd

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"coordd/api"
	"coordd/internal/hooks"
)

const hungLimit = 5 * time.Second // A handler is hung if it still runs this long after its stop signal.

// A HungPolicy is what a worker does, besides logging a warning, if a handler still runs 5 seconds after its context has ended.
type HungPolicy string

const (
	HungWait HungPolicy = "wait" // The handler keeps its slot. This is the default.
	HungFree HungPolicy = "free" // Another task gets the slot, so more handlers than Concurrency may run.
	HungStop HungPolicy = "stop" // The worker stops and returns an error, so that the program can exit and be restarted.
)

// accept starts to renew the tasks of a claim, and runs them.
func (w *worker) accept(d delivery) {
	defer w.pace.started(len(w.running), len(d.grants))
	for i, g := range d.grants {
		claim := d.tasks[i]
		nominal, _ := time.Parse(time.RFC3339, claim.Nominal) // Null becomes the zero time.
		w.client.keep(g)
		w.start(&RawTask{
			Grant: g, Queue: d.queue, ID: claim.ID, Payload: claim.Payload, Headers: claim.Headers, Attempt: claim.Attempt, Claim: claim,
			Nominal: nominal,
		})
	}
}

func (w *worker) postAfter(delay time.Duration, event func()) {
	time.AfterFunc(delay, func() { w.post(event) })
}

func (w *worker) checkHung(g *Grant) {
	if _, running := w.running[g]; !running {
		return
	}
	w.client.log().Warn("coordd: a handler ignores its stop signal", "task", g.Name, "OnHung", either(w.onHung, HungWait))
	if w.onHung == HungFree || w.onHung == HungStop {
		delete(w.running, g)
	}
	if w.onHung == HungStop {
		w.stopIfRejected(fmt.Errorf("coordd: the worker has stopped, because the handler of %s ignores its stop signal", g.Name))
	}
}

func (w *worker) start(task *RawTask) {
	g := task.Grant
	w.running[g] = struct{}{}
	stopWatching := context.AfterFunc(g.ctx, func() { w.postAfter(hungLimit, func() { w.checkHung(g) }) })
	go func() {
		var result any
		err := errors.New("the handler called runtime.Goexit")
		defer func() {
			if value := recover(); value != nil {
				err = fmt.Errorf("the handler panicked: %s\n%s", errorText(fmt.Sprint(value), "\n\t", errorBytes/2), debug.Stack())
			}
			stopWatching()
			w.conclude(g, result, err)
		}()
		if failure := w.client.fetchInputs(g.ctx, task); failure != nil {
			err = failure
		} else if g.Check() == nil {
			result, err = w.handle(g.ctx, task)
			if err != nil { // The methods of an error can panic, as those of a nil pointer do. Here, that is recovered.
				errors.As(err, new(*ending))
			}
		}
	}()
}

// conclude runs in the goroutine of the handler.
func (w *worker) conclude(g *Grant, result any, failure error) {
	c := w.client
	_ = g.Check()
	lost := g.lose(reasonAttemptEnded, "")
	var r *report
	var release func(context.Context)
	var end *ending
	switch {
	case lost.Reason == reasonTimedOut:
		r, failure = reportOf(g, nil, lost), lost
	case lost.Reason == reasonReleased:
	case lost.Reason != reasonAttemptEnded:
		// A handler that returns after the stop signal may have skipped part of its work, so its result does not count.
		c.log().Warn("coordd: the outcome of a task is discarded", "error", lost)
		release = func(ctx context.Context) { _ = g.sendRelease(ctx) } // The next task of its group may be waiting for this.
	case errors.As(failure, &end) && end.release:
		release = func(ctx context.Context) {
			r := newRequest("queue.release", g.identityWith(withoutZeros(api.Args{"delay": *end.delay})))
			if _, err := c.send(ctx, r.as(finishing).pinned(g.pin), c.config.Timeout, 0); err != nil {
				c.log().Warn("coordd: could not release a task, whose claim expires by itself", "task", g.Name, "error", err)
			}
		}
	default:
		r = reportOf(g, result, failure)
	}
	if observe, ok := g.ctx.Value(hooks.AttemptObserver{}).(func(string, error)); ok && r != nil && !errors.As(failure, &end) {
		observe(g.Name, failure)
	}
	// This applies if the worker has given up on the handler. A release after a timeout would keep the attempt from counting.
	releaseLate := func() {
		if lost.Reason != reasonTimedOut && lost.Reason != reasonReleased && !c.closed() {
			c.later(func(ctx context.Context) { _ = g.sendRelease(ctx) })
		}
	}
	posted := w.post(func() {
		if _, running := w.running[g]; !running {
			releaseLate()
			return
		}
		delete(w.running, g)
		if r != nil {
			w.addReport(r)
		} else if release != nil {
			w.release(release)
		}
	})
	if !posted {
		releaseLate()
	}
}

// release returns a task to the queue in a new goroutine. The task occupies its slot until that is done.
func (w *worker) release(send func(context.Context)) {
	w.releasing++
	go func() {
		send(w.finishing)
		w.post(func() { w.releasing-- })
	}()
}
