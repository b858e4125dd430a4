package coordd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"coordd/api"
)

// A delivery is what one request has claimed.
type delivery struct {
	queue  string
	lease  string
	tasks  []api.ClaimedTask
	grants []*Grant // It is empty unless the claim is valid.
}

func (w *worker) fetch(ctx context.Context, r *request) (delivery, error) {
	c := w.client
	queue, _ := r.arguments["queue"].(string)
	var result struct {
		Finished []api.TaskFinished
		Queue    string
		Lease    string
		Tasks    []api.ClaimedTask
	}
	start := now()
	response, err := c.send(ctx, r, c.config.Timeout, 0)
	if err == nil && len(response.body) > 0 { // A truncated replay has no tasks, so exchange undoes its claim.
		if err = json.Unmarshal(response.body, &result); err != nil {
			return delivery{lease: result.Lease}, fmt.Errorf("coordd: the response to a claim cannot be decoded: %w", err)
		}
	}
	for _, each := range result.Finished {
		if each.Code == "claim_lost" {
			c.log().Warn("coordd: the result of a task was discarded, because its claim had ended", "task", queue+"/"+each.ID)
		}
	}
	queue = either(result.Queue, queue) // The new tasks may come from a different queue than the finished ones.
	d := delivery{queue: queue, lease: result.Lease, tasks: result.Tasks}
	texts := sync.OnceValue(func() []json.RawMessage { return taskTexts(response.body) })
	var grants []*Grant
	for i := range result.Tasks {
		task := &d.tasks[i]
		t := terms{Token: task.Token, Lease: task.Lease, ExpiresInMs: *either(task.ExpiresInMs, new(int64))}
		g := c.newGrant(w.claiming, taskKind, queue+"/"+task.ID, api.Args{"queue": queue, "id": task.ID}, t, response.sentAt)
		endsInMs := *either(task.EndsInMs, new(int64)) // A cluster of 0.10.0 reports only the timeout.
		g.timeLimit = milliseconds(either(endsInMs, task.TimeoutMs))
		g.byDeadline = task.Deadline != "" && g.timeLimit != milliseconds(task.TimeoutMs)
		position := i
		g.findData = func() json.RawMessage { return texts()[position] }
		g.pin, grants = r.pin, append(grants, g)
	}
	if err != nil || len(grants) == 0 {
		return d, err
	}
	if known, err := limitClaims(ctx, grants, start); !known {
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

// taskTexts splits a response that has been decoded before.
func taskTexts(body []byte) []json.RawMessage {
	var result struct{ Tasks []json.RawMessage }
	_ = json.Unmarshal(body, &result)
	return result.Tasks
}

// limitClaims counts the time limits of the tasks from when they began at the earliest. It returns false if the claim must be undone.
// The request was first sent at start. It may have waited since, and its response may have been delayed.
func limitClaims(ctx context.Context, grants []*Grant, start time.Duration) (bool, error) {
	received, claimed := now(), start
	shortest := slices.MinFunc(grants, func(a, b *Grant) int {
		return cmp.Compare(either(a.timeLimit, never), either(b.timeLimit, never))
	})
	if received-start > either(shortest.timeLimit, never)/20 {
		t, sent, err := shortest.renewBeforeUse(ctx)
		if errors.Is(err, ErrRefused) || t.CancelRequested { // After a cancellation, the time left may be that of the grace period.
			return false, nil
		}
		if err != nil {
			return false, err
		}
		grants[0].countFrom(sent, terms{ExpiresInMs: t.ExpiresInMs})
		left := milliseconds(either(t.EndsInMs, t.TimeoutLeftMs))
		if left == 0 {
			return false, errors.New("coordd: the cluster is too old for this library, because it does not report timeout_left_ms; " +
				"upgrade it to 0.10.0 or later")
		}
		claimed = max(start, min(sent+left-shortest.timeLimit, received))
	}
	for _, g := range grants {
		if g.timeLimit > 0 {
			g.limitClaim(claimed, g.timeLimit, false)
		}
	}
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
		c.repeat(ctx, repeatableRequest("lease.revoke", api.Args{"id": t.Lease}).pinned(r.pin))
	}
}
