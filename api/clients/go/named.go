package coordd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"coordd/api"
)

// Named is the payload of a named task, which is the same in all languages.
type Named[A any] struct {
	Task string `json:"task"`
	Args A      `json:"args"`
}

// A NamedTask declares a task whose arguments are an A and whose result is an R. Producers and workers share it.
type NamedTask[A, R any] struct {
	Name    string
	Queue   string   // The default is "default".
	Options []Option // They apply to each task, before the options of the call.
}

func (n NamedTask[A, R]) queue() string { return either(n.Queue, "default") }

func (n NamedTask[A, R]) with(options []Option) []Option {
	if n.Name == "" {
		return []Option{func(o *callOptions) { o.err = errUnnamed }}
	}
	return append(append(slices.Clip(n.Options), options...), func(o *callOptions) { o.named = true })
}

var errUnnamed = invalid("a NamedTask needs a Name")

// Enqueue adds one task and returns its ID.
func (n NamedTask[A, R]) Enqueue(ctx context.Context, c *Client, args A, options ...Option) (id string, err error) {
	outcome, err := n.Submit(ctx, c, args, options...)
	return outcome.ID, err
}

// Submit is like Enqueue, but it also reports whether the task was deduplicated.
func (n NamedTask[A, R]) Submit(ctx context.Context, c *Client, args A, options ...Option) (Enqueued, error) {
	return c.enqueue(ctx, n.queue(), Named[any]{n.Name, &args}, n.with(options))
}

// EnqueueMany adds one task for each element of args, like the function EnqueueMany.
func (n NamedTask[A, R]) EnqueueMany(ctx context.Context, c *Client, args []A, options ...Option) (ids []string, err error) {
	payloads := make([]Named[any], len(args))
	for i := range args {
		payloads[i] = Named[any]{n.Name, &args[i]}
	}
	return EnqueueMany(ctx, c, n.queue(), payloads, n.with(options)...)
}

// Result waits until the task has finished or ctx ends, and returns its result or a *TaskError.
func (n NamedTask[A, R]) Result(ctx context.Context, c *Client, id string) (R, error) {
	return Result[R](ctx, c, n.queue(), id)
}

// Status reads the task, which includes its State and Progress.
func (n NamedTask[A, R]) Status(ctx context.Context, c *Client, id string) (api.Task, error) {
	return Call(ctx, c, api.QueueGetTaskArgs{Queue: n.queue(), ID: id})
}

// Cancel cancels the task, or asks its worker to stop. It returns false if the task has already finished.
// WithArgument sets "reason" or "grace".
func (n NamedTask[A, R]) Cancel(ctx context.Context, c *Client, id string, options ...Option) (bool, error) {
	_, err := Call(ctx, c, api.QueueCancelArgs{Queue: n.queue(), ID: id}, options...)
	if refusal(err).Code == "task_over" {
		return false, nil
	}
	return err == nil, err
}

// Every makes a schedule run at a fixed interval.
func Every(interval time.Duration) Option { return WithArgument("every", interval) }

// Cron makes a schedule run by a cron pattern, in a time zone such as "UTC" or "Europe/Berlin".
func Cron(pattern, timeZone string) Option {
	return func(o *callOptions) { o.arguments["cron"], o.arguments["time_zone"] = pattern, timeZone }
}

// Schedule creates or replaces a schedule that enqueues this task. The options must include Every or Cron.
// Repeating the call does not move the next run, so every instance of a program can call it when it starts.
func (n NamedTask[A, R]) Schedule(ctx context.Context, c *Client, schedule string, args A, options ...Option) error {
	return c.call(ctx, "schedule.put", n.Scheduled(schedule, args, options...).options(), nil)
}

// A Schedule is an argument of ScheduleMany. NamedTask.Scheduled creates one.
type Schedule struct {
	name      string
	arguments api.Args
	given     []Option
}

func (s Schedule) options() callOptions { return optionsOf(s.arguments, s.given) }

// Scheduled takes the arguments of Schedule, and returns them for ScheduleMany.
func (n NamedTask[A, R]) Scheduled(schedule string, args A, options ...Option) Schedule {
	arguments := api.Args{"schedule": schedule, "queue": n.queue(), "payload": document{Named[any]{n.Name, &args}}}
	return Schedule{schedule, arguments, n.with(options)}
}

// ScheduleMany creates or replaces schedules in few requests. If one fails, it returns that error after it has stored the others.
func (c *Client) ScheduleMany(ctx context.Context, schedules ...Schedule) error {
	declared := map[string]bool{}
	for _, s := range schedules {
		if declared[s.name] {
			return invalid("the schedule %q is declared twice", s.name)
		}
		declared[s.name] = true
	}
	return concurrently(len(schedules), func(i int) error { // Concurrent calls share batches.
		if err := c.call(ctx, "schedule.put", schedules[i].options(), nil); err != nil {
			return fmt.Errorf("schedule %q: %w", schedules[i].name, err)
		}
		return nil
	})
}

// A Handler is a named task with the function that runs it. NamedTask.Handler creates one.
type Handler struct {
	name, queue string
	handle      func(context.Context, *RawTask, json.RawMessage) (any, error)
}

// Queue returns the queue from which the handler takes its tasks.
func (h Handler) Queue() string { return h.queue }

// Handler returns the argument for Serve that runs this task. The function finds the arguments in the task's Payload.
func (n NamedTask[A, R]) Handler(handle func(context.Context, *Task[A]) (R, error)) Handler {
	return Handler{n.Name, n.queue(), func(ctx context.Context, task *RawTask, encoded json.RawMessage) (any, error) {
		var args A
		if err := decodeArguments(encoded, &args); err != nil {
			return nil, fmt.Errorf("the arguments of %q cannot be decoded: %w", n.Name, err)
		}
		result, err := handle(ctx, withPayload(task, args))
		return &result, err // Types such as big.Int encode themselves only through a pointer.
	}}
}

// Serve runs one worker for all the handlers and their queues, which take turns and share Concurrency. It stops like Work.
// A task with an unknown name, or with invalid or missing arguments, is retried, because another worker may understand it.
func (c *Client) Serve(ctx context.Context, options WorkOptions, handlers ...Handler) error {
	if len(handlers) == 0 {
		return invalid("Serve needs at least one handler")
	}
	var queues []string
	byName := map[string]Handler{}
	for _, h := range handlers {
		if h.name == "" {
			return errUnnamed
		}
		if _, taken := byName[h.name]; taken {
			return invalid("the task %q has two handlers", h.name)
		}
		if byName[h.name] = h; !slices.Contains(queues, h.queue) {
			queues = append(queues, h.queue)
		}
	}
	return c.work(ctx, queues, options, func(ctx context.Context, task *RawTask) (any, error) {
		var payload Named[json.RawMessage]
		if json.Unmarshal(task.Payload, &payload) != nil || payload.Task == "" {
			return nil, errors.New(`the payload is not a named task of the form {"task": NAME, "args": ARGUMENTS}`)
		}
		h, known := byName[payload.Task]
		if !known {
			return nil, fmt.Errorf("unknown task %q", payload.Task)
		}
		return h.handle(ctx, task, payload.Args)
	})
}
