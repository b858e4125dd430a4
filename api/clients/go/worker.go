package coordd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"runtime/debug"
	"time"

	"coordd/api"
)

const (
	batchItems, batchBytes = 256, 1_000_000
	pollWait               = 30 * time.Second
	signalGrace            = time.Second // How long handlers have to react to the stop signal before their tasks are released.
	reasonTimedOut         = "the task's timeout is about to end"
	reasonAttemptEnded     = "the attempt has ended"
)

// claimAgeMax is the most that a task may lose of its timeout if the age of its claim is unknown.
const claimAgeMax = 5000 * time.Millisecond

var errInterrupted = errors.New("the request was interrupted")

// WorkOptions are the optional settings of a worker.
type WorkOptions struct {
	Concurrency int           // How many handlers run concurrently (default: 1).
	Grace       time.Duration // How long running handlers may continue after the context has ended, or NoWait (default: 20s).
	TTL         time.Duration // How long a task stays claimed if this process dies (default: that of the queue).
	Worker      string        // A name that should stay the same across restarts (default: the host name).
}

// Work calls handle for each task of the queue until ctx ends. A result completes the task, and an error or a panic fails
// the attempt. Retry, Permanent and Release return errors for the other ways to end an attempt.
//
// The context of a handler ends when its claim may be lost, but not with ctx. When ctx ends, Work claims no more tasks, closes
// the Yield channel of each running task, and waits for the grace period. It then cancels the remaining handlers and releases
// their tasks. It returns nil after ctx has been cancelled, and ErrRefused if the cluster rejects the worker.
func Work[T any](ctx context.Context, c *Client, queue string, options WorkOptions,
	handle func(context.Context, *Task[T]) (any, error)) error {
	if options.Concurrency < 0 {
		return invalid("Concurrency must not be negative")
	}
	w := &worker{
		client: c, queue: queue, concurrency: max(options.Concurrency, 1), grace: either(options.Grace, 20*time.Second),
		claim:   withoutZeros(api.Args{"worker": either(options.Worker, hostName()), "ttl": options.TTL}),
		running: map[*Grant]struct{}{}, events: make(chan func()), finished: make(chan struct{}),
		handle: func(g *Grant, claim api.ClaimedTask) (any, error) {
			task := &Task[T]{Grant: g, ID: claim.ID, Attempt: claim.Attempt, Claim: claim}
			if err := json.Unmarshal(claim.Payload, &task.Payload); err != nil {
				return nil, fmt.Errorf("the payload cannot be decoded: %w", err)
			}
			return handle(g.ctx, task)
		},
	}
	c.addBusy(1)
	defer c.addBusy(-1)
	ctx, unbind := c.bind(ctx)
	defer unbind()
	if w.run(ctx); w.err != nil {
		return w.err
	}
	return loopResult(ctx)
}

// A worker belongs to the goroutine that called Work. Other goroutines change it by posting events.
type worker struct {
	client      *Client
	queue       string
	claim       api.Args
	concurrency int
	grace       time.Duration
	handle      func(*Grant, api.ClaimedTask) (any, error)
	events      chan func()
	finished    chan struct{}
	claiming    context.Context // It ends when the worker starts to stop.
	stop        context.CancelFunc

	running            map[*Grant]struct{}
	reports            []*report
	reserved           int // Slots for which a claim is in flight.
	polling, reporting bool
	releasing          int
	err                error
}

func (w *worker) post(event func()) {
	select {
	case w.events <- event:
	case <-w.finished:
	}
}

func (w *worker) run(ctx context.Context) {
	defer close(w.finished)
	w.claiming, w.stop = context.WithCancel(ctx)
	defer w.stop()
	for w.claiming.Err() == nil {
		w.serve(w.claiming.Done(), func() bool { return true })
	}
	w.client.mu.Lock()
	for g := range w.running {
		g.askToYieldLocked()
	}
	w.client.mu.Unlock()
	w.awaitHandlers(w.client.open, w.grace)
	for g := range w.running {
		g.lose("the worker is stopping", "")
	}
	w.awaitHandlers(context.Background(), signalGrace)
	for g := range w.running {
		g := g
		delete(w.running, g)
		w.client.log().Warn("coordd: a handler ignores its context; releasing its task", "task", g.Name)
		w.release(func(ctx context.Context) { _ = g.sendRelease(ctx) })
	}
	w.serve(nil, func() bool { return w.polling || w.reporting || w.releasing > 0 })
}

func (w *worker) awaitHandlers(parent context.Context, limit time.Duration) {
	ctx, cancel := context.WithTimeout(parent, limit)
	defer cancel()
	w.serve(ctx.Done(), func() bool { return len(w.running) > 0 })
}

// serve sends requests and handles events while the condition holds and the channel is open.
// Results are reported together with a claim that does not wait. A claim that waits runs concurrently with the reports.
func (w *worker) serve(until <-chan struct{}, condition func() bool) {
	for {
		if !w.reporting && len(w.reports) > 0 {
			w.report()
		} else if !w.reporting && !w.polling && w.freeSlots() > 0 {
			w.poll()
		}
		if !condition() {
			return
		}
		select {
		case event := <-w.events:
			event()
		case <-until:
			return
		}
	}
}

func (w *worker) freeSlots() int {
	if w.claiming.Err() != nil {
		return 0
	}
	return min(w.concurrency-len(w.running)-w.reserved-w.releasing, batchItems)
}

func (w *worker) claimOf(slots int) api.Args {
	claim := maps.Clone(w.claim)
	claim["max"] = slots
	return claim
}

func (w *worker) poll() {
	slots := w.freeSlots()
	arguments := w.claimOf(slots)
	arguments["wait"] = pollWait
	w.polling = true
	w.exchange(w.claiming, "queue.claim", arguments, slots, func(err error) {
		w.polling = false
		w.stopIfRejected(err)
	})
}

func (w *worker) report() {
	count, arguments, alone := 0, api.Args{}, w.reports[0].alone
	for size := 0; count < min(len(w.reports), batchItems) && size < batchBytes; count++ {
		r := w.reports[count]
		if count > 0 && (alone || r.alone) {
			break
		}
		items, _ := arguments[r.field].([]api.Args)
		arguments[r.field], size = append(items, r.item), size+r.size
	}
	batch, slots := w.reports[:count:count], w.freeSlots()
	if alone {
		slots = 0
	} else if slots > 0 {
		arguments["claim"] = w.claimOf(slots)
	}
	w.reports, w.reporting = w.reports[count:], true
	w.exchange(w.client.background, "queue.next", arguments, slots, func(err error) {
		w.reporting = false
		if status := refusal(err).Status; status == 400 || status == 413 || status == 422 {
			w.isolate(batch, err)
			return
		}
		w.stopIfRejected(err)
		for _, r := range batch {
			if err != nil && w.claiming.Err() == nil && now() < r.expiresAt {
				w.reports = append(w.reports, r)
			}
		}
	})
}

// isolate ensures that a report that the node rejects affects only its own task.
func (w *worker) isolate(batch []*report, rejection error) {
	for _, r := range batch {
		switch {
		case !r.alone:
			r.alone, w.reports = true, append(w.reports, r)
		case r.field == "done":
			w.reports = append(w.reports, reportOf(r.grant, nil, unstorable(rejection)))
		default:
			w.client.log().Warn("coordd: could not report a task, whose claim expires", "task", r.grant.Name, "error", rejection)
		}
	}
}

func (w *worker) stopIfRejected(err error) {
	if err != nil && !unreachable(err) && err != errInterrupted && w.err == nil {
		w.err = err
		w.stop()
	}
}

// A delivery is what one request has claimed.
type delivery struct {
	lease   string
	tasks   []api.ClaimedTask
	grants  []*Grant      // It is empty unless the claim is valid.
	claimed time.Duration // When the timeouts of the tasks began at the earliest.
}

// exchange sends a request that may claim tasks in a new goroutine, starts the handlers, and then calls done.
func (w *worker) exchange(ctx context.Context, operation string, arguments api.Args, slots int, done func(error)) {
	c := w.client
	arguments["queue"] = w.queue
	w.reserved += slots
	go func() {
		r := newRequest(operation, arguments)
		d, err := w.fetch(ctx, r)
		if refusal(err).Status == 410 {
			err = nil // An attempt whose response was lost was executed, and its claim has ended since.
		}
		if err != nil && ctx.Err() != nil {
			err = errInterrupted
		}
		if unreachable(err) {
			c.log().Warn("coordd: a worker cannot reach the cluster and keeps trying", "queue", w.queue, "error", err)
			sleep(w.claiming, 200*time.Millisecond)
		}
		w.post(func() {
			w.reserved -= slots
			if len(d.grants) > 0 && w.claiming.Err() == nil {
				for i, g := range d.grants {
					w.start(g, d.tasks[i], d.claimed)
				}
			} else if d.lease != "" || slots > 0 && err != nil && r.doubtful() {
				c.later(func(ctx context.Context) { c.undoClaim(ctx, r, d.lease) })
			}
			done(err)
		})
	}()
}

func (w *worker) fetch(ctx context.Context, r *request) (delivery, error) {
	c := w.client
	var result struct {
		Finished []api.TaskFinished
		Lease    string
		Tasks    []json.RawMessage
	}
	start := now()
	response, err := c.send(ctx, r, c.config.Timeout, 0)
	if err == nil && len(response.body) > 0 { // A truncated replay has no tasks, so exchange undoes its claim.
		err = response.decode(&result)
	}
	for _, each := range result.Finished {
		if each.Code == "claim_lost" {
			c.log().Warn("coordd: the result of a task was discarded, because its claim had ended", "task", w.queue+"/"+each.ID)
		}
	}
	d := delivery{lease: result.Lease, tasks: make([]api.ClaimedTask, len(result.Tasks))}
	var grants []*Grant
	for i, data := range result.Tasks {
		task := &d.tasks[i]
		if err := json.Unmarshal(data, task); err != nil {
			return d, fmt.Errorf("coordd: a claimed task cannot be decoded: %w", err)
		}
		t := terms{Token: task.Token, Lease: task.Lease, ExpiresInMs: *either(task.ExpiresInMs, new(int64))}
		g := c.newGrant(w.claiming, taskKind, w.queue+"/"+task.ID, api.Args{"queue": w.queue, "id": task.ID}, t, response.sentAt)
		g.data, grants = data, append(grants, g)
	}
	if err != nil || len(grants) == 0 {
		return d, err
	}
	if known, err := d.findClaimTime(ctx, grants, start); !known {
		return d, err
	}
	first := grants[0] // All tasks of a claim share one lease.
	if confirmed, err := first.confirm(ctx); !confirmed {
		return d, err
	}
	for _, g := range grants[1:] {
		g.countFrom(first.renewedAt, terms{ExpiresInMs: (first.expiresAt - first.renewedAt).Milliseconds()})
	}
	d.grants = grants
	return d, nil
}

// findClaimTime sets d.claimed, or returns false if the claim must be undone.
// The request was first sent at start. It may have waited since, and its response may have been delayed.
func (d *delivery) findClaimTime(ctx context.Context, grants []*Grant, start time.Duration) (bool, error) {
	received, timeout, shortest := now(), never, grants[0]
	for i, task := range d.tasks {
		if each := milliseconds(task.TimeoutMs); each > 0 && each < timeout {
			timeout, shortest = each, grants[i]
		}
	}
	if d.claimed = start; received-start <= timeout/20 {
		return true, nil
	}
	t, sent, err := shortest.renewBeforeUse(ctx)
	if errors.Is(err, ErrRefused) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	grants[0].countFrom(sent, t)
	if t.TimeoutLeftMs == 0 { // The node is too old to report it. A new claim gets the task without a wait.
		return received-start <= min(timeout/4, claimAgeMax), nil
	}
	d.claimed = max(start, min(sent+milliseconds(t.TimeoutLeftMs)-timeout, received))
	return true, nil
}

// undoClaim ends the lease of a claim, which returns its tasks to their places in the queue.
func (c *Client) undoClaim(ctx context.Context, r *request, lease string) {
	t := terms{Lease: lease}
	if lease == "" {
		if response, executed := c.repeat(ctx, r); !executed || response.decode(&t) != nil {
			return
		}
	}
	if t.Lease != "" {
		c.repeat(ctx, repeatableRequest("lease.revoke", api.Args{"id": t.Lease}))
	}
}

func (w *worker) start(g *Grant, task api.ClaimedTask, claimed time.Duration) {
	if timeout := milliseconds(task.TimeoutMs); timeout > 0 {
		g.limit, g.limitReason = claimed+timeout/100*99-min(timeout, g.ttl)/10, reasonTimedOut // Clocks may differ by 1%.
	}
	w.client.keep(g)
	w.running[g] = struct{}{}
	go func() {
		var result any
		err := errors.New("the handler called runtime.Goexit")
		defer func() {
			if value := recover(); value != nil {
				err = fmt.Errorf("the handler panicked: %v\n%s", value, debug.Stack())
			}
			w.conclude(g, result, err)
		}()
		if g.Check() == nil {
			result, err = w.handle(g, task)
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
		r = reportOf(g, nil, lost)
	case lost.Reason == reasonReleased:
	case lost.Reason != reasonAttemptEnded:
		// A handler that returns after the stop signal may have skipped part of its work, so its result does not count.
		c.log().Warn("coordd: the outcome of a task is discarded", "error", lost)
		if lost.code == "" {
			release = func(ctx context.Context) { _ = g.sendRelease(ctx) }
		}
	case errors.As(failure, &end) && end.release:
		release = func(ctx context.Context) {
			r := newRequest("queue.release", g.identityWith(withoutZeros(api.Args{"delay": *end.delay})))
			if _, err := c.send(ctx, r, c.config.Timeout, 0); err != nil {
				c.log().Warn("coordd: could not release a task, whose claim expires by itself", "task", g.Name, "error", err)
			}
		}
	default:
		r = reportOf(g, result, failure)
	}
	w.post(func() {
		if _, running := w.running[g]; !running {
			return // The worker has given up on this handler and released its task.
		}
		delete(w.running, g)
		if r != nil {
			w.reports = append(w.reports, r)
		} else if release != nil {
			w.release(release)
		}
	})
}

// release returns a task to the queue in a new goroutine. The task occupies its slot until that is done.
func (w *worker) release(send func(context.Context)) {
	w.releasing++
	go func() {
		send(w.client.background)
		w.post(func() { w.releasing-- })
	}()
}
