package coordd

import "context"

// Middleware runs around the enqueuing and the handling of each task. Either function may be nil.
type Middleware struct {
	// Enqueue may change the task's Payload and Headers. It must call next once, or return an error.
	// In a batch, next returns when the whole batch has been sent.
	Enqueue func(ctx context.Context, task *NewTask, next func(context.Context) error) error
	// Handle returns the result of the task. The context that it passes to next must be derived from ctx.
	Handle func(ctx context.Context, task *RawTask, next func(context.Context) (any, error)) (any, error)
}

// A NewTask is a task that is being enqueued.
type NewTask struct {
	Queue   string
	Payload any               // For a named task, this is a Named[any].
	Headers map[string]string // It is never nil.
	ID      string            // It is set when the task has been enqueued.
	Group   string            // The task group, if any.
}

func (c *Client) aroundHandler(handle rawHandler) rawHandler {
	for i := len(c.config.Middleware) - 1; i >= 0; i-- {
		if around, next := c.config.Middleware[i].Handle, handle; around != nil {
			handle = func(ctx context.Context, task *RawTask) (any, error) {
				return around(ctx, task, func(ctx context.Context) (any, error) { return next(ctx, task) })
			}
		}
	}
	return handle
}

// aroundEnqueue calls send inside the middleware of all tasks. Each task's middleware starts from the caller's context.
func (c *Client) aroundEnqueue(ctx context.Context, tasks []*NewTask, send func(context.Context) error) error {
	run := send
	if len(tasks) > 1 {
		run = func(context.Context) error { return c.aroundEnqueue(ctx, tasks[1:], send) }
	}
	for i := len(c.config.Middleware) - 1; i >= 0; i-- {
		if around, next := c.config.Middleware[i].Enqueue, run; around != nil {
			run = func(ctx context.Context) error { return around(ctx, tasks[0], next) }
		}
	}
	if err := run(ctx); err != nil || tasks[0].ID != "" {
		return err
	}
	return invalid("a middleware returned nil although the task was not enqueued")
}
