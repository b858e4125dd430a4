package coordd

import (
	"context"
	"math/bits"
	"runtime"
	"slices"
	"sync"
	"time"

	"coordd/api"
)

const (
	directCalls       = 4 // This many concurrent calls of a lane are sent singly.
	concurrentBatches = 4
	batchCalls        = 250
	batchBodyBytes    = 256 << 10
	batchPause        = 10 * time.Second // How long calls are sent singly after a node or a proxy has rejected a batch.
)

var batchOperation = &operation{name: "batch", method: "POST", path: "/v1/batch", rawBody: "requests"}

// A lane combines the first attempts of concurrent calls into batches. Each call has its own idempotency key, and retries singly.
// The calls of a lane are of one kind and have similar time limits, so that none waits behind a much more patient one.
type lane struct {
	mu              sync.Mutex
	direct, batches int
	queue           []*batchedCall
	newBytes        int // What has been queued since a sender last started or took calls.
	pausedUntil     time.Duration
	ungroupedUntil  time.Duration
	burst           burstPace
}

type lanes struct{ reads, writes, releases [64]lane }

// A batchedCall is the attempt of one call. The lane's mutex guards key, taken and withdrawn.
type batchedCall struct {
	item, task       []byte
	queue, key       string
	pin              *pin
	limit            time.Duration
	taken, withdrawn bool
	done             chan struct{} // The remaining fields may be read after it has been closed.

	node   *endpoint // It is nil if the call was not executed and must be sent singly.
	sent   time.Duration
	result outcome
	failed *setback
	err    error
}

func (c *Client) laneOf(r *request, limit time.Duration) *lane {
	if r.priority == renewing || !r.batchable() {
		return nil
	}
	class := bits.Len64(uint64(limit))
	switch {
	case r.priority == finishing:
		return &c.lanes.releases[class]
	case r.keyed:
		return &c.lanes.writes[class]
	}
	return &c.lanes.reads[class]
}

// enterDirectly reports whether the call should be sent singly. The caller must then call leaveDirectly.
// The enqueues of a burst skip the single requests, because their group is one log entry and wakes a worker only once.
func (l *lane) enterDirectly(r *request) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	inBurst := r.groupQueue() != "" && l.burst.begins(now(), l.direct > 0)
	direct := l.batches == 0 && l.direct < directCalls && !inBurst || l.pausedUntil > 0 && now() < l.pausedUntil
	if direct {
		l.direct++
	}
	return direct
}

func (l *lane) leaveDirectly() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.direct--
}

// attemptInBatch returns nil if ctx has ended or the request must be sent singly.
func (c *Client) attemptInBatch(ctx context.Context, l *lane, r *request, limit time.Duration) *batchedCall {
	call := &batchedCall{queue: r.groupQueue(), key: r.key, pin: r.pin, limit: limit, done: make(chan struct{})}
	if call.item, call.task = r.batchItem(call.queue); call.item == nil || ctx.Err() != nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.burst.likely = false // Large enqueues would otherwise keep being encoded twice.
		return nil
	}
	node, queued := c.router.choose(forCall), now()
	l.mu.Lock()
	l.queue, l.newBytes = append(l.queue, call), l.newBytes+len(call.item)
	if call.queue != "" {
		l.burst.queued(now())
	}
	if l.batches == 0 || l.batches < concurrentBatches && (len(l.queue)%batchCalls == 0 || l.newBytes >= batchBodyBytes) {
		go c.sendBatches(l, call.queue != "" && l.batches == 0 && l.direct < directCalls)
		l.batches, l.newBytes = l.batches+1, 0
	}
	l.mu.Unlock()
	select {
	case <-call.done:
		r.adoptKey(call)
		// A single request accepts more forms of arguments, and larger responses.
		if status := call.result.status; call.node == nil || call.result.validated && (status == 400 || status == 503 && !r.keyed) {
			return nil
		}
		c.logWarnings(r, call.result)
		if call.failed, call.err = interpret(r, call.result); call.failed != nil && call.failed.doubtful {
			r.doubtfulWaits = append(r.doubtfulWaits, 0)
		}
		if call.failed != nil && !call.failed.stay && call.result.validated {
			c.router.leave(call.node, forCall)
		}
		return call
	case <-ctx.Done():
		c.router.update(func(c *choice) { c.cancelled(node, forCall, queued, now()) })
		l.mu.Lock()
		defer l.mu.Unlock()
		if call.withdrawn = true; call.taken {
			r.adoptKey(call)
			r.doubtfulWaits, r.abandonedBatch = append(r.doubtfulWaits, 0), call.done
		}
	}
	return nil
}

func (r *request) adoptKey(call *batchedCall) {
	if call.queue != "" {
		r.key = call.key
	}
}

// take removes the next batch from the queue. If there is none, it gives up the caller's place among the batches in flight.
func (l *lane) take() (calls []*batchedCall, groups []callGroup) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for size := 0; len(l.queue) > 0 && len(calls) < batchCalls && size < batchBodyBytes; l.queue = l.queue[1:] {
		if call := l.queue[0]; !call.withdrawn {
			call.taken, calls, size = true, append(calls, call), size+len(call.item)
		}
	}
	if l.newBytes = 0; calls == nil {
		l.batches, l.queue = l.batches-1, nil
	} else if enqueues := countEnqueues(calls); enqueues > 0 {
		l.burst.sent(now(), enqueues)
	}
	return calls, l.formGroups(calls)
}

// gather lets other goroutines run for as long as their enqueues keep arriving. A timer would take at least a millisecond.
func (l *lane) gather() {
	for end, more := now()+burstLimit, true; more; {
		runtime.Gosched()
		if l.awaitCallers(end) {
			return
		}
		l.mu.Lock()
		more = l.burst.continues(now(), len(l.queue)) && now() < end && len(l.queue) < batchCalls
		l.mu.Unlock()
	}
}

// countEnqueues skips the calls that were cancelled. It needs the lane's mutex.
func countEnqueues(calls []*batchedCall) (count int) {
	for _, call := range calls {
		if call.queue != "" && !call.withdrawn {
			count++
		}
	}
	return count
}

// awaited returns the channel for which the next batch should wait, or nil. With several senders, the batches are full.
func (l *lane) awaited(at time.Duration) <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.batches > 1 {
		return nil
	}
	return l.burst.awaited(at, countEnqueues(l.queue))
}

// awaitCallers reports whether it has waited for the callers of earlier batches.
func (l *lane) awaitCallers(end time.Duration) bool {
	allBack := l.awaited(now())
	if allBack == nil {
		return false
	}
	limit := time.NewTimer(end - now())
	defer limit.Stop()
	select {
	case <-allBack:
	case <-limit.C:
		l.mu.Lock()
		defer l.mu.Unlock()
		l.burst.missed(now())
	}
	return true
}

// finish wakes the callers of a batch.
func (l *lane) finish(calls []*batchedCall) {
	l.mu.Lock()
	l.burst.answered(now(), countEnqueues(calls))
	l.mu.Unlock()
	for _, call := range calls {
		close(call.done)
	}
}

// detach counts the caller's batch as a single request, so that later calls do not queue behind it. It fails if some already do.
func (l *lane) detach() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.queue) > 0 {
		return false
	}
	l.batches, l.direct = l.batches-1, l.direct+1
	return true
}

func (c *Client) sendBatches(l *lane, burst bool) {
	if burst {
		l.gather()
	}
	for calls, groups := l.take(); calls != nil; calls, groups = l.take() {
		burst = burst && l.detach()
		if served, rejected := c.sendBatch(l, calls, groups); !served {
			l.mu.Lock()
			if calls, l.queue = append(calls, l.queue...), nil; rejected {
				l.pausedUntil = now() + batchPause
			}
			l.mu.Unlock()
		}
		if burst {
			l.leaveDirectly()
		}
		if l.finish(calls); burst {
			return
		}
		if len(calls) > directCalls { // Fewer callers should return to single requests.
			runtime.Gosched() // The callers that were just woken can join the next batch.
		}
		l.awaitCallers(now() + burstLimit)
	}
}

// sendBatch makes one attempt and stores the outcomes. A batch is rejected if the node or a proxy does not accept batches.
func (c *Client) sendBatch(l *lane, calls []*batchedCall, groups []callGroup) (served, rejected bool) {
	f, limit := c.router.begin(c.background, c.router.choose(forCall), forCall), never
	defer c.router.end(f)
	for _, call := range calls {
		limit = min(limit, call.limit)
	}
	r := &request{operation: batchOperation, arguments: api.Args{"requests": batchBody(groups)}}
	r.pin = jointPin(calls, func(call *batchedCall) *pin { return call.pin.or(&f.cluster) })
	encoded, err := r.encode(f, c.credentials.token(), 0)
	if err != nil || c.background.Err() != nil {
		return false, false
	}
	whole := f.exchange(encoded, 0, limit+min(c.crowd.slack(), 2*limit), false)
	for _, call := range calls {
		call.node, call.sent = f.node, f.sent
	}
	if whole.err == nil && whole.status == 200 && whole.header["Coord-Node"] != nil && !whole.tooOld {
		if whole.err = l.distribute(whole, groups); whole.err == nil {
			c.router.update(func(c *choice) { f.recordResponse(c, calls[0].result.status, whole.header) })
			// A node without a leader fails each call separately.
			if served = slices.ContainsFunc(calls, func(call *batchedCall) bool { return call.result.status < 429 }); served {
				c.pools.lastDecision.Store(int64(now()))
			}
			return served, false
		}
	}
	failed, _ := c.router.conclude(f, r, &whole)
	rejected = failed == nil || notForwarded(whole.status)
	for _, call := range calls {
		if call.result = whole; rejected || failed.cause == foreignNode {
			call.node = nil
		}
	}
	return false, rejected
}
