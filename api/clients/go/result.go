package coordd

import (
	"context"
	"fmt"
	"strings"
	"time"

	"coordd/api"
)

// A TaskError reports that a task has ended without a result.
type TaskError struct {
	Queue, ID string
	State     string // "dead", "cancelled" or "expired".
	Reason    string
}

func (e *TaskError) Error() string {
	return fmt.Sprintf("coordd: task %s/%s is %s: %s", e.Queue, e.ID, e.State, e.Reason)
}

// Result waits until a task has finished or ctx ends, and returns the task's result or a *TaskError.
func Result[R any](ctx context.Context, c *Client, queue, id string) (result R, err error) {
	origin, first := &pin{}, true // The first read does not wait, so that it learns the cluster.
	for pause := 20 * time.Millisecond; ; pause = min(2*pause, 2*time.Second) {
		task, waited, err := c.pollTask(ctx, api.QueueGetTaskArgs{Queue: queue, ID: id}, origin, !first)
		if problem := refusal(err); problem.Code == "task_not_found" && !strings.Contains(problem.Detail, "retain_max") {
			problem.Detail += "; the queue's retain_done and retain_max limit how long a finished task is kept"
			err = &RefusedError{problem}
		}
		if err != nil {
			return result, err
		}
		switch task.State {
		case "done":
			if task.ResultTruncated {
				return result, fmt.Errorf("coordd: task %s/%s is done, but its result is truncated; queue.get_task returns the stored part", queue, id)
			}
			if err := decodeExactly(task.Result, &result); err != nil {
				return result, fmt.Errorf("coordd: the result of task %s/%s cannot be decoded: %w", queue, id, err)
			}
			return result, nil
		case "dead", "cancelled", "expired":
			return result, &TaskError{queue, id, task.State, either(task.CancelReason, task.Error, task.DeadReason, "no reason was given")}
		}
		if !waited && !first {
			sleep(ctx, between(pause/2, pause))
		}
		first = false
	}
}

// pollTask waits at the node unless many callers already do, because each of them needs a connection.
func (c *Client) pollTask(
	ctx context.Context, arguments api.QueueGetTaskArgs, origin *pin, mayWait bool,
) (task api.Task, waited bool, err error) {
	if mayWait {
		select {
		case c.pools.results <- struct{}{}:
			defer func() { <-c.pools.results }()
			arguments.Wait = api.Duration(pollWait)
		default:
		}
	}
	if task, err = Call(ctx, c, arguments, withPin(origin)); err == ErrNotModified {
		err = nil
	}
	return task, arguments.Wait != nil, err
}
