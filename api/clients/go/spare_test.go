package coordd

import (
	"context"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func tlsClient(t *testing.T, trusted *httptest.Server, urls ...string) *Client {
	ca := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: trusted.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := New(Config{URLs: urls, CA: ca})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

func TestAnOverloadedNodeEndsTheSpareConnection(t *testing.T) {
	priorities := make(chan string, 10)
	server := httptest.NewTLSServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		priorities <- r.Header.Get("Priority")
	}))
	defer server.Close()
	c := tlsClient(t, server, server.URL, server.URL)
	awaitConnections := func(count int64) {
		for end := now() + sparePause/2; c.endpoints()[1].reservedOpen.Load() != count; time.Sleep(10 * time.Millisecond) {
			if c.router.hold(true, false); now() > end {
				t.Fatalf("the client does not have %d spare connections", count)
			}
		}
	}
	if awaitConnections(1); <-priorities != lowestPriority {
		t.Fatal("the node cannot tell that the connection is optional")
	}
	overloaded := outcome{status: 503, header: http.Header{"Coord-Node": {"n1"}}, body: []byte(`{"code": "overloaded"}`)}
	_, _ = c.router.conclude(newFlight(context.Background(), c.endpoints()[0], forWait), newRequest("txn", nil), &overloaded)
	awaitConnections(0)
}
