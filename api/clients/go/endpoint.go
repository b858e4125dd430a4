package coordd

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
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
		dialer := &net.Dialer{Timeout: responseLimit}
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
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := connect(ctx, network, address)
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
			for e.responds(ctx, limit) && sleep(ctx, probeInterval) {
			}
			cancel()
		})
		defer alarms.cancel(probes)
	}
	var connected atomic.Bool
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }}
	response, err := transport.RoundTrip(request.WithContext(httptrace.WithClientTrace(ctx, trace)))
	if urgent && !connected.Load() && errors.Is(err, syscall.EMFILE) { // An ordinary connection may be idle.
		return f.exchange(request, wait, limit, false)
	}
	result := outcome{err: err, sent: connected.Load()}
	if err == nil {
		f.hasHead.Store(true)
		result = readOutcome(response)
	}
	if result.err == nil {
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

// responds reports whether the node is still running while a request waits there. Concurrent callers share one probe.
func (e *endpoint) responds(ctx context.Context, limit time.Duration) bool {
	start := now()
	e.waitProbe.Lock()
	defer e.waitProbe.Unlock()
	if ctx.Err() != nil || e.probeFailed > start {
		return false
	}
	if start-time.Duration(e.lastResponse.Load()) < probeInterval {
		return true
	}
	f := newFlight(ctx, e, forWait)
	defer f.cancel()
	o := f.exchange(e.newRequest("GET", "/livez", ""), 0, limit, true)
	if o.err == nil {
		e.client.router.update(func(c *choice) { f.recordResponse(c, o.status, o.header) })
	} else if ctx.Err() == nil {
		e.probeFailed = now()
	}
	return o.err == nil
}
