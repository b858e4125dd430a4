package coorddtest

import (
	"fmt"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"coordd/internal/hooks"
)

const endless = "36500d"

type outage struct {
	advanced atomic.Int64 // How far the clock has been advanced during the outage.
}

// Advance moves the node's clock, and returns its new time when everything that was due has happened.
// Holders keep their grants, unless the node is in an outage that lasts too long for their TTL.
func (n *Node) Advance(duration time.Duration) time.Time {
	n.t.Helper()
	if duration < 0 {
		n.t.Fatalf("coorddtest: the clock cannot be advanced by the negative duration %v", duration)
	}
	milliseconds := (duration + time.Millisecond - 1).Milliseconds()
	now, err := n.control("advance", url.Values{"by": {fmt.Sprintf("%dms", milliseconds)}})
	n.check(err)
	if outage := n.outage.Load(); outage == nil {
		n.eachClient(hooks.RenewNow)
	} else {
		length := time.Duration(outage.advanced.Add(int64(duration)))
		n.eachClient(func(client any, cluster string) { hooks.Outlast(client, cluster, length) })
	}
	return now
}

// Outage makes the node unavailable until end is called, or until the end of the test. Its data stays.
func (n *Node) Outage() (end func()) {
	n.t.Helper()
	if n.outage.Load() != nil {
		n.t.Fatalf("coorddtest: an outage is already in progress")
	}
	_, err := n.control("outage", url.Values{"for": {endless}})
	n.check(err)
	n.outage.Store(&outage{})
	var once sync.Once
	end = func() {
		once.Do(func() {
			n.outage.Store(nil)
			_, err := n.control("outage", url.Values{"for": {"0"}})
			n.check(err)
		})
	}
	n.t.Cleanup(end)
	return end
}
