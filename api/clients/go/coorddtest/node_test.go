package coorddtest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"coordd"
	"coordd/api"
)

const ttl, day = 10 * time.Minute, 24 * time.Hour

var (
	kinds = []Kind{Lock, Election, Task, Member, Once, Session}
	ctx   = context.Background()
)

// A recorder keeps the fixture's failures from failing the test.
type recorder struct {
	testing.TB
	failure string
}

func (r *recorder) Errorf(format string, arguments ...any) {
	r.failure = fmt.Sprintf(format, arguments...)
}

func (r *recorder) Fatalf(format string, arguments ...any) {
	r.Errorf(format, arguments...)
	runtime.Goexit()
}

func (r *recorder) expect(text string, call func()) {
	r.Helper()
	done := make(chan struct{})
	go func() { defer close(done); call() }()
	if <-done; !strings.Contains(r.failure, text) {
		r.TB.Errorf("expected a failure with %q, got %q", text, r.failure)
	}
	r.failure = ""
}

func require(t *testing.T, condition bool, details ...any) {
	t.Helper()
	if !condition {
		t.Error(details...)
	}
}

func until(t *testing.T, condition func() bool) {
	t.Helper()
	for start := time.Now(); !condition(); time.Sleep(10 * time.Millisecond) {
		if time.Since(start) > time.Minute {
			t.Fatal("timed out")
		}
	}
}

// hold calls work while a client that the fixture has not created has a grant of this kind.
func hold(t *testing.T, n *Node, kind Kind, work func(g *coordd.Grant, name string)) {
	c, err := coordd.New(coordd.Config{URLs: []string{n.URL}})
	n.check(err)
	defer c.Close()
	ran := false
	run := func(_ context.Context, g *coordd.Grant) error {
		if !ran {
			ran = true
			work(g, map[bool]string{true: "a", false: g.Name}[kind == Session])
		}
		return nil
	}
	switch kind {
	case Lock:
		err = c.WithLock(ctx, "a", coordd.LockOptions{TTL: ttl}, run)
	case Election:
		err = c.Lead(ctx, "a", coordd.LeadOptions{TTL: ttl}, run)
	case Task:
		task := coordd.NamedTask[int, int]{Name: "n", Queue: "a/b"}
		_, err = task.Enqueue(ctx, c, 1)
		n.Drain(task.Handler(func(ctx context.Context, task *coordd.Task[int]) (int, error) { return 0, run(ctx, task.Grant) }))
	case Member:
		err = c.Member(ctx, "web", "a", coordd.MemberOptions{TTL: ttl, NoRejoin: true},
			func(ctx context.Context, m *coordd.Member) error { return run(ctx, m.Current()) })
	case Once:
		_, err = c.Once(ctx, "a", coordd.OnceOptions{TTL: ttl}, run)
	case Session:
		err = c.WithSession(ctx, coordd.SessionOptions{TTL: ttl, Owner: "a"},
			func(ctx context.Context, s *coordd.Session) error { return run(ctx, s.Grant) })
	}
	require(t, ran && (err == nil || errors.Is(err, coordd.ErrLost)), ran, err)
}

func TestAGrantSurvivesAnAdvanceAndIsThenLost(t *testing.T) {
	for _, kind := range kinds {
		for _, byName := range []bool{false, true} {
			t.Run(fmt.Sprint(kind, byName), func(t *testing.T) {
				n := Start(t)
				hold(t, n, kind, func(g *coordd.Grant, name string) {
					lease := func() error { return n.Client.Call(ctx, "lease.get", api.Args{"id": g.Lease()}, nil) }
					n.Advance(day)
					require(t, g.Check() == nil && lease() == nil, g.Check())
					if byName {
						n.LoseNamed(kind, name)
					} else {
						n.Lose(g)
					}
					require(t, g.Context().Err() != nil && errors.Is(lease(), coordd.ErrRefused), "it is still held")
				})
			})
		}
	}
}

func TestOnlyALongOutageStopsAHolder(t *testing.T) {
	for _, kind := range kinds {
		t.Run(string(kind), func(t *testing.T) {
			n := Start(t)
			hold(t, n, kind, func(g *coordd.Grant, _ string) {
				end := n.Outage()
				n.Advance(time.Second)
				end()
				n.Advance(day)
				require(t, g.Check() == nil, g.Check())
				defer n.Outage()()
				_, _, err := n.Client.Get(ctx, "a", coordd.WithTimeout(200*time.Millisecond))
				require(t, errors.Is(err, coordd.ErrUnavailable), err)
				n.Advance(ttl)
				require(t, g.Context().Err() != nil, "it has no stop signal")
			})
		})
	}
}

func TestMistakesGetClearErrors(t *testing.T) {
	r := &recorder{TB: t}
	n := Start(r)
	for _, kind := range kinds {
		r.expect(fmt.Sprintf(`the %s "a/1" is not held`, kind), func() { n.LoseNamed(kind, "a/1") })
	}
	released, err := n.Client.Lock(ctx, "a", coordd.LockOptions{})
	require(t, err == nil && released.Release() == nil, err)
	r.expect("is not held", func() { n.Lose(released) })
	r.expect("not a kind", func() { n.LoseNamed("lease", "a") })
	r.expect("QUEUE/ID", func() { n.LoseNamed(Task, "a") })
	r.expect("negative", func() { n.Advance(-1) })
	n.Outage() // The end of the test ends it.
	r.expect("already in progress", func() { n.Outage() })
	r.expect("during an outage", func() { n.LoseLock("a") })
}

func TestAnAdvanceEndsGrantsThatAreDueOnlyAtItsNode(t *testing.T) {
	n, other := Start(t), Start(t, "--name", "other")
	limited, err := n.Client.Lock(ctx, "a", coordd.LockOptions{TTL: ttl, MaxHold: 50 * time.Minute})
	n.check(err)
	kept, err := other.Client.Lock(ctx, "a", coordd.LockOptions{TTL: ttl})
	n.check(err)
	start := n.Advance(0)
	require(t, n.Advance(time.Hour).Sub(start) >= time.Hour && limited.Context().Err() != nil, "max_hold has not ended")
	n.Outage()
	n.Advance(day)
	require(t, kept.Check() == nil, kept.Check())
}

func TestFlagsForAClusterSelectAnOrdinaryNode(t *testing.T) {
	r := &recorder{TB: t}
	n := Start(r, "--peer-listen", "127.0.0.1:0")
	r.expect("--peer-listen", func() { n.Advance(day) })
	r.expect("needs a sandbox", func() { n.Outage() })
}

func TestALostGrantIsFreeOnAnOrdinaryNode(t *testing.T) {
	n := Start(t, "--peer-listen", "127.0.0.1:0")
	for kind, operation := range map[Kind]string{Lock: "lock.acquire", Election: "election.campaign"} {
		arguments := map[string]any{"name": "a", "ttl": "1h"}
		if kind == Election {
			arguments["candidate"] = "a"
		}
		for range [2]struct{}{} {
			n.check(n.Client.Call(context.Background(), operation, arguments, nil))
			n.LoseNamed(kind, "a")
		}
	}
}

// control calls the shared sandbox as a different run would. It returns the detail of the error, if there is one.
func control(t *testing.T, action string) string {
	if os.Getenv("COORDD_SANDBOX_URL") == "" {
		t.Skip("this test needs COORDD_SANDBOX_URL")
	}
	request, _ := http.NewRequest("POST", os.Getenv("COORDD_SANDBOX_URL")+"/v1/sandbox/"+action, nil)
	response, err := transport.RoundTrip(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	var problem struct{ Detail string }
	require(t, json.NewDecoder(response.Body).Decode(&problem) == nil, "the response is not JSON")
	return problem.Detail
}

func letTheReservationLapse(t *testing.T) {
	control(t, "reserve?for=0&owner="+regexp.MustCompile(`\S+:[0-9a-f]{12}`).FindString(control(t, "advance?by=0")))
}

func TestTheReservationIsProlongedAndReleased(t *testing.T) {
	t.Run("holder", func(t *testing.T) {
		Start(t)
		letTheReservationLapse(t)
		until(t, func() bool { return control(t, "advance?by=0") != "" })
	})
	require(t, control(t, "advance?by=0") == "", "it is still reserved")
}

func TestADisplacedTestFails(t *testing.T) {
	control(t, "advance?by=0")
	r := &recorder{}
	t.Run("displaced", func(t *testing.T) {
		r.TB = t
		n := Start(r)
		until(t, func() bool { letTheReservationLapse(t); return control(t, "reset") == "" })
		r.expect("another run has taken", func() { n.Advance(day) })
	})
	require(t, strings.Contains(r.failure, "another run has taken"), r.failure)
}

func TestTheWaitIsBounded(t *testing.T) {
	defer func(limit time.Duration) { waitLimit = limit }(waitLimit)
	waitLimit = 100 * time.Millisecond
	r := &recorder{TB: t}
	control(t, "reset?owner=alice")
	r.expect("still in use after 100ms", func() { Start(r) })
	control(t, "reserve?owner=alice&for=0")
	Start(t)
	r.expect("only one at a time", func() { Start(r) })
}

func TestADrainSkipsARateLimitFromTheChosenTime(t *testing.T) {
	start, rate, per := time.Date(2020, 1, 3, 0, 0, 0, 1, time.UTC), int64(1), time.Hour
	n, task := StartAt(t, start), coordd.NamedTask[int, int]{Name: "a", Queue: "a,b"}
	_, err := coordd.Call(ctx, n.Client, api.QueuePutArgs{Queue: task.Queue, Rate: &rate, RatePer: &per})
	n.check(err)
	for i := 0; i < 3; i++ {
		_, err = task.Enqueue(ctx, n.Client, i)
		n.check(err)
	}
	ran := 0
	n.Drain(task.Handler(func(context.Context, *coordd.Task[int]) (int, error) { ran++; return 0, nil }))
	passed := n.Advance(0).Sub(start)
	require(t, ran == 3 && passed.Round(per) == 2*per, ran, passed)
}
