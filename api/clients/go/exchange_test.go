package coordd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"coordd/api"
)

// A scriptedNode repeats Coord-Echo, and responds with an empty object unless its handler returns true.
type scriptedNode struct {
	*httptest.Server
	opened, forgotten atomic.Int64 // Connections up to the number in forgotten get no response.
	ignored, probes   atomic.Int64
}

type connectionNumber struct{}

func startScripted(t *testing.T, handle func(http.ResponseWriter, *http.Request) bool) *scriptedNode {
	n := &scriptedNode{}
	n.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		w.Header().Set("Coord-Node", "n1")
		w.Header().Set("Coord-Echo", r.Header.Get("Coord-Echo"))
		if r.Context().Value(connectionNumber{}).(int64) <= n.forgotten.Load() {
			n.ignored.Add(1)
			<-r.Context().Done()
		} else if r.URL.Path == "/livez" {
			n.probes.Add(1)
		} else if handle == nil || !handle(w, r) {
			io.WriteString(w, "{}")
		}
	}))
	n.Config.ConnContext = func(ctx context.Context, _ net.Conn) context.Context {
		return context.WithValue(ctx, connectionNumber{}, n.opened.Add(1))
	}
	n.Start()
	t.Cleanup(func() { n.CloseClientConnections(); n.Close() })
	return n
}

type sharedLog struct {
	sync.Mutex
	text string
}

func (l *sharedLog) Write(data []byte) (int, error) {
	l.Lock()
	defer l.Unlock()
	l.text += string(data)
	return len(data), nil
}

func (l *sharedLog) count(words string) int {
	l.Lock()
	defer l.Unlock()
	return strings.Count(l.text, words)
}

func loggingClient(t *testing.T, urls ...string) (*Client, *sharedLog) {
	log := &sharedLog{}
	c, err := New(Config{URLs: urls, Logger: slog.New(slog.NewTextHandler(log, nil))})
	succeed(t, err)
	t.Cleanup(func() { c.Close() })
	return c, log
}

func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func await(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for end := now() + time.Minute; !condition(); time.Sleep(5 * time.Millisecond) {
		if now() > end {
			t.Fatal("timed out until", what)
		}
	}
}

// fill gives a pool of the node that many idle connections.
func (n *scriptedNode) fill(t *testing.T, p *connectionPool, count int) {
	var taken []*connection
	for before := n.opened.Load(); len(taken) < count; {
		c, err := p.take(context.Background(), 0)
		succeed(t, err)
		taken = append(taken, c)
		await(t, "the node has the connection", func() bool { return n.opened.Load() >= before+int64(len(taken)) })
	}
	for _, c := range taken {
		p.put(c)
	}
}

func TestTheResponseToADifferentRequestIsDiscarded(t *testing.T) {
	var echoes sync.Map
	var requests atomic.Int64
	node := startScripted(t, func(w http.ResponseWriter, r *http.Request) bool {
		if _, repeated := echoes.LoadOrStore(r.Header.Get("Coord-Echo"), true); repeated {
			t.Error("two attempts have the same Coord-Echo")
		}
		number := requests.Add(1)
		if number != 2 {
			w.Header().Set("Coord-Echo", "other")
		}
		fmt.Fprintf(w, `{"revision": %d}`, number)
		return true
	})
	c, log := loggingClient(t, node.URL)
	if revision, err := c.Put(context.Background(), "k", nil); revision != 2 || node.opened.Load() != 2 {
		t.Fatal(revision, err, node.opened.Load())
	}
	await(t, "there is one warning", func() bool { return log.count("different request") == 1 })
	if _, err := c.send(context.Background(), newRequest("txn", nil), 0, time.Minute); !errors.Is(err, ErrUnknown) {
		t.Fatal(err)
	}
}

func TestAConnectionIsReusedUntilTheNodeClosesIt(t *testing.T) {
	node := startScripted(t, nil)
	c, _ := loggingClient(t, node.URL)
	for round := int64(1); round <= 2; round++ {
		for i := 0; i < 10; i++ {
			_, err := c.send(context.Background(), newRequest("txn", nil), 0, time.Minute) // It has only one attempt.
			succeed(t, err)
		}
		if node.opened.Load() != round {
			t.Fatalf("the calls opened %d connections", node.opened.Load())
		}
		node.CloseClientConnections()
		await(t, "the client notices", func() bool { return c.endpoints()[0].ordinary.open.Load() == 0 })
	}
}

func TestADialingRequestTakesAConnectionThatBecomesIdle(t *testing.T) {
	c, _ := loggingClient(t, startScripted(t, nil).URL)
	p := c.endpoints()[0].ordinary
	first, err := p.take(context.Background(), idleLimit)
	succeed(t, err)
	p.connect = func(ctx context.Context) (net.Conn, error) {
		p.put(first)
		<-ctx.Done()
		return nil, ctx.Err()
	}
	if second, err := p.take(context.Background(), idleLimit); second != first {
		t.Fatal(err)
	}
}

func TestOnlyOldIdleConnectionsExpire(t *testing.T) {
	node := startScripted(t, nil)
	c, _ := loggingClient(t, node.URL)
	p := c.endpoints()[0].ordinary
	node.fill(t, p, 2)
	p.idle[0].idleSince -= idleLimit
	if p.expire(); p.open.Load() != 1 || p.expiry == nil {
		t.Fatal(p.open.Load(), p.expiry)
	}
}

func TestOneTimeoutClosesAllForgottenConnections(t *testing.T) {
	node := startScripted(t, nil)
	c, _ := loggingClient(t, node.URL)
	node.fill(t, c.endpoints()[0].ordinary, 5)
	node.fill(t, c.endpoints()[0].reserved, 2)
	node.forgotten.Store(7)
	r := newRequest("txn", nil)
	if _, err := c.send(context.Background(), r, 0, 500*time.Millisecond); err == nil || !r.dials {
		t.Fatal("the retry would not get a new connection:", err)
	}
	if e := c.endpoints()[0]; e.ordinary.open.Load() > 1 || e.reservedOpen.Load() > 0 {
		t.Fatal("forgotten connections are still open")
	}
}

func TestARenewalTriesAtMostTwoForgottenConnections(t *testing.T) {
	for _, count := range []int{1, 3} {
		node := startScripted(t, nil)
		c, _ := loggingClient(t, []string{node.URL, node.URL, node.URL}[:count]...)
		for _, e := range c.endpoints() {
			node.fill(t, e.reserved, 4)
		}
		node.forgotten.Store(node.opened.Load())
		r := repeatableRequest("lease.renew", api.Args{"id": "a"}).as(renewing)
		v := c.renewalRound(context.Background(), r, c.endpoints()[0], 200*time.Millisecond, never)
		if ignored := node.ignored.Load(); v.failed != nil || v.err != nil || ignored > int64(min(count, 2)) {
			t.Fatalf("with %d endpoints, %d attempts got no response: %v %v", count, ignored, v.failed, v.err)
		}
	}
}

// keepAlive sends the head of a wait and that many keepalives, 100 ms apart.
func keepAlive(w http.ResponseWriter, count int) {
	w.Header().Set("Coord-Keepalive-Ms", "1000")
	for i := 0; i < count; i++ {
		io.WriteString(w, "\n")
		w.(http.Flusher).Flush()
		time.Sleep(100 * time.Millisecond)
	}
}

// waitAt returns after the node has responded to a wait. It has almost no patience with failures.
func waitAt(t *testing.T, node *scriptedNode) *request {
	c, _ := loggingClient(t, node.URL)
	succeed(t, c.Call(context.Background(), "lock.list", nil, nil))
	r := newRequest("lock.acquire", api.Args{"name": "a", "wait": time.Minute})
	_, err := c.send(context.Background(), r, 2*time.Second, time.Second)
	succeed(t, err)
	return r
}

func TestEachWaitProvesItsOwnConnection(t *testing.T) {
	isFirstWait := func(r *http.Request) bool {
		return r.Header.Get("Coord-Keepalive") == "true" && r.Header.Get("Coord-Attempt") == ""
	}
	var running sync.WaitGroup
	defer running.Wait()
	run := func(name string, sendings int, connections int64, handle func(http.ResponseWriter, *http.Request) bool) {
		running.Add(1)
		go func() {
			defer running.Done()
			t.Run(name, func(t *testing.T) {
				node := startScripted(t, handle)
				r := waitAt(t, node)
				if r.sendings != sendings || node.opened.Load() != connections || node.probes.Load() > 0 {
					t.Errorf("%d attempts, %d connections, %d probes", r.sendings, node.opened.Load(), node.probes.Load())
				}
			})
		}()
	}
	run("keepalives continue", 1, 1, func(w http.ResponseWriter, r *http.Request) bool {
		if isFirstWait(r) {
			keepAlive(w, 50)
			io.WriteString(w, "HTTP/1.1 200 OK\r\nCoord-Node: n1\r\nContent-Length: 2\r\n\r\n")
		}
		return false
	})
	for name, count := range map[string]int{"keepalives stop": 2, "keepalives never begin": 0} {
		count := count
		run(name, 2, 2, func(w http.ResponseWriter, r *http.Request) bool {
			if isFirstWait(r) {
				keepAlive(w, count)
				<-r.Context().Done()
			}
			return false
		})
	}
}

func TestASlowAttemptKeepsLookingUpItsName(t *testing.T) {
	var h atomic.Pointer[host]
	node := startScripted(t, func(http.ResponseWriter, *http.Request) bool {
		lookups := map[chan struct{}]bool{}
		for end := now() + 30*time.Second; len(lookups) < 3 && now() < end; time.Sleep(5 * time.Millisecond) {
			h.Load().mu.Lock()
			lookups[h.Load().lookedUp] = true
			h.Load().mu.Unlock()
		}
		return false
	})
	c, _ := loggingClient(t, strings.Replace(node.URL, "127.0.0.1", "localhost", 1))
	h.Store(c.hosts[0])
	_, err := c.send(context.Background(), newRequest("txn", nil), 0, 20*time.Second)
	succeed(t, err)
}

func TestARenewalFollowsItsNameWithoutWaitingForItsInterval(t *testing.T) {
	var h atomic.Pointer[host]
	var requests atomic.Int64
	node := startScripted(t, func(_ http.ResponseWriter, r *http.Request) bool {
		if requests.Add(1) == 1 {
			h.Load().mu.Lock()
			h.Load().setAddressesLocked([]string{"::ffff:127.0.0.1"}) // It leads to the same server.
			h.Load().mu.Unlock()
			h.Load().client.router.applyLookup()
			<-r.Context().Done()
		}
		return false
	})
	c, _ := loggingClient(t, strings.Replace(node.URL, "127.0.0.1", "localhost", 1))
	h.Store(c.hosts[0])
	c.hosts[0].nextLookup = never
	c.hosts[0].setAddressesLocked([]string{"127.0.0.1"})
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	_, err := c.send(ctx, repeatableRequest("lease.renew", api.Args{"id": "a"}).as(renewing), time.Hour, time.Hour)
	succeed(t, err)
}
