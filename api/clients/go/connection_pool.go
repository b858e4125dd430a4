package coordd

import (
	"context"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	idleLimit       = 60 * time.Second // By default, a node closes a connection after 75 idle seconds.
	idleConnections = 64
)

// A connectionPool has connections to one node.
type connectionPool struct {
	client  *Client
	connect func(context.Context) (net.Conn, error)
	open    *atomic.Int64 // The number of its connections, whether idle or not.
	emptied func()        // Unless it is nil, it runs in a new goroutine when the last connection has been closed.

	mu       sync.Mutex
	idle     []*connection // The one that has been idle for the longest time comes first.
	dials    []*dial
	expiry   *time.Timer // It is nil unless it is running.
	draining bool        // Until the next request, connections are closed when they become idle.
}

// A dial outlasts its request, and a later request can take it over. Otherwise the retries at an overloaded node would add
// handshakes faster than the node completes them. The pool's mutex guards its fields.
type dial struct {
	began  time.Duration
	waiter chan dialed // It is nil if no request waits for this dial.
	shares bool        // The waiter also accepts a connection that another request has finished with.
}

type dialed struct {
	connection *connection
	err        error
}

// take returns a connection that has been idle for less than maxIdle, or else a new one.
func (p *connectionPool) take(ctx context.Context, maxIdle time.Duration) (*connection, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	var stale *connection
	p.mu.Lock()
	p.draining = false
	if last := len(p.idle) - 1; last >= 0 && maxIdle > 0 {
		c := p.idle[last]
		if p.idle[last], p.idle = nil, p.idle[:last]; now()-c.idleSince < maxIdle {
			p.mu.Unlock()
			return c, nil
		}
		stale = c
	}
	p.mu.Unlock()
	if stale != nil {
		stale.close()
	}
	return p.awaitDial(ctx, maxIdle > 0)
}

func (p *connectionPool) awaitDial(ctx context.Context, shares bool) (*connection, error) {
	waiter := make(chan dialed, 1)
	p.mu.Lock()
	d := p.dialLocked(ctx)
	d.waiter, d.shares = waiter, shares
	p.mu.Unlock()
	select {
	case result := <-waiter:
		return result.connection, result.err
	case <-ctx.Done():
	}
	p.mu.Lock()
	served := d.waiter != waiter
	if !served {
		d.waiter = nil
	}
	if p.mu.Unlock(); served {
		if result := <-waiter; result.err == nil {
			p.put(result.connection)
		}
	}
	return nil, ctx.Err()
}

// dialLocked returns a dial without a waiter. Outside a crowd, a slow dial has probably lost a packet, so it starts another.
func (p *connectionPool) dialLocked(ctx context.Context) *dial {
	at := now()
	if !p.client.closed() { // Otherwise the dial ends with its request, so that no goroutine remains.
		ctx = p.client.background
		for _, d := range p.dials {
			if d.waiter == nil && (at-d.began < nodePatience || p.client.crowd.window() > 0) {
				return d
			}
		}
	}
	d := &dial{began: at}
	p.dials = append(p.dials, d)
	go p.run(ctx, d)
	return d
}

// run opens a connection and then reads it.
func (p *connectionPool) run(ctx context.Context, d *dial) {
	conn, err := p.connect(ctx)
	result := dialed{err: err}
	if err == nil {
		result.connection = newConnection(conn, p)
	}
	p.mu.Lock()
	waiter := d.waiter
	d.waiter, p.dials = nil, slices.DeleteFunc(p.dials, func(each *dial) bool { return each == d })
	if p.mu.Unlock(); waiter != nil {
		waiter <- result
	} else if err == nil {
		p.put(result.connection)
	}
	if err == nil {
		result.connection.readResponses()
	}
}

// put takes a connection that is ready for another request.
func (p *connectionPool) put(c *connection) {
	if !p.keep(c) {
		c.close()
	}
}

func (p *connectionPool) keep(c *connection) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if c.closed {
		return false
	}
	c.reused = true
	for _, d := range p.dials {
		if d.waiter != nil && d.shares {
			d.waiter <- dialed{connection: c}
			d.waiter = nil
			return true
		}
	}
	if p.draining || len(p.idle) >= idleConnections || p.client.background.Err() != nil {
		return false
	}
	if c.idleSince, p.idle = now(), append(p.idle, c); p.expiry == nil {
		p.expiry = time.AfterFunc(idleLimit, p.expire)
	}
	return true
}

// remove returns false if the connection has been removed before.
func (p *connectionPool) remove(c *connection) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	first := !c.closed
	c.closed, p.idle = true, slices.DeleteFunc(p.idle, func(each *connection) bool { return each == c })
	return first
}

// expire runs about once in each idleLimit, so that a request does not have to reset a timer.
func (p *connectionPool) expire() {
	p.closeIdleSince(now() - idleLimit)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stopExpiryLocked(); len(p.idle) > 0 {
		p.expiry = time.AfterFunc(p.idle[0].idleSince+idleLimit-now(), p.expire)
	}
}

func (p *connectionPool) stopExpiryLocked() {
	if p.expiry != nil {
		p.expiry.Stop()
		p.expiry = nil
	}
}

// closeIdleSince closes the connections that have been idle since the given time or longer.
func (p *connectionPool) closeIdleSince(since time.Duration) {
	p.mu.Lock()
	count := 0
	for count < len(p.idle) && p.idle[count].idleSince <= since {
		count++
	}
	stale := slices.Clone(p.idle[:count])
	if p.idle = slices.Delete(p.idle, 0, count); len(p.idle) == 0 {
		p.stopExpiryLocked()
	}
	p.mu.Unlock()
	for _, c := range stale {
		c.close()
	}
}

// drain closes the idle connections, and those that become idle before the next request.
func (p *connectionPool) drain() {
	p.mu.Lock()
	p.draining = true
	p.mu.Unlock()
	p.closeIdleSince(never)
}
