package coordd_test

// These tests cover what the conformance suite cannot see. They need a node, which COORDD_ENDPOINTS names.

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"reflect"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"coordd"
	"coordd/api"
)

var background = context.Background()

func expect(t *testing.T, err error, targets ...error) {
	t.Helper()
	if len(targets) == 0 && err != nil {
		t.Fatal(err)
	}
	for _, target := range targets {
		if !errors.Is(err, target) {
			t.Fatalf("expected %q, got: %v", target, err)
		}
	}
}

func eventually(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !condition(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out until %s:\n%s", what, stacks())
		}
	}
}

func stacks() string {
	buffer := make([]byte, 1<<20)
	return string(buffer[:runtime.Stack(buffer, true)])
}

// connect returns a client, and checks at the end of the test that closing it leaves no goroutine behind.
func connect(t *testing.T, config coordd.Config) *coordd.Client {
	if config.URLs == nil && os.Getenv("COORDD_ENDPOINTS") == "" {
		t.Skip("COORDD_ENDPOINTS is not set")
	}
	c, err := coordd.New(config)
	expect(t, err)
	t.Cleanup(func() {
		c.Close()
		eventually(t, "all goroutines have ended", func() bool {
			all := stacks()
			return !strings.Contains(all, "\ncoordd.") && !strings.Contains(all, "persistConn")
		})
	})
	return c
}

// fakeNode returns a configuration for a server that runs until the end of the test.
func fakeNode(t *testing.T, handler http.HandlerFunc) coordd.Config {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	expect(t, err)
	server := &http.Server{Handler: handler}
	go server.Serve(listener)
	t.Cleanup(func() { server.Close() })
	return coordd.Config{URLs: []string{listener.Addr().String()}}
}

func TestAWriteThatIsLostOnAKeptConnectionIsUnknown(t *testing.T) {
	var writes atomic.Int32
	config := fakeNode(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Coord-Node", "n1")
		if r.Method != "GET" {
			if writes.Add(1) == 1 {
				panic(http.ErrAbortHandler)
			}
			w.Header().Set("Retry-After", "3600")
			w.WriteHeader(503)
		}
		io.WriteString(w, "{}")
	})
	c := connect(t, config)
	_, _, err := c.Get(background, "k")
	expect(t, err)
	_, err = c.Delete(background, "k") // net/http would repeat this request, because it has no body.
	expect(t, err, coordd.ErrUnknown)
	_, err = c.Delete(background, "k")
	expect(t, err, coordd.ErrUnavailable)
}

func TestARedirectIsNotFollowed(t *testing.T) {
	config := fakeNode(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/elsewhere" {
			t.Error("the redirect was followed")
		}
		w.Header().Set("Retry-After", "3600")
		http.Redirect(w, r, "/elsewhere", 307)
	})
	_, _, err := connect(t, config).Get(background, "k")
	expect(t, err, coordd.ErrUnavailable)
}

func TestACancelledWriteIsUnknownOnlyIfItWasSent(t *testing.T) {
	ctx, cancel := context.WithCancel(background)
	config := fakeNode(t, func(w http.ResponseWriter, r *http.Request) {
		cancel()
		<-r.Context().Done()
	})
	c := connect(t, config)
	_, err := c.Delete(ctx, "k")
	expect(t, err, coordd.ErrUnknown, context.Canceled)
	if _, err = c.Delete(ctx, "k"); err != context.Canceled {
		t.Fatal(err)
	}
}

func TestCloseEndsEverything(t *testing.T) {
	c, name := connect(t, coordd.Config{}), t.Name()
	started, results := make(chan bool, 4), make(chan error)
	hold := func(ctx context.Context) error {
		started <- true
		<-ctx.Done()
		return ctx.Err()
	}
	_, err := c.Enqueue(background, name, nil)
	expect(t, err)
	held, err := c.Lock(background, name, coordd.LockOptions{TTL: time.Hour})
	expect(t, err)
	grant := func(ctx context.Context, _ *coordd.Grant) error { return hold(ctx) }
	handle := func(ctx context.Context, _ *coordd.Task[any]) (any, error) { return nil, hold(ctx) }
	serve := func(ctx context.Context, _ *coordd.Member) error { return hold(ctx) }
	apply := func(coordd.Batch) error { started <- true; return nil }
	go func() { results <- c.WithLock(background, name, coordd.LockOptions{}, grant) }()
	go func() { results <- c.Lead(background, name, coordd.LeadOptions{}, grant) }()
	go func() { results <- coordd.Work(background, c, name, coordd.WorkOptions{Concurrency: 2}, handle) }()
	go func() { results <- c.Member(background, name, "m", coordd.MemberOptions{}, serve) }()
	go func() { results <- c.Watch(background, coordd.WatchOptions{Path: "/kv/" + name, Initial: true}, apply) }()
	for i := 0; i < cap(started); i++ {
		<-started
	}
	c.Close()
	for i := 0; i < 5; i++ {
		if err := <-results; !errors.Is(err, coordd.ErrClosed) {
			expect(t, err, coordd.ErrLost)
		}
	}
	expect(t, context.Cause(held.Context()), coordd.ErrLost)
	expect(t, held.Release(), coordd.ErrLost)
	_, _, err = c.Get(background, name)
	expect(t, err, coordd.ErrClosed)
	next, err := connect(t, coordd.Config{}).Lock(background, name, coordd.LockOptions{Wait: time.Minute})
	expect(t, err)
	expect(t, next.Release())
}

func TestAScopeReleasesAfterAPanicAndKeepsBothErrors(t *testing.T) {
	c := connect(t, coordd.Config{})
	func() {
		defer func() { _ = recover() }()
		_ = c.WithLock(background, t.Name(), coordd.LockOptions{}, func(context.Context, *coordd.Grant) error { panic("bug") })
	}()
	try := coordd.LockOptions{Wait: coordd.NoWait}
	err := c.WithLock(background, t.Name(), try, func(ctx context.Context, _ *coordd.Grant) error {
		_, err := coordd.Call(ctx, c, api.LockBreakArgs{Name: t.Name()})
		expect(t, err)
		return io.EOF
	})
	expect(t, err, io.EOF, coordd.ErrLost)
}

func TestABadTaskFailsOnlyItself(t *testing.T) {
	c := connect(t, coordd.Config{})
	expected := map[any]string{0: "panicked", 1: "Goexit", 2: "cannot be stored", "text": "cannot be decoded", 3: "EOF"}
	ids := map[any]string{}
	for payload := range expected {
		id, err := c.Enqueue(background, t.Name(), payload, coordd.WithArgument("max_attempts", 1))
		expect(t, err)
		ids[payload] = id
	}
	ctx, stop := context.WithCancel(background)
	result := make(chan error)
	var options coordd.WorkOptions
	go func() {
		result <- coordd.Work(ctx, c, t.Name(), options, func(ctx context.Context, task *coordd.Task[int]) (any, error) {
			switch task.Payload {
			case 0:
				panic("bug")
			case 1:
				runtime.Goexit()
			case 2:
				return stop, nil
			}
			return nil, errors.Join(task.Progress(ctx, "half"), io.EOF)
		})
	}()
	for payload, words := range expected {
		eventually(t, "a task fails with "+words, func() bool {
			task, err := coordd.Call(background, c, api.QueueGetTaskArgs{Queue: t.Name(), ID: ids[payload]})
			return err == nil && task.State == "dead" && strings.Contains(task.Error, words) &&
				(payload == 3) == (string(task.Progress) == `"half"`)
		})
	}
	stop()
	expect(t, <-result)
}

func TestAHandlerThatIgnoresItsContextDoesNotBlockTheStop(t *testing.T) {
	c := connect(t, coordd.Config{})
	id, err := c.Enqueue(background, t.Name(), nil)
	expect(t, err)
	ctx, stop := context.WithCancel(background)
	defer stop()
	stuck := make(chan bool)
	defer close(stuck)
	options := coordd.WorkOptions{Grace: coordd.NoWait}
	expect(t, coordd.Work(ctx, c, t.Name(), options, func(context.Context, *coordd.Task[any]) (any, error) {
		stop()
		return <-stuck, nil
	}))
	if task, err := coordd.Call(background, c, api.QueueGetTaskArgs{Queue: t.Name(), ID: id}); task.State != "claimed" {
		t.Fatal(task, err)
	}
}

func TestAnUntypedIntegerIsNotRounded(t *testing.T) {
	type payload struct {
		Tree    any
		Structs map[string]struct{ Value any }
		Number  json.Number
	}
	large := json.Number("-9007199254740993")
	sent := payload{
		Tree:    []any{large, float64(1<<53 - 1), 1e30, map[string]any{"large": large, "small": 0.5}},
		Structs: map[string]struct{ Value any }{"large": {large}, "small": {1.0}}, Number: "1",
	}
	c := connect(t, coordd.Config{})
	id, err := c.Enqueue(background, t.Name(), sent)
	expect(t, err)
	var read struct{ Payload *payload }
	expect(t, c.Call(background, "queue.get_task", api.Args{"queue": t.Name(), "id": id}, &read))
	ctx, stop := context.WithCancel(background)
	defer stop()
	var received payload
	expect(t, coordd.Work(ctx, c, t.Name(), coordd.WorkOptions{}, func(_ context.Context, task *coordd.Task[payload]) (any, error) {
		received = task.Payload
		stop()
		return nil, nil
	}))
	if !reflect.DeepEqual(received, sent) || !reflect.DeepEqual(*read.Payload, sent) {
		t.Fatalf("%#v\n%#v", received, *read.Payload)
	}
}

func TestANilValueInATransactionIsEmpty(t *testing.T) {
	c, keep := connect(t, coordd.Config{}), true
	_, err := c.Txn(background, api.TxnArgs{Then: []api.Step{api.KvPutArgs{Key: t.Name()}, &api.KvPutArgs{Key: t.Name() + "/2"}}})
	expect(t, err)
	_, err = c.Txn(background, api.TxnArgs{Then: []api.Step{api.KvPutArgs{Key: t.Name(), IgnoreValue: &keep}}})
	expect(t, err)
}

func TestArgumentsAndResults(t *testing.T) {
	c, prefix := connect(t, coordd.Config{}), t.Name()+"/\xff/"
	value := []byte("\x00\xfe<")
	for start := 0; start < 1050; start += 50 {
		var txn api.TxnArgs
		for i := start; i < start+50; i++ {
			txn.Then = append(txn.Then, api.KvPutArgs{Key: fmt.Sprintf("%s%04d", prefix, i), Value: value})
		}
		_, err := c.Txn(background, txn)
		expect(t, err)
	}
	entries, err := c.Entries(background, prefix)
	if len(entries) != 1050 || entries[1049].Key != prefix+"1049" || !bytes.Equal(entries[0].Value, value) {
		t.Fatal(len(entries), err)
	}
	revision, err := c.Put(background, prefix, nil, coordd.IfAbsent())
	expect(t, err)
	var refused *coordd.RefusedError
	_, err = c.Put(background, prefix, value, coordd.IfAbsent())
	if !errors.As(err, &refused) || refused.Code != "precondition_failed" {
		t.Fatal(err)
	}
	_, err = coordd.Call(background, c, &api.KvGetArgs{Key: prefix, Since: &revision, Wait: api.Duration(time.Millisecond)})
	expect(t, err, coordd.ErrNotModified)
	_, err = coordd.Call(background, c, api.CounterAddArgs{Name: t.Name(), By: api.Int(-1), Min: api.Int(0)})
	expect(t, err, coordd.ErrRefused)
	_, err = c.Enqueue(background, t.Name(), value, coordd.WithArgument("not_before", time.Now().Add(time.Hour)))
	expect(t, err)
	expect(t, c.Member(background, t.Name(), "m", coordd.MemberOptions{Address: "10.0.0.1:80", Tags: []string{"a"}},
		func(ctx context.Context, _ *coordd.Member) error {
			text, err := coordd.Call(ctx, c, api.GroupNginxArgs{Group: t.Name()})
			if !strings.Contains(text, "10.0.0.1:80") {
				t.Error(text)
			}
			return err
		}))
}

func TestInvalidArgumentsSendNothing(t *testing.T) {
	config := fakeNode(t, func(http.ResponseWriter, *http.Request) { t.Error("a request was sent") })
	c := connect(t, config)
	errorOf := func(_ any, err error) error { return err }
	for _, err := range []error{
		errorOf(c.Lock(background, "", coordd.LockOptions{})),
		errorOf(c.Lock(background, "a", coordd.LockOptions{TTL: -time.Second})),
		errorOf(c.Lock(background, "a", coordd.LockOptions{Takeover: true})),
		errorOf(c.Enqueue(background, "q", make(chan int))),
		errorOf(c.Put(background, "k", nil, coordd.WithIdempotencyKey("a\r\nb"))),
		errorOf(c.Put(background, "k", nil, coordd.WithFenceHeader(""))),
		errorOf(c.Put(background, "k", nil, coordd.WithFence(nil))),
		errorOf(c.Entries(background, "k", coordd.WithIdempotencyKey("a"))),
		c.Call(background, "no.such", nil, nil),
		c.Call(background, "kv.get", api.Args{"key": "k", "wait": 5}, nil),
		errorOf(coordd.New(coordd.Config{URLs: []string{"http://user:secret@127.0.0.1:1"}})),
		errorOf(coordd.New(coordd.Config{URLs: []string{"unix:"}})),
		errorOf(coordd.New(coordd.Config{URLs: []string{"https://127.0.0.1:1"}, CA: os.DevNull})),
		errorOf(coordd.New(coordd.Config{URLs: config.URLs, TokenFile: os.DevNull})),
	} {
		expect(t, err, coordd.ErrInvalid)
	}
}

func TestCandidateThatCannotOutrankAnyLeaderGetsAWarning(t *testing.T) {
	var log bytes.Buffer
	c := connect(t, coordd.Config{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	for i, options := range []coordd.LeadOptions{{AskToYield: true}, {Preempt: true}, {AskToYield: true, Priority: 1}, {}} {
		log.Reset()
		term, err := c.Campaign(background, "outrank", options)
		expect(t, err)
		expect(t, term.Release())
		if strings.Contains(log.String(), "no effect at priority 0") != (i < 2) {
			t.Errorf("with %+v, the log is %q", options, log.String())
		}
	}
}
