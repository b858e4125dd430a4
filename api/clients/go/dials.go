package coordd

import (
	"context"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync"
	"sync/atomic"
	"time"
)

const poolingTime = 100 * time.Millisecond // The transport gives a new connection to a waiting request within this time.

// A demandKey finds a context that ends when a request no longer needs a new connection.
type demandKey struct{}

type dial struct {
	demand context.Context
	ended  chan struct{}
}

// dials are the connections that one transport is opening in a crowd. Each outlasts its request, and the next request waits
// for it. Otherwise the retries at an overloaded node would add handshakes faster than the node completes them.
type dials struct {
	mu      sync.Mutex
	pending map[*dial]struct{}
}

// roundTrip also returns whether the request got a connection.
func roundTrip(ctx context.Context, transport *http.Transport, request *http.Request) (*http.Response, bool, error) {
	var connected atomic.Bool
	var demand atomic.Pointer[context.Context]
	var satisfy context.CancelFunc
	trace := &httptrace.ClientTrace{
		GetConn: func(string) { // The transport asks again if an idle connection turns out to be closed.
			var open context.Context
			open, satisfy = context.WithCancel(ctx)
			demand.Store(&open)
		},
		GotConn: func(httptrace.GotConnInfo) { connected.Store(true); satisfy() },
	}
	traced := httptrace.WithClientTrace(context.WithValue(ctx, demandKey{}, &demand), trace)
	response, err := transport.RoundTrip(request.WithContext(traced))
	return response, connected.Load(), err
}

// run calls connect, unless the request of ctx gets the connection of an earlier request or ends.
func (d *dials) run(ctx context.Context, connect func() (net.Conn, error)) (net.Conn, error) {
	demand := *ctx.Value(demandKey{}).(*atomic.Pointer[context.Context]).Load()
	for demand.Err() == nil {
		next, adopted := d.begin(demand)
		if !adopted {
			defer d.end(next)
			return connect()
		}
		select {
		case <-next.ended:
			sleep(demand, poolingTime)
		case <-demand.Done():
		}
	}
	return nil, errSilent
}

func (d *dials) begin(demand context.Context) (_ *dial, adopted bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for each := range d.pending {
		if each.demand.Err() != nil {
			each.demand = demand
			return each, true
		}
	}
	added := &dial{demand, make(chan struct{})}
	d.pending[added] = struct{}{}
	return added, false
}

func (d *dials) end(ended *dial) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.pending, ended)
	close(ended.ended)
}
