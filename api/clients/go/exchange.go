package coordd

import (
	"crypto/tls"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"time"
)

const responseLimit = 6 * time.Second // A node responds with 504 after 5 s.

var errSilent = errors.New("timed out")

// An outcome is a complete response, or the error that prevented it.
type outcome struct {
	status    int
	header    http.Header // It has only the usedHeaders, and must not be modified.
	body      []byte
	stream    io.Reader // It replaces the body of a stream.
	parts     []outcome // The responses to the items of a batch of renewals.
	warning   string    // The warning about the group of enqueues that this one was part of.
	err       error
	validated bool // The body is known to be valid JSON.
	abandoned bool // The router has closed the attempt in favor of another node.
	silenced  bool // It is a wait that was closed because its keepalives stopped or did not begin.
	forgotten bool // A firewall may have forgotten the connection, so the retry needs a new one.
	closes    bool // The server has closed the connection after this response.
	echoed    bool // The response has repeated Coord-Echo.
	tooOld    bool // The library does not support the node, and has not read the body.
	sent      bool // The node may have received the request.
}

// tlsRejected reports a failed handshake. With TLS 1.3, a client certificate is rejected only after the request is written.
func (o outcome) tlsRejected() bool {
	if o.err == nil {
		return false
	}
	var unverified *tls.CertificateVerificationError
	_, alert, _ := strings.Cut(o.err.Error(), "remote error: tls:")
	return errors.As(o.err, &unverified) || strings.Contains(alert, "certificate")
}

// exchange sends a request once. The node may keep it waiting for wait, and must respond within limit after that.
func (f *flight) exchange(m *message, wait, limit time.Duration, urgent bool) outcome {
	e, alarms := f.node, &f.node.client.alarms
	pool, timeOut := e.ordinary, f.cancel
	if urgent {
		pool, timeOut = e.reserved, afterSchedulerRounds(f.cancel)
		defer alarms.settle()
	}
	defer alarms.cancel(alarms.after(wait+limit, timeOut))
	if wait > 0 {
		m.maxIdle = min(m.maxIdle, e.knownKeepalives().maxIdle(now()))
		m.add("Coord-Keepalive", "true")
		defer e.client.pools.countWait(m)()
		defer alarms.cancel(alarms.after(keepaliveInterval, func() { f.superviseWait(limit) }))
	} else if e.isName {
		defer alarms.cancel(alarms.after(patienceWhenUp, func() { e.keepRefreshing(f.ctx) }))
	}
	o := f.transmit(pool, m)
	if urgent && !o.sent && errors.Is(o.err, syscall.EMFILE) { // An ordinary connection may be idle.
		m.maxIdle = idleLimit
		o = f.transmit(e.ordinary, m)
	}
	if o.err == nil {
		if f.purpose != forProbe { // The router's probes do not replace that of the waits, which also determines the cluster.
			e.lastResponse.Store(int64(now()))
		}
		if o.header["Coord-Sandbox"] != nil && !e.client.sandbox.Swap(true) {
			e.client.offerToFixture()
		}
	}
	return o
}

// transmit sends the message without a time limit, and records what the outcome shows about the node's connections.
func (f *flight) transmit(pool *connectionPool, m *message) outcome {
	e, o := f.node, f.roundTrip(pool, m)
	switch {
	case o.err == nil:
		if e.client.crowd.observe(o.status, o.header, now()); o.header["Coord-Node"] != nil {
			e.updateKeepalives(func(k *keepalives) { k.responded(o.echoed) })
		}
	case o.err == errMisdirected:
		e.client.router.warn("%s returned the response to a different request, which was discarded", e.address)
	case f.ctx.Err() != nil:
		o.err, o.abandoned = errSilent, f.abandoned.Load()
		if t := f.transfer.Load(); t != nil {
			if o.silenced = f.silenced.Load(); o.silenced {
				e.updateKeepalives(func(k *keepalives) { k.wentSilent(t.received.Load(), !t.reused, now()) })
			}
			o.forgotten = f.closeForgotten()
		}
	}
	return o
}

// roundTrip repeats a request that is harmless to repeat if the node has closed its idle connection at the same moment.
func (f *flight) roundTrip(pool *connectionPool, m *message) outcome {
	for {
		c, err := pool.take(f.ctx, m.maxIdle)
		if err != nil {
			return outcome{err: err}
		}
		data, echo := m.seal()
		t := &transfer{conn: c.conn, echo: echo, stream: m.stream, reused: c.reused, hasHead: &f.hasHead, began: now()}
		t.crowd = &f.node.client.crowd
		t.activeAt.Store(int64(t.began))
		f.transfer.Store(t)
		o := c.roundTrip(f.ctx, data, m, t)
		if o.err == nil || !t.reused || t.received.Load() || f.ctx.Err() != nil || now()-t.began >= establishedAfter {
			return o
		}
		// The connections that have been idle for longer are no better. A firewall that has forgotten them may reset each one.
		if pool.closeIdleSince(c.idleSince); o.sent && m.method != "GET" {
			return o
		}
		m.head = slices.Clip(m.head) // A goroutine may still be writing the previous bytes.
		f.transfer.Store(nil)
	}
}

// closeForgotten follows an attempt that was closed while it had a connection. It reports whether a firewall may have
// forgotten that connection, and then closes the others that have shown no activity since.
func (f *flight) closeForgotten() bool {
	e, t := f.node, f.transfer.Load()
	activeAt := time.Duration(t.activeAt.Load())
	slow := f.purpose != forWait && now()-activeAt >= patienceWhenUp+e.client.crowd.slack()
	if !t.reused && !t.received.Load() || f.caller.Err() != nil && !slow {
		return false
	}
	e.reserved.closeIdleSince(activeAt)
	e.ordinary.closeIdleSince(activeAt)
	if f.purpose != forRenewal && f.purpose != forProbe { // The calls that were queued behind this one may go to another node.
		for _, node := range e.client.endpoints() {
			node.ordinary.closeIdleSince(activeAt)
		}
	}
	return true
}
