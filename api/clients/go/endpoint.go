package coordd

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	responseLimit   = 6 * time.Second  // A node responds with 504 after 5 s.
	idleLimit       = 60 * time.Second // By default, a node closes a connection after 75 idle seconds.
	probeInterval   = 3 * time.Second
	probeDelay      = 2500 * time.Millisecond // With this delay, a renewal or bookmark every 5 s replaces the probe.
	idleConnections = 64
)

var errSilent = errors.New("timed out")

// An endpoint is one node and the connections to it. Requests go directly to the transport, which follows no redirects.
// The transport uses no proxy and only HTTP/1.1, so a request that waits never delays a renewal.
type endpoint struct {
	*host
	nodeState
	reportedForeign bool   // The router's mutex guards it.
	ip              string // The address that the host's name has for this node. The host's mutex guards it.
	transport       *http.Transport
	reserved        *http.Transport // Only renewals and probes use these connections.
	lastResponse    atomic.Int64
	reservedOpen    atomic.Int64 // The number of reserved connections.
	waitProbe       sync.Mutex
	probeFailed     time.Duration // The mutex guards it.
}

func newEndpoint(h *host, ip string) *endpoint {
	e := &endpoint{host: h, nodeState: unknownNode, ip: ip}
	e.transport, e.reserved = e.newTransport(lookupPatience, new(atomic.Int64)), e.newTransport(0, &e.reservedOpen)
	return e
}

func (e *endpoint) newTransport(lookupWait time.Duration, connections *atomic.Int64) *http.Transport {
	connect := func(ctx context.Context, network, address string) (_ net.Conn, err error) {
		dialer := &net.Dialer{Timeout: responseLimit + e.client.crowd.window()}
		if e.socket != "" {
			return dialer.DialContext(ctx, "unix", e.socket)
		}
		if address, err = e.resolve(ctx, address, lookupWait); err != nil {
			return nil, err
		}
		if e.base.Scheme == "http" {
			return dialer.DialContext(ctx, network, address)
		}
		secure := tls.Dialer{NetDialer: dialer, Config: e.client.credentials.tlsConfig(e.base.Hostname())}
		return secure.DialContext(ctx, network, address)
	}
	shared := dials{pending: map[*dial]struct{}{}}
	dial := func(ctx context.Context, network, address string) (conn net.Conn, err error) {
		if c := e.client; c.crowd.window() == 0 || c.closed() {
			conn, err = connect(ctx, network, address)
		} else {
			conn, err = shared.run(ctx, func() (net.Conn, error) { return connect(c.background, network, address) })
		}
		if err != nil {
			return nil, err
		}
		open, markClosed := context.WithCancel(context.Background())
		connections.Add(1)
		context.AfterFunc(open, func() { connections.Add(-1) })
		return &connection{conn, open, markClosed}, nil
	}
	return &http.Transport{
		DialContext: dial, DialTLSContext: dial, DisableCompression: true,
		MaxIdleConnsPerHost: idleConnections, IdleConnTimeout: idleLimit,
	}
}

// A connection delays a write error until the transport has finished reading. A server may reject a large request
// and disconnect before all of it is written, and net/http would then discard the response.
type connection struct {
	net.Conn
	open       context.Context
	markClosed context.CancelFunc
}

func (c *connection) Write(data []byte) (int, error) {
	count, err := c.Conn.Write(data)
	if err != nil {
		sleep(c.open, time.Second)
	}
	return count, err
}

func (c *connection) Close() error {
	c.markClosed()
	return c.Conn.Close()
}

func (e *endpoint) closeIdle() {
	e.transport.CloseIdleConnections()
	e.reserved.CloseIdleConnections()
}

// newRequest takes a path and a query that are already escaped.
func (e *endpoint) newRequest(method, path, query string) *http.Request {
	target := e.base
	target.RawPath, target.RawQuery = strings.TrimRight(e.base.EscapedPath(), "/")+path, query
	target.Path, _ = url.PathUnescape(target.RawPath)
	return &http.Request{Method: method, URL: &target, Header: make(http.Header, 4)}
}

// An outcome is a complete response, or the error that prevented it.
type outcome struct {
	status    int
	header    http.Header
	body      []byte
	parts     []outcome // The responses to the items of a batch of renewals.
	err       error
	validated bool // The body is known to be valid JSON.
	abandoned bool // The router has closed the attempt in favor of another node.
	closes    bool // The server has closed the connection after this response.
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

func readOutcome(response *http.Response) outcome {
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return outcome{status: response.StatusCode, header: response.Header, body: body, err: err, closes: response.Close, sent: true}
}

// exchange sends a request once. The node may keep it waiting for wait, and must respond within limit after that.
func (f *flight) exchange(request *http.Request, wait, limit time.Duration, urgent bool) outcome {
	e, ctx, cancel, alarms := f.node, f.ctx, f.cancel, &f.node.client.alarms
	transport, timeOut := e.transport, cancel
	if urgent {
		transport, timeOut = e.reserved, afterSchedulerRounds(cancel)
	}
	defer alarms.cancel(alarms.after(wait+limit, timeOut))
	if wait > 0 {
		defer e.client.pools.countWait(request)()
	}
	if wait > probeInterval {
		probes := alarms.after(probeInterval, func() {
			e.awaitSilence(ctx, f.sent, limit)
			cancel()
		})
		defer alarms.cancel(probes)
	}
	response, connected, err := roundTrip(ctx, transport, request)
	if urgent && !connected && errors.Is(err, syscall.EMFILE) { // An ordinary connection may be idle.
		return f.exchange(request, wait, limit, false)
	}
	result := outcome{err: err, sent: connected}
	if err == nil {
		f.hasHead.Store(true)
		result = readOutcome(response)
	}
	if result.err == nil {
		e.client.crowd.observe(result.status, result.header, now())
		if f.purpose != forProbe { // The router's probes do not replace that of the waits, which also determines the cluster.
			e.lastResponse.Store(int64(now()))
		}
		if result.header["Coord-Sandbox"] != nil && !e.client.sandbox.Swap(true) {
			e.client.offerToFixture()
		}
	} else if ctx.Err() != nil {
		result.err, result.abandoned = errSilent, f.abandoned.Load()
	}
	return result
}

// awaitSilence returns when ctx ends, or when the node at which a request has waited since the given time stops responding.
func (e *endpoint) awaitSilence(ctx context.Context, since, limit time.Duration) {
	quiet := probeInterval
	if limit >= responseLimit {
		quiet, limit = quiet+probeDelay, responseLimit-probeDelay
	}
	for alive := true; alive; {
		heard, slack := max(since, time.Duration(e.lastResponse.Load())), e.client.crowd.slack()
		if left := heard + quiet + slack - now(); left > 0 {
			alive = sleep(ctx, left)
		} else {
			alive = e.responds(ctx, heard, limit+slack)
		}
	}
}

// responds reports whether the node has responded after the given time, or does so now. Concurrent callers share one probe.
func (e *endpoint) responds(ctx context.Context, heard, limit time.Duration) bool {
	start := now()
	e.waitProbe.Lock()
	defer e.waitProbe.Unlock()
	if responded := e.lastResponse.Load() > int64(heard); responded || ctx.Err() != nil || e.probeFailed > start {
		return responded
	}
	f := newFlight(ctx, e, forWait)
	defer f.cancel()
	o := f.exchange(e.newRequest("GET", "/livez", ""), 0, limit, true)
	if o.err == nil {
		e.client.router.update(func(c *choice) { f.recordResponse(c, o.status, o.header) })
	} else if ctx.Err() == nil {
		e.probeFailed = now()
	}
	return e.lastResponse.Load() > int64(heard)
}
