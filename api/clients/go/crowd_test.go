package coordd

import (
	"context"
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"coordd/api"
)

func TestTheWindowRisesImmediatelyAndFallsAfterAMinute(t *testing.T) {
	var c crowd
	for _, step := range []struct {
		at     time.Duration
		status int
		header string
		window time.Duration
	}{
		{0, 200, "", 0}, {1, 200, "2000", 2}, {2, 503, "9000", 9}, {60, 200, "1000", 9}, {61, 200, "", 9}, {70, 404, "", 9},
		{71, 200, "-1", 9}, {72, 200, "1000", 1}, {73, 200, "4000000000", 60}, {134, 200, "", 0},
	} {
		header := http.Header{"Coord-Node": {"n1"}}
		if step.header != "" {
			header.Set("Coord-Reconnect-Ms", step.header)
		}
		if c.observe(step.status, header, step.at*time.Second); c.window() != step.window*time.Second {
			t.Fatalf("at %d s, the window is %v", step.at, c.window())
		}
	}
}

func TestClaimsBecomeShortAfterAProxyHasCutOne(t *testing.T) {
	var c Client
	c.crowd.advised.Store(int64(time.Millisecond))
	for _, header := range []http.Header{{"Coord-Node": {"n1"}}, nil} {
		cut := verdict{reply: reply{outcome: outcome{status: 503, header: header}}, failed: &setback{}}
		c.paceWait(context.Background(), &request{idleClaim: true}, cut, now()-time.Minute, longClaim)
		if wait := c.crowd.claimWait(3); (wait == pollWait) != (header == nil) {
			t.Fatalf("after a response with %v, claims wait for %v", header, wait)
		}
	}
}

func TestRetriesInACrowdShareOneHandshake(t *testing.T) {
	var handshakes atomic.Int64
	begun, proceed := make(chan struct{}, 100), make(chan struct{})
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Coord-Node", "n1")
	}))
	server.TLS = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		handshakes.Add(1)
		begun <- struct{}{}
		<-proceed
		return nil, nil
	}}
	server.StartTLS()
	defer server.Close()
	complete := sync.OnceFunc(func() { close(proceed) })
	defer complete()
	c := tlsClient(t, server, server.URL)
	c.crowd.advised.Store(int64(windowMax))
	call := func(ctx context.Context) error { return c.Call(ctx, "lock.list", api.Args{}, nil) }
	first, cancel := context.WithCancel(context.Background())
	go func() { <-begun; cancel() }()
	_ = call(first)
	for i := 0; i < 5; i++ {
		impatient, cancel := context.WithTimeout(context.Background(), 20*time.Millisecond)
		_ = call(impatient)
		cancel()
	}
	if count := handshakes.Load(); count != 1 {
		t.Fatalf("the calls began %d handshakes", count)
	}
	complete()
	if err := call(context.Background()); err != nil {
		t.Fatal(err)
	}
}
