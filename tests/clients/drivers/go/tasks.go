package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"slices"
	"sync"
	"time"

	"coordd"
)

// A sample is the argument and the result of the suite's named tasks.
type sample struct {
	Text  string    `json:"text"`
	Count int64     `json:"count"`
	At    time.Time `json:"at"`
	ID    string    `json:"id"`
}

// A quotedSample is a sample in the driver's protocol.
type quotedSample struct {
	Text  string    `json:"text"`
	Count int64     `json:"count,string"`
	At    time.Time `json:"at"`
	ID    string    `json:"id"`
}

type namedTask = coordd.NamedTask[sample, sample]

func decode[T any](data json.RawMessage) (value T) {
	if err := json.Unmarshal(data, &value); err != nil && data != nil {
		log.Fatal(err)
	}
	return value
}

type servingCommand struct{}

func announce(ctx context.Context, task *coordd.RawTask, next func(context.Context) (any, error)) (any, error) {
	if c, serving := ctx.Value(servingCommand{}).(*command); serving {
		headers := fields{}
		for name, value := range task.Headers {
			headers[name] = value
		}
		event := fields{"task": task.ID, "headers": headers}
		if !task.Nominal.IsZero() {
			event["nominal"] = task.Nominal
		}
		c.emit("task", event)
	}
	return next(ctx)
}

type declaredTask struct{ Name, Queue, Type string }

type boxed[T any] struct {
	Value T `json:"value"`
}

func echo[T any](declared declaredTask) coordd.Handler {
	named := coordd.NamedTask[boxed[T], boxed[T]]{Name: declared.Name, Queue: declared.Queue}
	return named.Handler(func(_ context.Context, task *coordd.Task[boxed[T]]) (boxed[T], error) { return task.Payload, nil })
}

var echoes = map[string]func(declaredTask) coordd.Handler{
	"integer": echo[int64], "float": echo[float64], "boolean": echo[bool], "string": echo[string], "time": echo[time.Time],
	"duration": echo[coordd.Duration], "bytes": echo[[]byte], "list": echo[[]int64], "optional": echo[*int64],
}

func handlerOf(declared declaredTask) coordd.Handler {
	if declared.Type != "" {
		return echoes[declared.Type](declared)
	}
	named := namedTask{Name: declared.Name, Queue: declared.Queue}
	return named.Handler(func(_ context.Context, task *coordd.Task[sample]) (sample, error) {
		s := task.Payload
		if s.Text == "fail" {
			return s, coordd.Permanent(errors.New("failed on purpose"))
		}
		return sample{named.Name + ":" + s.Text, s.Count + 1, s.At.Add(time.Second), s.ID}, nil
	})
}

func (c *command) burst(client *coordd.Client) (int, error) {
	ids, failures := make([]string, c.Count), make([]error, c.Count)
	var calls sync.WaitGroup
	for i := range ids {
		calls.Add(1)
		go func(i int) {
			defer calls.Done()
			var payload any = i
			if c.Payload != nil {
				payload = c.Payload
			}
			ids[i], failures[i] = client.Enqueue(c.ctx, c.Queue, payload, c.options()...)
		}(i)
		if c.Group != "" {
			calls.Wait()
		}
	}
	calls.Wait()
	slices.Sort(ids)
	return len(slices.Compact(ids)), errors.Join(failures...)
}

func (c *command) useTasks(client *coordd.Client) (any, error) {
	named := namedTask{Name: c.Name, Queue: c.Queue}
	for name, value := range map[string]string{"key": c.Key, "duplicate": c.Duplicate} {
		if value != "" {
			named.Options = append(named.Options, coordd.WithArgument(name, value))
		}
	}
	if c.After != nil {
		named.Options = append(named.Options, coordd.WithArgument("after", c.After))
	}
	if c.Debounce != 0 {
		named.Options = append(named.Options, coordd.Debounce(c.Debounce.duration()))
	}
	if c.MaxDelay != 0 {
		named.Options = append(named.Options, coordd.MaxDelay(c.MaxDelay.duration()))
	}
	switch c.Do {
	case "burst":
		return c.burst(client)
	case "serve":
		var handlers []coordd.Handler
		for _, each := range c.Tasks {
			handlers = append(handlers, handlerOf(each))
		}
		return nil, client.Serve(context.WithValue(c.ctx, servingCommand{}, c), coordd.WorkOptions{Concurrency: c.Concurrency}, handlers...)
	case "submit":
		var samples []sample
		for _, each := range decode[[]quotedSample](c.Arguments) {
			samples = append(samples, sample(each))
		}
		if len(samples) != 1 {
			return named.EnqueueMany(c.ctx, client, samples, c.options()...)
		}
		id, err := named.Enqueue(c.ctx, client, samples[0], c.options()...)
		return []string{id}, err
	case "job":
		job, err := named.Submit(c.ctx, client, sample(decode[quotedSample](c.Arguments)))
		return fields{"id": job.ID, "deduplicated": job.Deduplicated, "replaced": job.Replaced}, err
	case "changes":
		var ids []string
		for _, each := range decode[[]quotedSample](c.Arguments) {
			id, err := named.Enqueue(c.ctx, client, sample(each), c.options()...)
			if ids = append(ids, id); err != nil {
				return nil, err
			}
		}
		return ids, nil
	case "status":
		task, err := named.Status(c.ctx, client, c.Task)
		return fields{"state": task.State, "progress": task.Progress}, err
	case "cancel_job":
		return named.Cancel(c.ctx, client, c.Task, coordd.WithArgument("reason", c.Reason))
	case "result":
		result, err := named.Result(c.ctx, client, c.Task)
		return quotedSample(result), err
	case "schedule":
		args, every := sample(decode[quotedSample](c.Arguments)), coordd.Every(c.Every.duration())
		if c.Names == nil {
			return nil, named.Schedule(c.ctx, client, c.Schedule, args, every)
		}
		var schedules []coordd.Schedule
		for _, name := range c.Names {
			schedules = append(schedules, named.Scheduled(name, args, every))
		}
		return nil, client.ScheduleMany(c.ctx, schedules...)
	}
	return nil, fmt.Errorf("unknown command %q", c.Do)
}
