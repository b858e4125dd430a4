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
	"sync/atomic"
	"time"
)

const (
	responseLimit   = 6 * time.Second  // A node responds with 504 after 5 s.
	idleLimit       = 60 * time.Second // By default, a node closes a connection after 75 idle seconds.
	probeInterval   = 3 * time.Second
	idleConnections = 32
)

var errSilent = errors.New("timed out")

// An endpoint is one node and the connections to it. Requests go directly to the transport, which follows no redirects.
// The transport uses no proxy and only HTTP/1.1, so a request that waits never delays a renewal.
type endpoint struct {
	address      string
	base         url.URL
	transport    *http.Transport
	alarms       alarms
	lastResponse atomic.Int64
}

func newEndpoint(address string, credentials *credentials) (*endpoint, error) {
	socket, isUnix := strings.CutPrefix(address, "unix:")
	text := address
	if isUnix {
		text = "http://localhost"
	} else if !strings.Contains(address, "://") {
		text = "http://" + address
	}
	base, err := url.Parse(text)
	if err == nil && base.User != nil || err != nil && strings.Contains(text, "@") {
		return nil, invalid("an endpoint must not contain credentials; use Token or TokenFile")
	}
	if err != nil || base.Scheme != "http" && base.Scheme != "https" || base.Hostname() == "" || socket == "" ||
		base.RawQuery != "" || base.Fragment != "" {
		return nil, invalid("%q is not an endpoint; use http://HOST:PORT, https://HOST:PORT or unix:/PATH", address)
	}
	if base.Scheme == "https" {
		if err := credentials.loadTLS(); err != nil {
			return nil, err
		}
	}
	dialer := &net.Dialer{Timeout: responseLimit}
	return &endpoint{address: address, base: *base, transport: &http.Transport{
		DialContext: func(ctx context.Context, network, host string) (net.Conn, error) {
			if isUnix {
				network, host = "unix", socket
			}
			return dialer.DialContext(ctx, network, host)
		},
		DialTLSContext: func(ctx context.Context, network, host string) (net.Conn, error) {
			secure := tls.Dialer{NetDialer: dialer, Config: credentials.tlsConfig(base.Hostname())}
			return secure.DialContext(ctx, network, host)
		},
		DisableCompression:  true,
		MaxIdleConnsPerHost: idleConnections,
		IdleConnTimeout:     idleLimit,
	}}, nil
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
	status int
	header http.Header
	body   []byte
	err    error
	sent   bool // The node may have received the request.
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
	return outcome{status: response.StatusCode, header: response.Header, body: body, err: err, sent: true}
}

// exchange sends a request once. The node may keep it waiting for wait, and must respond within limit after that.
func (e *endpoint) exchange(parent context.Context, request *http.Request, wait, limit time.Duration) outcome {
	ctx, cancel := context.WithCancel(parent)
	defer cancel()
	defer e.alarms.cancel(e.alarms.after(wait+limit, cancel))
	if wait > probeInterval {
		probes := e.alarms.after(probeInterval, func() {
			for e.responds(ctx, limit) && sleep(ctx, probeInterval) {
			}
			cancel()
		})
		defer e.alarms.cancel(probes)
	}
	var connected atomic.Bool
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }}
	response, err := e.transport.RoundTrip(request.WithContext(httptrace.WithClientTrace(ctx, trace)))
	result := outcome{err: err, sent: connected.Load()}
	if err == nil {
		result = readOutcome(response)
	}
	if result.err == nil {
		e.lastResponse.Store(int64(now()))
	} else if ctx.Err() != nil {
		result.err = errSilent
	}
	return result
}

// responds reports whether the node is still running while a request waits there.
func (e *endpoint) responds(ctx context.Context, limit time.Duration) bool {
	return now()-time.Duration(e.lastResponse.Load()) < probeInterval ||
		e.exchange(ctx, e.newRequest("GET", "/livez", ""), 0, limit).err == nil
}
