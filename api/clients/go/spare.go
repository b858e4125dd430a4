package coordd

import "time"

const (
	spareDelay   = time.Second      // Grants that are held only briefly need no spare connection.
	spareRefresh = 50 * time.Second // This is less than idleLimit.
	spareRetry   = 5 * time.Second
	sparePause   = time.Minute // After a lack of connections, the client has no spare connection for this time.
)

// A spareConnection lets renewals fail over without a TLS handshake. After the failure of a node, the handshakes of its
// clients can occupy the other nodes for longer than a TTL.
type spareConnection struct {
	node                 *endpoint
	notBefore, refreshAt time.Duration
	retryAt              time.Duration // Until then, only a successful probe is followed by another, and only at a different node.
	reached              *endpoint     // The node of the latest probe, if that has succeeded.
	wasOpen              bool
}

func (s *spareConnection) close(c *choice) {
	if s.node != nil && s.node != c.choose(forRenewal) {
		go s.node.reserved.drain() // Closing a TLS connection can block.
	}
	s.node, s.refreshAt = nil, 0
}

func (s *spareConnection) suspend(c *choice) {
	s.close(c)
	s.notBefore = now() + sparePause
}

// hold records whether the client has grants, and maintains the spare connection. Each tick of the renewals calls it.
// It returns true if the client has grants, and either has that connection or needs none.
func (t *router) hold(holding, strained bool) (settled bool) {
	t.update(func(c *choice) {
		s, at := &t.spare, now()
		if c.renewals == nil {
			s.notBefore = max(s.notBefore, at+spareDelay)
		}
		c.hold(holding)
		node, crowd := c.spare(), &t.client.crowd
		crowded, open := crowd.window() > 0, node.reservedOpen.Load() > 0
		if !holding || node != s.node && !crowded { // In a crowd, the renewals may soon need the previous connection again.
			s.close(c)
		}
		if s.wasOpen && !open {
			s.notBefore = max(s.notBefore, at+crowd.sparePause())
		}
		needed := holding && node != c.renewals && node.base.Scheme == "https"
		s.wasOpen, settled = open && holding, holding && (!needed || open && node == s.node)
		if !needed || at < s.notBefore || crowded && strained && !open {
			return
		}
		connected := open && node == s.node && at < s.refreshAt
		allowed := at >= s.retryAt || s.reached != nil && s.reached != node
		if s.node = node; !connected && allowed && c.beginProbe(node, at) {
			s.retryAt, s.refreshAt, s.reached = at+spareRetry, at+spareRefresh, nil
			go t.probe(node, true)
		}
	})
	return settled
}
