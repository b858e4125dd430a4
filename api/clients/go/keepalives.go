package coordd

import "time"

const (
	keepaliveInterval = 3 * time.Second // A node sends the head of its keepalives after this time.
	keepaliveLag      = 3 * time.Second // A keepalive may be this late.
	mutePeriod        = 10 * time.Minute
	recentlyUsed      = time.Second // A firewall has not forgotten a connection that has been idle for less time.
)

// keepalives is what a client knows about the keepalives of one node. It has neither a clock nor I/O.
// tests/clients/retry_vectors.txt checks it.
type keepalives struct {
	echoes     bool          // Its latest response repeated Coord-Echo, so no proxy drops the request for keepalives.
	mutedUntil time.Duration // Until then, a proxy is assumed to buffer them.
}

func (k *keepalives) responded(echoed bool) { k.echoes = echoed }

// wentSilent records that a wait was closed because it received nothing.
func (k *keepalives) wentSilent(hadHead, newConnection bool, at time.Duration) {
	if !hadHead && newConnection {
		k.mutedUntil = at + mutePeriod
	}
}

func (k keepalives) expected(at time.Duration) bool { return k.echoes && at >= k.mutedUntil }

// maxIdle returns the idle time from which a wait does not take a connection.
func (k keepalives) maxIdle(at time.Duration) time.Duration {
	if k.expected(at) {
		return idleLimit
	}
	return recentlyUsed
}

// silence returns how long a wait may receive nothing, or 0 if the node must be probed instead.
// The interval is that of the wait's head, or 0 before the head.
func (k keepalives) silence(interval, limit, slack, at time.Duration) time.Duration {
	if interval == 0 && !k.expected(at) {
		return 0
	}
	return either(interval, keepaliveInterval) + min(limit, keepaliveLag) + slack
}
