package coorddtest

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"coordd"
	"coordd/api"
	"coordd/internal/hooks"
)

// Drain serves the handlers until their queues have no ready or claimed task. That includes the tasks that the handlers
// enqueue. It moves the clock if ready tasks wait only for time, as under a rate limit.
// It does not wait for tasks that are delayed, such as a retry after a failure; Advance skips a delay.
//
// It then fails the test with the first panic or error of a handler, unless a later attempt of that task has succeeded.
// Retry, Release and Permanent do not count as errors.
func (n *Node) Drain(handlers ...coordd.Handler) {
	n.t.Helper()
	var queues []string
	for _, h := range handlers {
		queues = append(queues, h.Queue())
	}
	n.DrainWith(func(ctx context.Context) error { return n.Client.Serve(ctx, coordd.WorkOptions{}, handlers...) }, queues...)
}

// DrainWith is like Drain for your own call of Work or Serve. It cancels the worker's context when the queues are empty.
func (n *Node) DrainWith(worker func(context.Context) error, queues ...string) {
	n.t.Helper()
	var failed failures
	ctx, stop := context.WithCancel(context.WithValue(context.Background(), hooks.AttemptObserver{}, failed.observe))
	defer stop()
	result := make(chan error, 1)
	go func() { result <- worker(ctx) }()
	advanced := false
	for {
		state, known := n.drainState(queues)
		advanced = advanced || state.Advanced
		if state.Empty || !known && n.lookEmpty(queues) {
			break
		}
		select {
		case err := <-result:
			n.t.Fatalf("coorddtest: the worker ended before the queues were empty: %v", err)
		case <-time.After(5 * time.Millisecond):
		}
	}
	stop()
	n.check(<-result)
	if advanced {
		n.eachClient(hooks.RenewNow)
	}
	failed.Lock()
	defer failed.Unlock()
	if len(failed.list) > 0 && !n.AllowTaskErrors {
		n.t.Fatalf("coorddtest: the task %s failed: %v", failed.list[0].task, failed.list[0].err)
	}
}

type failure struct {
	task string
	err  error
}

type failures struct {
	sync.Mutex
	list []failure
}

func (f *failures) observe(task string, err error) {
	f.Lock()
	defer f.Unlock()
	if err != nil {
		f.list = append(f.list, failure{task, err})
	} else {
		f.list = slices.DeleteFunc(f.list, func(each failure) bool { return each.task == task })
	}
}

const busy = -1

// lookEmpty inspects the queues twice, because a task can move on to a queue that was already inspected.
func (n *Node) lookEmpty(queues []string) bool {
	n.t.Helper()
	claims := n.claimsIfEmpty(queues)
	n.settle()
	return claims != busy && claims == n.claimsIfEmpty(queues)
}

// claimsIfEmpty returns how many claims the queues have ever had, or busy.
func (n *Node) claimsIfEmpty(queues []string) (claims int64) {
	n.t.Helper()
	for _, name := range queues {
		queue, err := coordd.Call(context.Background(), n.Client, api.QueueGetArgs{Queue: name})
		var refused *coordd.RefusedError
		if errors.As(err, &refused) && refused.Code == "queue_not_found" {
			continue
		}
		if n.check(err); queue.Claimed > 0 || queue.Ready > 0 && !queue.Paused {
			return busy
		}
		claims += queue.Totals.Claimed
	}
	return claims
}
