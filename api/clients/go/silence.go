package coordd

import (
	"context"
	"time"
)

const (
	probeInterval = 3 * time.Second
	probeDelay    = 2500 * time.Millisecond // With this delay, a renewal or bookmark every 5 s replaces the probe.
	readerLag     = 50 * time.Millisecond   // After a pause of the process, timers may fire before its sockets are read.
)

func (e *endpoint) knownKeepalives() keepalives {
	e.keepalivesMu.Lock()
	defer e.keepalivesMu.Unlock()
	return e.keepalives
}

func (e *endpoint) updateKeepalives(change func(*keepalives)) {
	e.keepalivesMu.Lock()
	defer e.keepalivesMu.Unlock()
	change(&e.keepalives)
}

// progress returns when the attempt was last active on its own connection, and the interval of its keepalives or 0.
func (f *flight) progress() (activeAt, interval time.Duration) {
	if t := f.transfer.Load(); t != nil {
		return time.Duration(t.activeAt.Load()), time.Duration(t.interval.Load())
	}
	return f.sent, 0
}

// superviseWait cancels a wait whose keepalives have stopped. If the wait cannot expect any, it probes the node instead,
// and leaves the connection to the kernel. That can begin at any time, because another wait may mute the node.
func (f *flight) superviseWait(limit time.Duration) {
	defer f.cancel()
	e, needsCluster := f.node, f.cluster == ""
	var covered *transfer // It has TCP keepalives.
	for f.ctx.Err() == nil {
		activeAt, interval := f.progress()
		if interval > 0 && needsCluster { // A client that only waits must also notice a node of a different cluster.
			e.client.router.update(func(c *choice) {
				c.assume(e.cluster, now())
				needsCluster = c.cluster == ""
			})
		}
		allowed := e.knownKeepalives().silence(interval, limit, e.client.crowd.slack(), now())
		if allowed == 0 {
			if t := f.transfer.Load(); t != nil && t != covered {
				covered = t
				enableTCPKeepalives(t.conn)
			}
			if !e.awaitResponse(f.ctx, f.sent, limit) && f.staysSilent(activeAt) {
				return
			}
		} else if left := activeAt + allowed - now(); left > 0 {
			sleep(f.ctx, left)
		} else if f.staysSilent(activeAt) {
			f.silenced.Store(true)
			return
		}
	}
}

// staysSilent lets the connection's goroutine read what has arrived while the process was paused or busy.
func (f *flight) staysSilent(since time.Duration) bool {
	if !sleep(f.ctx, readerLag) {
		return false
	}
	passSchedulerRounds()
	activeAt, _ := f.progress()
	return activeAt == since
}

// awaitResponse sleeps until a probe of the node is due, or sends that probe. It returns false if the probe has failed.
func (e *endpoint) awaitResponse(ctx context.Context, since, limit time.Duration) bool {
	quiet := probeInterval
	if limit >= responseLimit {
		quiet, limit = quiet+probeDelay, responseLimit-probeDelay
	}
	heard, slack := max(since, time.Duration(e.lastResponse.Load())), e.client.crowd.slack()
	if left := heard + quiet + slack - now(); left > 0 {
		return sleep(ctx, left)
	}
	return e.responds(ctx, heard, limit+slack)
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
	o := f.exchange(e.newMessage("GET", "/livez", ""), 0, limit, true)
	if o.err == nil {
		e.client.router.update(func(c *choice) { f.recordResponse(c, o.status, o.header) })
	} else if ctx.Err() == nil {
		e.probeFailed = now()
	}
	return e.lastResponse.Load() > int64(heard)
}
