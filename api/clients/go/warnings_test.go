package coordd

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"coordd/api"
)

func TestWarningsCannotFloodTheLog(t *testing.T) {
	var w recentWarnings
	if !w.admit("ttl: 5 ms", 0) || w.admit("ttl: 5 ms", warningPause-1) || w.admit("ttl: 17 ms", 1) || !w.admit("ttl: 5 ms", warningPause) {
		t.Fatal("a warning must be logged once an hour")
	}
	for i := 1; i < 2*warningTexts; i++ {
		if w.admit(strings.Repeat("x", i), warningPause) != (i < warningTexts) {
			t.Fatalf("wrong decision for text %d", i)
		}
	}
	if !w.admit("new", 2*warningPause) || len(w.loggedAt) != 1 {
		t.Fatal("old texts must be deleted")
	}
}

func TestTheWarningsOfAllKindsOfResponsesAreLogged(t *testing.T) {
	node := startScripted(t, func(w http.ResponseWriter, r *http.Request) bool {
		switch r.URL.Path {
		case "/v1/watch":
			w.Header().Set("Coord-Warning", "stream")
			io.WriteString(w, `{"type": "put", "path": "/kv/a", "revision": 1}`+"\n")
		case "/v1/batch":
			io.WriteString(w, `{"responses": [{"status": 200, "body": {"warning": "item"}}]}`)
		case "/v1/txn":
			w.WriteHeader(400)
			io.WriteString(w, `{"warning": "line\nbreak"}`)
		default:
			io.WriteString(w, `{"payload": {"warning": "payload"}}`)
		}
		return true
	})
	c, log := loggingClient(t, node.URL)
	ctx := context.Background()
	for i := 0; i < 2; i++ {
		_ = c.Watch(ctx, WatchOptions{Prefix: "/"}, func(Batch) error { return io.EOF })
		_ = c.Call(ctx, "txn", nil, nil)
		succeed(t, c.Call(ctx, "lock.list", nil, nil))
		succeed(t, c.attemptInBatch(ctx, &lane{}, newRequest("kv.delete", api.Args{"key": "a"}), time.Minute).err)
	}
	for _, want := range []string{"operation=watch warning=stream", `operation=txn warning="line break"`, "operation=kv.delete warning=item"} {
		if log.count(want) != 1 || log.count("\n") != 3 {
			t.Fatalf("expected %s once in:\n%s", want, log.text)
		}
	}
}

func TestTheWarningOfANodeIsLoggedAndReturned(t *testing.T) {
	if os.Getenv("COORDD_ENDPOINTS") == "" {
		t.Skip("COORDD_ENDPOINTS is not set")
	}
	c, log := loggingClient(t)
	if _, err := c.Enqueue(context.Background(), t.Name(), nil); err != nil || log.count("\n") > 0 {
		t.Fatal("a task without a payload deserves no warning:", err, log.text)
	}
	var result struct{ Warning string }
	arguments := api.Args{"queue": t.Name(), "config": api.Args{}, "revision": 1}
	err := c.Call(context.Background(), "queue.put", arguments, &result)
	if result.Warning == "" || log.count(fmt.Sprintf("operation=queue.put warning=%q", result.Warning)) != 1 {
		t.Fatal(err, result, log.text)
	}
}
