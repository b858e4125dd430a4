package coordd

// This file keeps a deduplication key from merging named tasks that have different names. A node compares only keys.
// They are sent unchanged, so that all producers share them, and the library compares the names.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"coordd/api"
)

// Enqueued is the outcome of NamedTask.Submit.
type Enqueued struct {
	ID           string
	Deduplicated bool // A task with the same key existed, and ID is its ID.
	Replaced     bool // The call has replaced that task, instead of being dropped.
}

type enqueueResponse struct {
	ID, State    string
	Deduplicated bool
	Replaced     *bool // A cluster of 0.10.0 does not report it.
}

func (r enqueueResponse) outcome(o callOptions) Enqueued {
	inferred := o.replaces() && r.State != "claimed"
	return Enqueued{r.ID, r.Deduplicated, r.Deduplicated && *either(r.Replaced, &inferred)}
}

func (o callOptions) replaces() bool {
	duplicate := o.arguments["duplicate"]
	return duplicate != nil && fmt.Sprint(duplicate) == "replace"
}

func nameOf(payload json.RawMessage) string {
	var named struct{ Task string }
	_ = json.Unmarshal(payload, &named) // Other payloads have no name.
	return named.Task
}

// A keyGuard checks the tasks of one request, which share their name and their key.
type keyGuard struct {
	client      *Client
	queue, name string
	key         any
	options     callOptions
}

// guardKey calls send, and fails if a task with a different name holds the key. The task is the first one of the request.
func (c *Client) guardKey(ctx context.Context, task *NewTask, o callOptions, send func() ([]enqueueResponse, error)) ([]enqueueResponse, error) {
	g := keyGuard{client: c, queue: task.Queue, key: o.arguments["key"], options: o}
	if o.named && g.key != nil && o.err == nil {
		payload, _ := encodeJSON(task.Payload) // The request reports a payload that cannot be encoded.
		g.name = nameOf(payload)
	}
	if g.name == "" {
		return send()
	}
	if o.replaces() { // A replacement overwrites the name, so the check comes first.
		if err := g.checkReplacement(ctx); err != nil {
			return nil, err
		}
	}
	responses, err := send()
	if len(responses) > 0 && responses[0].Deduplicated && !responses[0].outcome(o).Replaced {
		if err := g.checkHolder(ctx, responses[0].ID); err != nil {
			return nil, err
		}
	}
	return responses, err
}

func (g keyGuard) call(ctx context.Context, operation string, arguments api.Args, result any) error {
	return g.client.call(ctx, operation, callOptions{arguments: arguments, timeout: g.options.timeout}, result)
}

// No operation looks up a key. This array always fails, since no task has the ID 0, but it first reports the key's holder.
func (g keyGuard) checkReplacement(ctx context.Context) error {
	lookup := api.Args{"key": g.key, "dedup": "live", "duplicate": "reject"}
	if after, _ := convert(g.options.arguments["after"]); after != nil { // A task that depends on the holder takes over its key.
		lookup["after"] = after
	}
	tasks := []api.Args{lookup, {"after": []string{"0"}}}
	err := g.call(ctx, "queue.enqueue_many", api.Args{"queue": g.queue, "tasks": document{tasks}}, nil)
	var holder struct{ ID string }
	if problem := refusal(err); problem.Code == "task_duplicate" && json.Unmarshal(problem.Body, &holder) == nil {
		return g.checkHolder(ctx, holder.ID)
	} else if errors.Is(err, ErrRefused) {
		return nil
	} else if errors.Is(err, ErrUnknown) {
		return errors.Join(fmt.Errorf("%w: the holder of the task's key could not be found", ErrUnavailable), interruption(ctx))
	}
	return err
}

func (g keyGuard) checkHolder(ctx context.Context, id string) error {
	var holder struct{ Payload json.RawMessage }
	err := g.call(ctx, "queue.get_task", api.Args{"queue": g.queue, "id": id}, &holder)
	if errors.Is(err, ErrRefused) {
		if g.client.warnings.admit("holder of "+g.name, now()) {
			g.client.log().Warn("coordd: cannot check that the task that holds its key has the same name", "task", g.name, "error", err)
		}
		return nil
	}
	name, other := nameOf(holder.Payload), "has no name"
	if err != nil || name == g.name {
		return err
	} else if name != "" {
		other = fmt.Sprintf("has the name %q", name)
	}
	problem := Problem{Status: 409, Code: "task_duplicate", Detail: fmt.Sprintf(
		"task %q was not enqueued, because its key %q belongs to task %s/%s, which %s; include the task's name in the key",
		g.name, g.key, g.queue, id, other)}
	problem.Body, _ = encodeJSON(api.Args{"status": problem.Status, "code": problem.Code, "detail": problem.Detail, "id": id})
	return &RefusedError{problem}
}
