package coordd_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"coordd"
	"coordd/api"
	"coordd/coorddtest"
)

type recordingTest struct {
	testing.TB
	failure string
}

func (r *recordingTest) Fatalf(format string, arguments ...any) {
	r.failure = fmt.Sprintf(format, arguments...)
}

func TestDrainReportsUnexpectedErrors(t *testing.T) {
	recorder := &recordingTest{TB: t}
	node := coorddtest.Start(recorder)
	expect(t, node.Client.Call(background, "queue.put", api.Args{"queue": "default", "max_attempts": 2, "backoff": "0s"}, nil))
	task := coordd.NamedTask[string, int]{Name: "n"}
	handler := task.Handler(func(_ context.Context, attempt *coordd.Task[string]) (int, error) {
		switch {
		case attempt.Payload == "panic":
			panic(strings.Repeat("ä", 20_000))
		case attempt.Payload == "permanent":
			return 0, coordd.Permanent(nil)
		case attempt.Payload == "flaky" && attempt.Attempt > 1:
			return 0, nil
		}
		return 0, errors.New("on purpose")
	})
	for payload, want := range map[string]string{"panic": "failures_test.go", "error": "on purpose", "permanent": "", "flaky": ""} {
		id, err := task.Enqueue(background, node.Client, payload)
		expect(t, err)
		recorder.failure = ""
		node.Drain(handler)
		_, err = task.Result(background, node.Client, id)
		if (recorder.failure == "") != (want == "") || !strings.Contains(recorder.failure, want) || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: the test got %q, and the task %v", payload, recorder.failure, err)
		}
	}
}

func TestAProxyMayDisconnectDuringAnOversizedRequest(t *testing.T) {
	c := connect(t, fakeNode(t, func(w http.ResponseWriter, _ *http.Request) {
		conn, _, _ := w.(http.Hijacker).Hijack()
		io.WriteString(conn, "HTTP/1.1 413 Too Large\r\nConnection: close\r\n\r\n")
		conn.Close()
	}))
	for i, value := 0, make([]byte, 4<<20); i < 20; i++ {
		_, err := c.Put(background, "k", value)
		expect(t, err, coordd.ErrRefused)
	}
}

func TestAMemberLeavesAlthoughItsHealthFunctionBlocks(t *testing.T) {
	var calls atomic.Int32
	unblock := make(chan struct{})
	defer close(unblock)
	options := coordd.MemberOptions{Health: func() string {
		if calls.Add(1) > 1 {
			<-unblock
		}
		return "pass"
	}}
	expect(t, connect(t, coordd.Config{}).Member(background, t.Name(), "m", options, func(context.Context, *coordd.Member) error {
		eventually(t, "the function blocks", func() bool { return calls.Load() > 1 })
		return nil
	}))
}

func TestOnceReopensItsWorkAfterAPanic(t *testing.T) {
	c, options := connect(t, coordd.Config{}), coordd.OnceOptions{Wait: coordd.NoWait}
	func() {
		defer func() { _ = recover() }()
		c.Once(background, t.Name(), options, func(context.Context, *coordd.Grant) error { panic("on purpose") })
	}()
	for _, want := range []bool{true, false} {
		ran, err := c.Once(background, t.Name(), options, func(context.Context, *coordd.Grant) error { return nil })
		if expect(t, err); ran != want {
			t.Fatal(ran)
		}
	}
}
