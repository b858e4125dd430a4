package coordd

import "time"

const (
	burstGap   = 100 * time.Microsecond // Enqueues that start this close together begin a burst. Half of this pause ends it.
	burstLimit = time.Millisecond
	burstEcho  = 20 * time.Millisecond // The callers of a burst are expected back for this long.
	burstDoubt = 15 * time.Millisecond // How long no batch waits for callers after some have stayed away.
)

// A burstPace decides which enqueues wait for company. The mutex of its lane guards it.
//
// Callers that enqueue in a loop take turns permanently once they have been split between two batches, and each batch costs
// log entries. A batch that already has several calls therefore waits for the callers that have just got their responses.
type burstPace struct {
	lastEnqueue   time.Duration
	likely        bool // A recent batch had many enqueues, so the next enqueue probably has company too.
	lastLarge     bool // So had the latest one.
	expectedUntil time.Duration
	away          int           // The callers that have got a response and have not enqueued again.
	awayUntil     time.Duration // A caller in a loop is back by then.
	allBack       chan struct{} // If a batch waits for them, this is closed when the last one returns.
	doubtUntil    time.Duration
}

// begins notes a new enqueue, and reports whether it seems to belong to a burst.
func (b *burstPace) begins(at time.Duration, overlaps bool) bool {
	follows := overlaps && at-b.lastEnqueue < burstGap
	b.lastEnqueue = at
	return b.likely || follows
}

func (b *burstPace) queued(at time.Duration) {
	if b.lastEnqueue, b.away = at, b.away-1; b.away <= 0 {
		b.endWait()
	}
}

func (b *burstPace) sent(at time.Duration, calls int) {
	if b.allBack != nil { // Another sender has taken the calls that were waiting.
		b.endWait()
	}
	if b.lastLarge = calls >= directCalls; b.lastLarge {
		b.likely, b.expectedUntil = true, at+burstEcho
	} else if at >= b.expectedUntil {
		b.likely = false
	}
}

func (b *burstPace) answered(at time.Duration, calls int) {
	if at >= b.awayUntil {
		b.away = 0
	}
	if b.expects(at) && at >= b.doubtUntil {
		b.away, b.awayUntil = b.away+calls, at+burstLimit
	}
}

// missed notes that a wait has timed out. Independent arrivals cause that, and must not keep paying for it.
func (b *burstPace) missed(at time.Duration) {
	b.doubtUntil = at + burstDoubt
	b.endWait()
}

func (b *burstPace) endWait() {
	if b.away = 0; b.allBack != nil {
		close(b.allBack)
		b.allBack = nil
	}
}

func (b *burstPace) expects(at time.Duration) bool { return b.likely && at < b.expectedUntil }

// continues reports whether enqueues keep arriving. A lone call is not delayed, unless a burst has only just been sent.
func (b *burstPace) continues(at time.Duration, queued int) bool {
	return (queued > 1 || b.lastLarge && b.expects(at)) && at < b.lastEnqueue+burstGap/2
}

// awaited returns the channel for which a batch with this many enqueues should wait, or nil.
func (b *burstPace) awaited(at time.Duration, enqueues int) <-chan struct{} {
	if enqueues < 2 || b.away == 0 || at >= b.awayUntil {
		return nil
	}
	if b.allBack == nil {
		b.allBack = make(chan struct{})
	}
	return b.allBack
}
