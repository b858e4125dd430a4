package coordd

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"time"

	"coordd/api"
)

const enqueueItems, enqueueDependencies = 1000, 10_000 // The most that a node accepts in one request.

// WithDelay makes a task wait for this time before a worker can claim it.
func WithDelay(delay time.Duration) Option { return WithArgument("delay", delay) }

// Debounce processes the latest payload of the task's key, once no call has replaced it for this time.
// Set the key with WithArgument.
func Debounce(quiet time.Duration) Option { return WithArgument("debounce", quiet) }

// MaxDelay limits how long replacements can postpone a task. With Debounce, the default is 10 times its duration.
func MaxDelay(limit time.Duration) Option { return WithArgument("max_delay", limit) }

// WithHeader adds a header to a task, or to the tasks of a schedule.
func WithHeader(name, value string) Option {
	return func(o *callOptions) {
		headers := o.copyHeaders()
		headers[name], o.arguments["headers"] = value, headers
	}
}

func (o *callOptions) copyHeaders() map[string]string {
	given, ok := o.arguments["headers"].(map[string]string)
	if !ok && o.arguments["headers"] != nil {
		o.err = invalid("headers must be a map[string]string")
	}
	headers := map[string]string{}
	maps.Copy(headers, given)
	return headers
}

func (o *callOptions) newTask(queue string, payload any) *NewTask {
	group, _ := o.arguments["group"].(string)
	return &NewTask{Queue: queue, Group: group, Payload: payload, Headers: o.copyHeaders()}
}

// argumentsWith omits empty headers.
func (t *NewTask) argumentsWith(o callOptions) api.Args {
	arguments := api.Args{}
	if t.Payload != nil {
		arguments["payload"] = document{t.Payload}
	}
	maps.Copy(arguments, o.arguments)
	if o.named && arguments["debounce"] != nil {
		arguments["named"] = true // The node then compares the names.
	}
	if delete(arguments, "headers"); len(t.Headers) > 0 {
		arguments["headers"] = t.Headers
	}
	return arguments
}

// Enqueue adds a task whose payload is encoded as JSON, and returns its ID.
func (c *Client) Enqueue(ctx context.Context, queue string, payload any, options ...Option) (id string, err error) {
	outcome, err := c.enqueue(ctx, queue, payload, options)
	return outcome.ID, err
}

func (c *Client) enqueue(ctx context.Context, queue string, payload any, options []Option) (outcome Enqueued, err error) {
	o := optionsOf(api.Args{"queue": queue}, options)
	task := o.newTask(queue, payload)
	err = c.aroundEnqueue(ctx, []*NewTask{task}, func(ctx context.Context) error {
		o.arguments = task.argumentsWith(o)
		responses, err := c.guardKey(ctx, task, o, func() ([]enqueueResponse, error) {
			responses := make([]enqueueResponse, 1)
			return responses, c.call(ctx, "queue.enqueue", o, &responses[0])
		})
		if err == nil {
			outcome = responses[0].outcome(o)
			task.ID = outcome.ID
		}
		return err
	})
	outcome.ID = task.ID // A middleware may have set it.
	return outcome, err
}

// EnqueueMany adds one task for each payload, and returns their IDs in the same order. The options apply to each task.
// It sends batches of up to 1,000 tasks and 1 MB, each of which is atomic, and halves a batch that is too large for a proxy.
// With an error, it returns the IDs of the batches that have succeeded. With WithIdempotencyKey, the whole call is safe to repeat.
func EnqueueMany[T any](ctx context.Context, c *Client, queue string, payloads []T, options ...Option) (ids []string, err error) {
	o := optionsOf(nil, options)
	for len(ids) < len(payloads) && err == nil {
		tasks := make([]*NewTask, min(len(payloads)-len(ids), enqueueItems))
		for i := range tasks {
			tasks[i] = o.newTask(queue, payloads[len(ids)+i])
		}
		unsent := tasks
		err = c.aroundEnqueue(ctx, tasks, func(ctx context.Context) error {
			for len(unsent) > 0 {
				enqueued, err := c.enqueueBatch(ctx, queue, unsent, o, len(ids))
				for _, each := range enqueued {
					unsent[0].ID, ids = each.ID, append(ids, each.ID)
					unsent = unsent[1:]
				}
				if err != nil {
					return err
				}
			}
			return nil
		})
	}
	return ids, err
}

// enqueueBatch sends as many of the tasks as fit into one request. The first one has the given position in the caller's list.
func (c *Client) enqueueBatch(ctx context.Context, queue string, tasks []*NewTask, o callOptions, position int) ([]enqueueResponse, error) {
	if after, _ := o.arguments["after"].([]string); len(after) > 0 {
		tasks = tasks[:min(len(tasks), max(enqueueDependencies/len(after), 1))]
	}
	var items []json.RawMessage
	for size := 0; len(items) < len(tasks); {
		var item json.RawMessage
		arguments, err := convertAll(tasks[len(items)].argumentsWith(o))
		if err == nil {
			item, err = encodeJSON(arguments)
		}
		if err != nil {
			return nil, invalid("task %d: %w", position+len(items), err)
		}
		if size += len(item); size > batchBytes && len(items) > 0 {
			break
		}
		items = append(items, item)
	}
	if position > 0 {
		o = o.withKeySuffix(fmt.Sprint("#", position))
	}
	return c.guardKey(ctx, tasks[0], o, func() ([]enqueueResponse, error) { return c.sendTasks(ctx, queue, items, o) })
}

func (o callOptions) withKeySuffix(suffix string) callOptions {
	if o.key != nil {
		key := *o.key + suffix
		o.key = &key
	}
	return o
}

// sendTasks halves a request that is too large. With an error, it returns the tasks that were enqueued before.
func (c *Client) sendTasks(ctx context.Context, queue string, items []json.RawMessage, o callOptions) ([]enqueueResponse, error) {
	o.arguments = api.Args{"queue": queue, "tasks": document{items}}
	var result struct{ Tasks []enqueueResponse }
	switch err := c.call(ctx, "queue.enqueue_many", o, &result); {
	case refusal(err).Code == "body_too_large" && len(items) > 1:
		first, err := c.sendTasks(ctx, queue, items[:len(items)/2], o.withKeySuffix("-a"))
		if err != nil {
			return first, err
		}
		second, err := c.sendTasks(ctx, queue, items[len(items)/2:], o.withKeySuffix("-b"))
		return append(first, second...), err
	case err != nil:
		return nil, err
	case len(result.Tasks) != len(items):
		return nil, fmt.Errorf("coordd: the node reported %d of the %d tasks that were sent", len(result.Tasks), len(items))
	}
	return result.Tasks, nil
}
