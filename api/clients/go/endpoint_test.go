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

func TestRenewalsConnectFirstAfterAFailoverWithTLS(t *testing.T) {
	paths, respond := make(chan string, 10), make(chan struct{})
	server := httptest.NewTLSServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		paths <- r.URL.Path
		<-respond
	}))
	defer server.Close()
	defer close(respond)
	ca := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := New(Config{URLs: []string{"https://127.0.0.1:1", server.URL}, CA: ca})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.grants[&Grant{}] = struct{}{}
	defer clear(c.grants)

	c.leave(c.current.Load())
	select {
	case <-paths:
	case <-time.After(time.Minute):
		t.Fatal("the client has opened no connection for its renewals")
	}
	next := c.current.Load()
	next.exchange(context.Background(), next.newRequest("GET", "/ordinary", ""), 0, 100*time.Millisecond, false)
	if len(paths) > 0 {
		t.Fatal("this request has overtaken the renewals' connection:", <-paths)
	}
}
