package coordd

import "time"

const (
	reportGather = time.Millisecond      // How long a worker waits for the handlers that it has just started.
	reportWait   = 20 * time.Millisecond // How long the claim of a report waits for tasks.

	burstTasks = 4 // Fewer tasks probably arrived independently, and the next ones must not wait for their handlers.
)

// A reportPace decides when a worker sends its reports, and whether their claims wait. Both save log entries.
type reportPace struct {
	gatherUntil time.Duration // It is 0 once the latest handlers have ended, or have proved to be slow.
	others      int           // How many handlers were running before those.
	slow        bool          // The previous handlers took longer than reportGather.
	busyUntil   time.Duration
}

// started notes that a claim has added handlers to those that were running.
func (p *reportPace) started(running, added int) {
	if p.gatherTime(running); p.gatherUntil == 0 && added >= burstTasks {
		p.gatherUntil, p.others = now()+reportGather, running
	}
}

// gatherTime returns how long the next request may still be delayed, so that the handlers of one claim share it.
func (p *reportPace) gatherTime(running int) time.Duration {
	if p.gatherUntil == 0 {
		return 0
	}
	left := p.gatherUntil - now()
	if left <= 0 || running <= p.others {
		p.gatherUntil, p.slow = 0, left <= 0
	} else if !p.slow {
		return left
	}
	return 0
}

// waited takes the outcome of a claim that waits.
func (p *reportPace) waited(sent time.Duration, found bool) {
	if p.busyUntil = 0; found && now()-sent < reportWait {
		p.busyUntil = now() + reportWait
	}
}

// expectsTasks reports whether tasks keep arriving. Otherwise no report waits, because a wait that times out costs an entry.
func (p *reportPace) expectsTasks() bool { return now() < p.busyUntil }
