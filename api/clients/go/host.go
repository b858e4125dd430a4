package coordd

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"sort"
	"strings"
	"sync"
	"time"
)

const (
	lookupInterval = time.Second            // The shortest time between two lookups of a name.
	lookupPatience = 100 * time.Millisecond // How long an ordinary request waits for a lookup if it knows an address.
)

var errMoved = errors.New("the name no longer has this address")

// A host is one entry of Config.URLs. Each address of its name is an endpoint. The name is looked up in the background,
// and keeps its last addresses while lookups fail.
type host struct {
	client  *Client
	address string
	base    url.URL
	socket  string
	isName  bool

	pathPrefix, headers string // All requests have them.

	mu         sync.Mutex
	endpoints  []*endpoint   // Until a lookup has succeeded, there is one endpoint without an IP address.
	lookedUp   chan struct{} // It is closed when the latest lookup has ended.
	lookupErr  error
	nextLookup time.Duration
}

// newHosts parses Config.URLs. With a CA or a client certificate, it rejects an endpoint that would expose the access token.
func newHosts(c *Client) (hosts []*host, err error) {
	setting := "CA"
	if c.config.CA == "" {
		setting = "Cert"
	}
	hasTLSFiles := c.config.CA != "" || c.config.Cert != ""
	tlsByDefault := hasTLSFiles || strings.Contains(strings.ToLower(strings.Join(c.config.URLs, ",")), "https://")
	for _, address := range c.config.URLs {
		if address = strings.TrimSpace(address); address == "" {
			continue
		}
		if tlsByDefault && !strings.Contains(address, "://") && !strings.HasPrefix(address, "unix:") {
			address = "https://" + address
		}
		h, err := newHost(address, c)
		if err != nil {
			return nil, err
		}
		if hasTLSFiles && h.isUnencrypted() && c.credentials.token() != "" {
			return nil, invalid("%s is set, but the access token would be sent to %s without TLS; use https://, or remove %s and COORDD_%s",
				setting, address, setting, strings.ToUpper(setting))
		}
		hosts = append(hosts, h)
	}
	if len(hosts) == 0 {
		return nil, invalid("the list of endpoints is empty")
	}
	return hosts, nil
}

// isUnencrypted reports whether requests cross a network in plain text.
func (h *host) isUnencrypted() bool {
	ip, _ := netip.ParseAddr(h.base.Hostname())
	return h.base.Scheme != "https" && !ip.IsLoopback() && !strings.EqualFold(h.base.Hostname(), "localhost")
}

func newHost(address string, c *Client) (*host, error) {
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
		if err := c.credentials.loadTLS(); err != nil {
			return nil, err
		}
	}
	h := &host{client: c, address: address, base: *base}
	h.pathPrefix = strings.TrimRight(base.EscapedPath(), "/")
	if h.headers, err = hostHeaders(base); err != nil {
		return nil, invalid("%q is not an endpoint: %w", address, err)
	}
	if isUnix {
		h.socket = socket
	} else if _, err := netip.ParseAddr(base.Hostname()); err != nil {
		h.isName = true
	}
	h.endpoints = []*endpoint{newEndpoint(h, "")}
	return h, nil
}

// endpoints returns all nodes, of which there is at least one.
func (c *Client) endpoints() (all []*endpoint) {
	for _, h := range c.hosts {
		h.mu.Lock()
		all = append(all, h.endpoints...)
		h.mu.Unlock()
	}
	return all
}

// refresh starts a lookup unless there is a recent one, and returns a channel that is closed when it has ended.
func (h *host) refresh() <-chan struct{} {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.isName && now() >= h.nextLookup {
		h.lookedUp, h.nextLookup = make(chan struct{}), never
		go h.lookUp()
	}
	return h.lookedUp
}

// keepRefreshing looks the name up as often as it may, until ctx ends. The name may have moved away from a silent address.
func (h *host) keepRefreshing(ctx context.Context) {
	for pause := time.Duration(0); sleep(ctx, pause); {
		select {
		case <-h.refresh():
		case <-ctx.Done():
		}
		h.mu.Lock()
		pause = min(h.nextLookup-now(), lookupInterval)
		h.mu.Unlock()
	}
}

func (h *host) lookUp() {
	ips, err := net.DefaultResolver.LookupHost(h.client.background, h.base.Hostname())
	if h.client.config.Spread {
		shuffle(ips)
	}
	h.mu.Lock()
	defer close(h.lookedUp)
	defer h.client.router.applyLookup()
	defer h.mu.Unlock()
	if h.lookupErr, h.nextLookup = err, now()+lookupInterval; len(ips) > 0 {
		h.setAddressesLocked(ips)
	}
}

func (h *host) setAddressesLocked(ips []string) {
	// IPv4 goes first, because nodes listen there by default, and a broken IPv6 route would cost a timeout.
	sort.SliceStable(ips, func(i, j int) bool { return !strings.Contains(ips[i], ":") && strings.Contains(ips[j], ":") })
	h.endpoints[0].ip = either(h.endpoints[0].ip, ips[0])
	for _, ip := range ips { // Known addresses keep their order, so that failover visits all of them.
		if !slices.ContainsFunc(h.endpoints, func(e *endpoint) bool { return e.ip == ip }) {
			h.endpoints = append(h.endpoints, newEndpoint(h, ip))
		}
	}
	var kept []*endpoint
	for _, e := range h.endpoints {
		if slices.Contains(ips, e.ip) {
			kept = append(kept, e)
		} else {
			e.closeIdle()
		}
	}
	h.endpoints = kept
}

// resolve replaces the name in HOST:PORT. If the endpoint has an address, it waits at most for patience.
func (e *endpoint) resolve(ctx context.Context, address string, patience time.Duration) (string, error) {
	if !e.isName {
		return address, nil
	}
	e.mu.Lock()
	if e.ip == "" {
		patience = responseLimit
	}
	e.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	select {
	case <-e.refresh():
	case <-ctx.Done():
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.ip == "" {
		return "", either(e.lookupErr, errSilent)
	}
	if !slices.Contains(e.endpoints, e) {
		return "", errMoved
	}
	_, port, err := net.SplitHostPort(address)
	return net.JoinHostPort(e.ip, port), err
}
