package coordd

import (
	"context"
	"net/http"
	"net/http/httptest"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"coordd/api"
)

func TestABusySchedulerDoesNotTimeOutARenewal(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Coord-Node", "n1") }))
	defer node.Close()
	c, err := New(Config{URLs: []string{node.URL}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var done atomic.Bool
	defer done.Store(true)
	for i := 0; i < 5; i++ {
		go func() {
			for !done.Load() {
			}
		}()
	}
	r := repeatableRequest("lease.renew", api.Args{"id": "a"}).as(renewing)
	if _, err := c.send(context.Background(), r, time.Minute, time.Millisecond); err != nil {
		t.Fatal(err)
	}
}
