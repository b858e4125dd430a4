package coordd

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"coordd/api"
)

const (
	batchItems, batchBytes = 256, 1_000_000
	pollWait               = 30 * time.Second
	signalGrace            = time.Second     // How long handlers have to react to the stop signal before the worker ends.
	reportGrace            = 3 * time.Second // How long after the grace period a stopping worker still reports and releases tasks.
	reasonStopping         = "the worker is stopping"
	reasonAttemptEnded     = "the attempt has ended"
	storageFull            = "storage_full"
	outagePause            = 200 * time.Millisecond
)

var errInterrupted = errors.New("the request was interrupted")

// WorkOptions are the optional settings of a worker.
type WorkOptions struct {
	Concurrency int           // How many handlers run concurrently (default: 1).
	Grace       time.Duration // How long running handlers may continue after the context has ended, or NoWait (default: 20s).
	TTL         time.Duration // How long a task stays claimed if this process dies (default: that of the queue).
	Worker      string        // A name that should stay the same across restarts (default: the host name).
	OnHung      HungPolicy    // What to do about a handler that ignores the end of its context (default: HungWait).
}

// Work calls handle for each task of the queue until ctx ends. A result completes the task, and an error or a panic fails
// the attempt. Retry, Permanent and Release return errors for the other ways to end an attempt.
//
// The context of a handler ends when its claim may be lost, but not with ctx. When ctx ends, Work claims no more tasks, closes
// the Yield channel of each running task, and waits for the grace period. It then cancels the remaining handlers, and releases
// the tasks of those that return. It returns nil after ctx has been cancelled, and ErrRefused if the cluster rejects the worker.
func Work[T any](ctx context.Context, c *Client, queue string, options WorkOptions,
	handle func(context.Context, *Task[T]) (any, error)) error {
	return c.work(ctx, []string{queue}, options, func(ctx context.Context, raw *RawTask) (any, error) {
		var payload T
		if err := unmarshal(raw.Payload, &payload); err != nil {
			return nil, fmt.Errorf("the payload cannot be decoded: %w", err)
		}
		return handle(ctx, withPayload(raw, payload))
	})
}

func (c *Client) work(ctx context.Context, queues []string, options WorkOptions, handle rawHandler) error {
	if options.Concurrency < 0 {
		return invalid("Concurrency must not be negative")
	}
	if !slices.Contains([]HungPolicy{"", HungWait, HungFree, HungStop}, options.OnHung) {
		return invalid("OnHung must be HungWait, HungFree or HungStop, but it is %q", options.OnHung)
	}
	w := &worker{
		client: c, concurrency: max(options.Concurrency, 1), grace: waitOf(either(options.Grace, 20*time.Second)),
		claim:   withoutZeros(api.Args{"worker": either(options.Worker, hostName()), "ttl": options.TTL}),
		running: map[*Grant]struct{}{}, events: make(chan func()), finished: make(chan struct{}),
		handle: c.aroundHandler(handle), onHung: options.OnHung,
		claims:  claimPlan{queues: queues, skipUntil: map[string]time.Duration{}},
		reports: map[string][]*report{}, reporting: map[string]bool{},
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
	claims      claimPlan
	onHung      HungPolicy
	claim       api.Args
	concurrency int
	grace       time.Duration
	handle      rawHandler
	events      chan func()
	finished    chan struct{}
	claiming    context.Context // It ends when the worker starts to stop.
	stop        context.CancelFunc
	finishing   context.Context // It ends when a stopping worker abandons its reports and releases.

	running   map[*Grant]struct{}
	reports   map[string][]*report // The unsent reports of each queue that has some.
	reporting map[string]bool      // The queues for which a report is in flight.
	polling   bool                 // A claim is waiting. If it belongs to a report, that does not count in reporting.
	pace      reportPace
	gathered  *time.Timer // It wakes the worker when it stops waiting for its handlers.
	reserved  int         // Slots for which a claim is in flight.
	releasing int
	err       error
}

// post returns false if the worker has ended.
func (w *worker) post(event func()) bool {
	select {
	case w.events <- event:
		return true
	case <-w.finished:
		return false
	}
}

func (w *worker) run(ctx context.Context) {
	defer close(w.finished)
	w.claiming, w.stop = context.WithCancel(ctx)
	defer w.stop()
	finishing, abandon := context.WithCancel(w.client.background)
	defer abandon()
	w.finishing, w.gathered = finishing, time.AfterFunc(never, func() { w.post(func() {}) })
	defer w.gathered.Stop()
	for w.claiming.Err() == nil {
		w.serve(w.claiming.Done(), func() bool { return true })
	}
	defer time.AfterFunc(w.grace+reportGrace, abandon).Stop()
	w.client.mu.Lock()
	for g := range w.running {
		g.askToYieldLocked()
	}
	w.client.mu.Unlock()
	w.awaitHandlers(w.client.open, w.grace)
	for g := range w.running {
		g.lose(reasonStopping, "")
	}
	w.awaitHandlers(context.Background(), signalGrace)
	for g := range w.running {
		delete(w.running, g)
		w.client.log().Warn("coordd: a handler ignores its context; its claim expires unless it returns", "task", g.Name)
	}
	w.serve(nil, func() bool { return w.releasing > 0 || w.polling || len(w.reporting) > 0 })
}

func (w *worker) awaitHandlers(parent context.Context, limit time.Duration) {
	ctx, cancel := context.WithTimeout(parent, limit)
	defer cancel()
	w.serve(ctx.Done(), func() bool { return len(w.running) > 0 })
}

// serve sends requests and handles events while the condition holds and the channel is open.
func (w *worker) serve(until <-chan struct{}, condition func() bool) {
	for {
		w.dispatch()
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

// dispatch starts the requests that are due. A report carries a claim, and only one claim waits at a time.
func (w *worker) dispatch() {
	if left := w.pace.gatherTime(len(w.running)); left > 0 && w.claiming.Err() == nil {
		w.gathered.Reset(left)
		return
	}
	w.gathered.Stop()
	for queue := range w.reports {
		if !w.reporting[queue] {
			w.report(queue)
		}
	}
	if slots := w.freeSlots(); slots > 0 && !w.polling && (len(w.reporting) == 0 || !w.claims.withReports()) {
		w.poll(slots)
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

func (w *worker) poll(slots int) {
	r := w.claims.next(w.claimOf(slots), w.client.crowd.claimWait(len(w.client.endpoints()))).pinned(&pin{})
	r.idleClaim = r.wait >= pollWait
	w.awaitTasks(w.claiming, r, slots, func(d delivery, err error) {
		if !w.client.crowd.excusesClaim(r.wait, err) {
			w.stopIfRejected(w.claims.observe(r, len(d.tasks) > 0, err))
		}
	})
}

// awaitTasks is exchange for the one claim that waits.
func (w *worker) awaitTasks(ctx context.Context, r *request, slots int, done func(delivery, error)) {
	sent := now()
	w.polling = true
	w.exchange(ctx, r, slots, func(d delivery, err error) {
		w.polling = false
		w.pace.waited(sent, len(d.tasks) > 0)
		done(d, err)
	})
}

func (w *worker) addReport(r *report) {
	queue := r.grant.arguments["queue"].(string)
	w.reports[queue] = append(w.reports[queue], r)
}

func (w *worker) report(queue string) {
	pending := w.reports[queue]
	count, arguments, alone := 0, api.Args{"queue": queue}, pending[0].alone
	for size := 0; count < min(len(pending), batchItems) && size < batchBytes; count++ {
		r := pending[count]
		if count > 0 && (alone || r.alone || r.grant.pin.cluster() != pending[0].grant.pin.cluster()) {
			break
		}
		items, _ := arguments[r.field].([]api.Args)
		arguments[r.field], size = append(items, r.item), size+r.size
	}
	batch, slots := pending[:count], w.freeSlots()
	if alone || !w.claims.withReports() {
		slots = 0
	} else if slots > 0 {
		arguments["claim"] = w.claims.fromAll(w.claimOf(slots))
	}
	if w.reports[queue] = pending[count:]; count == len(pending) {
		delete(w.reports, queue)
	}
	r := newRequest("queue.next", arguments).pinned(batch[0].grant.pin)
	if slots > 0 && !w.polling && count == len(pending) && len(w.claims.queues) == 1 && w.pace.expectsTasks() {
		r.briefWait = reportWait
		w.awaitTasks(w.finishing, r, slots, func(_ delivery, err error) { w.reported(batch, err) })
		return
	}
	w.reporting[queue] = true
	w.exchange(w.finishing, r, slots, func(_ delivery, err error) {
		delete(w.reporting, queue)
		w.reported(batch, err)
	})
}

func (w *worker) reported(batch []*report, err error) {
	if p := refusal(err); p.Status == 400 || p.Status == 413 || p.Status == 422 || p.Code == storageFull && !batch[0].alone {
		w.isolate(batch, err)
		return
	}
	w.stopIfRejected(err)
	for _, r := range batch {
		if err != nil && w.claiming.Err() == nil && now() < r.expiresAt {
			w.addReport(r)
		} else if err != nil {
			w.client.log().Warn("coordd: could not report a task, whose claim expires", "task", r.grant.Name, "error", err)
		}
	}
}

// isolate ensures that a report that the node rejects affects only its own task, and that a rejected claim affects no report.
func (w *worker) isolate(batch []*report, rejection error) {
	for _, r := range batch {
		switch {
		case !r.alone:
			r.alone = true
			w.addReport(r)
		case r.field == "done":
			w.addReport(reportOf(r.grant, nil, unstorable(rejection)))
		case r.shorten():
			w.addReport(r)
		default:
			w.client.log().Warn("coordd: could not report a task, whose claim expires", "task", r.grant.Name, "error", rejection)
		}
	}
}

func (w *worker) stopIfRejected(err error) {
	if err != nil && !unreachable(err) && refusal(err).Code != storageFull && err != errInterrupted && w.err == nil {
		w.err = err
		w.stop()
	}
}

// exchange sends a request that may claim tasks in a new goroutine, starts the handlers, and then calls done.
func (w *worker) exchange(ctx context.Context, r *request, slots int, done func(delivery, error)) {
	c := w.client
	w.reserved += slots
	go func() {
		d, err := w.fetch(ctx, r.as(finishing))
		if refusal(err).Status == 410 {
			err = nil // An attempt whose response was lost was executed, and its claim has ended since.
		}
		if refusal(err).Code == "queue_not_found" {
			err = nil // The queue was deleted with its tasks. The next claim creates it again.
		}
		if refusal(err).Code == otherCluster {
			c.log().Warn("coordd: the results of tasks from a previous cluster were discarded", "queue", r.arguments["queue"])
			err = nil
		}
		if err != nil && ctx.Err() != nil {
			err = errInterrupted
		}
		if unreachable(err) {
			c.log().Warn("coordd: a worker cannot reach the cluster and keeps trying", "queue", strings.Join(w.claims.queues, ", "), "error", err)
			sleep(w.claiming, outagePause)
		}
		if refusal(err).Code == storageFull {
			if c.warnings.admit(err.Error(), now()) {
				c.log().Warn("coordd: a worker keeps trying until the cluster has space", "error", err)
			}
			sleep(w.claiming, outagePause)
		}
		w.post(func() {
			w.reserved -= slots
			if len(d.grants) > 0 && w.claiming.Err() == nil {
				w.accept(d)
			} else if d.lease != "" || slots > 0 && err != nil && r.doubtful() {
				w.undo(r, d.lease)
			}
			done(d, err)
		})
	}()
}

// undo returns the tasks of a claim. A stopping worker briefly waits for that, because repeating a claim can take another task.
func (w *worker) undo(r *request, lease string) {
	pending, done := context.WithCancel(w.finishing)
	repeated := *r // The undo modifies its request, and the worker still reads the original.
	w.client.later(func(ctx context.Context) {
		defer done()
		w.client.undoClaim(ctx, &repeated, lease)
	})
	if w.claiming.Err() != nil {
		w.release(func(context.Context) { sleep(pending, reportGrace) })
	}
}
