package coordd_test

import (
	"context"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"coordd"
	"coordd/api"
	"coordd/coorddtest"
)

func echo[T any](_ context.Context, task *coordd.Task[T]) (T, error) { return task.Payload, nil }

func roundTrip[T any](t *testing.T, node *coorddtest.Node, value T) T {
	task := coordd.NamedTask[T, T]{Name: "echo"}
	id, err := task.Enqueue(background, node.Client, value)
	expect(t, err)
	node.Drain(task.Handler(echo[T]))
	result, err := task.Result(background, node.Client, id)
	expect(t, err)
	return result
}

func TestLargeIntegersAreNotRounded(t *testing.T) {
	node := coorddtest.Start(t)
	huge := new(big.Int).Lsh(big.NewInt(3), 100)
	if got := roundTrip(t, node, *huge); got.Cmp(huge) != 0 {
		t.Error(got.String())
	}
	if got := fmt.Sprint(roundTrip[any](t, node, int64(9007199254740993))); got != "9007199254740993" {
		t.Error(got)
	}
}

func TestAScheduleHasTheAttemptLimitOfItsTask(t *testing.T) {
	c := coorddtest.Start(t).Client
	task := coordd.NamedTask[int, int]{Name: "limited", Options: []coordd.Option{coordd.WithArgument("max_attempts", 2)}}
	expect(t, task.Schedule(background, c, "hourly", 0, coordd.Every(time.Hour)))
	var schedule map[string]any
	expect(t, c.Call(background, "schedule.get", api.Args{"schedule": "hourly"}, &schedule))
	if fmt.Sprint(schedule["max_attempts"]) != "2" {
		t.Error(schedule)
	}
}

func TestDrainFollowsTasksAcrossQueuesAndSkipsDelayedOnes(t *testing.T) {
	t.Setenv("COORDD_TOKEN_FILE", "/missing")
	t.Setenv("COORDD_TOKEN", "ignored")
	t.Setenv("COORDD_MAX_LEVEL", "invalid")
	node := coorddtest.Start(t)
	tasks := []coordd.NamedTask[int, string]{{Name: "ping", Queue: "a"}, {Name: "pong", Queue: "b"}}
	var runs atomic.Int32
	bounce := func(ctx context.Context, task *coordd.Task[int]) (string, error) {
		option := coordd.WithArgument("after", []string{task.ID})
		if runs.Add(1) == 20 {
			option = coordd.WithDelay(time.Hour)
		}
		return tasks[1-task.Payload].Enqueue(ctx, node.Client, 1-task.Payload, option)
	}
	_, err := tasks[0].Enqueue(background, node.Client, 0)
	expect(t, err)
	if node.Drain(tasks[0].Handler(bounce), tasks[1].Handler(bounce)); runs.Load() != 20 {
		t.Fatal(runs.Load())
	}
}

func TestAFullWorkerLeavesTheTasksOfItsOtherQueues(t *testing.T) {
	c := coorddtest.Start(t).Client
	var handlers []coordd.Handler
	var enqueues []api.Step
	var started atomic.Int32
	queues := []string{"a", "b", "c", "idle"}
	for _, name := range queues {
		task := coordd.NamedTask[int, int]{Name: name, Queue: name}
		handlers = append(handlers, task.Handler(func(_ context.Context, task *coordd.Task[int]) (int, error) {
			started.Add(1)
			<-task.Yield()
			return 0, nil
		}))
		delay := api.Duration(200 * time.Millisecond) // The tasks become ready together, when the worker is idle.
		enqueues = append(enqueues, api.QueueEnqueueArgs{Queue: name, Delay: delay, Payload: coordd.Named[int]{Task: name}})
	}
	var attempts int64
	await := func(waiting, ready, claimed int64) {
		eventually(t, fmt.Sprint("the counts are ", waiting, ready, claimed), func() bool {
			var w, r, cl int64
			attempts = 0
			for _, name := range queues {
				queue, _ := coordd.Call(background, c, api.QueueGetArgs{Queue: name})
				w, r, cl = w+queue.WaitingClaims, r+queue.Ready, cl+queue.Claimed
				if queue.Totals != nil {
					attempts += queue.Totals.Claimed
				}
			}
			return w == waiting && r == ready && cl == claimed
		})
	}
	ctx, stop := context.WithCancel(background)
	defer stop()
	result := make(chan error, 1)
	go func() { result <- c.Serve(ctx, coordd.WorkOptions{}, handlers...) }()
	_, err := c.Txn(background, api.TxnArgs{Then: enqueues[:3]})
	expect(t, err)
	await(0, 2, 1)
	eventually(t, "a handler has started", func() bool { return started.Load() > 0 })
	stop()
	if expect(t, <-result); started.Load() != 1 || attempts != 1 {
		t.Fatalf("%d handlers ran for %d attempts", started.Load(), attempts)
	}
}

func TestAWorkerForSeveralQueuesOutlastsARateLimitAndADeletion(t *testing.T) {
	c := coorddtest.Start(t).Client
	task, idle := coordd.NamedTask[int, int]{Name: "a", Queue: "a"}, coordd.NamedTask[int, int]{Name: "idle"}
	ctx, stop := context.WithCancel(background)
	defer stop()
	result := make(chan error, 1)
	go func() { result <- c.Serve(ctx, coordd.WorkOptions{}, task.Handler(echo[int]), idle.Handler(echo[int])) }()
	for round := 0; round < 2; round++ {
		expect(t, c.Call(ctx, "queue.put", api.Args{"queue": "a", "rate": 20, "rate_burst": 1}, nil))
		ids, err := task.EnqueueMany(ctx, c, []int{1, 2, 3})
		expect(t, err)
		_, err = task.Result(ctx, c, ids[2])
		expect(t, err)
		expect(t, c.Call(ctx, "queue.delete", api.Args{"queue": "a", "force": true}, nil))
	}
	stop()
	expect(t, <-result)
}

func TestEnqueueManySplitsBySizeAndCanBeRepeated(t *testing.T) {
	c := coorddtest.Start(t).Client
	large := strings.Repeat("x", 800_000)
	payloads, key := []any{large, large, large, 1}, coordd.WithIdempotencyKey("k")
	first, err := coordd.EnqueueMany(background, c, "q", payloads, key, coordd.WithDelay(time.Hour))
	expect(t, err)
	again, err := coordd.EnqueueMany(background, c, "q", payloads, key, coordd.WithDelay(time.Hour))
	if expect(t, err); len(first) != 4 || !slices.Equal(first, again) {
		t.Fatal(first, again)
	}
	ids, err := coordd.EnqueueMany(background, c, "q", []any{large, large, func() {}})
	if expect(t, err, coordd.ErrInvalid); len(ids) != 1 {
		t.Fatal(ids)
	}
}

func TestManyCallersGetTheErrorOfATask(t *testing.T) {
	node := coorddtest.Start(t)
	id, err := node.Client.Enqueue(background, "default", coordd.Named[string]{Task: "n", Args: "not a number"},
		coordd.WithArgument("max_attempts", 1))
	expect(t, err)
	task := coordd.NamedTask[int, int]{Name: "n"}
	var callers sync.WaitGroup
	for i := 0; i < 100; i++ {
		callers.Add(1)
		go func() {
			defer callers.Done()
			var failure *coordd.TaskError
			if _, err := task.Result(background, node.Client, id); !errors.As(err, &failure) || failure.State != "dead" {
				t.Error(err)
			}
		}()
	}
	node.AllowTaskErrors = true
	node.Drain(task.Handler(echo[int]))
	callers.Wait()
}

func TestMistakesInDeclarationsAreRejected(t *testing.T) {
	skip := coordd.Middleware{Enqueue: func(context.Context, *coordd.NewTask, func(context.Context) error) error { return nil }}
	node := coorddtest.Start(t)
	c, handler := node.Client, coordd.NamedTask[int, int]{Name: "n"}.Handler(echo[int])
	_, unnamed := coordd.NamedTask[int, int]{}.EnqueueMany(background, c, []int{1})
	_, headers := c.Enqueue(background, "q", 1, coordd.WithArgument("headers", 1))
	_, skipped := coordd.EnqueueMany(background, node.Connect(coordd.Config{Middleware: []coordd.Middleware{skip}}), "q", []int{1})
	for _, err := range []error{unnamed, headers, skipped, c.Serve(background, coordd.WorkOptions{}),
		c.Serve(background, coordd.WorkOptions{}, handler, handler), c.Serve(background, coordd.WorkOptions{OnHung: "x"}, handler)} {
		expect(t, err, coordd.ErrInvalid)
	}
}

func TestEnqueueManySplitsByDependencies(t *testing.T) {
	c := coorddtest.Start(t).Client
	parents, err := coordd.EnqueueMany(background, c, "q", make([]int, 11))
	expect(t, err)
	ids, err := coordd.EnqueueMany(background, c, "q", make([]int, 1000), coordd.WithArgument("after", parents))
	if expect(t, err); len(ids) != 1000 {
		t.Fatal(len(ids))
	}
}
