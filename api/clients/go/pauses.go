package coordd

import (
	"math/rand"
	"time"
)

const establishedAfter = time.Second // A wait or stream that fails later has probably failed together with many others.

// A draw is a random number from 0 to 1. Its methods are the pauses between attempts, and have neither a clock nor I/O.
// tests/clients/retry_vectors.txt checks them.
type draw float64

func newDraw() draw { return draw(rand.Float64()) }

func (d draw) between(low, high time.Duration) time.Duration {
	return low + time.Duration(float64(d)*float64(high-low))
}

// backoff is short until every node has been tried, and then grows to at most one second.
func (d draw) backoff(failures, nodes int) time.Duration {
	longest := min(10*time.Millisecond<<(2*min(failures/nodes, 4)), time.Second)
	return d.between(longest/2, longest)
}

// stagger returns an additional pause for a wait or stream that was established when it failed. All clients of a node lose
// theirs together, and the pause lets their renewals reach the next node first. It takes little of the time that is left.
func (d draw) stagger(lasted, left time.Duration) time.Duration {
	if lasted < establishedAfter {
		return 0
	}
	return max(0, min(d.between(100*time.Millisecond, 500*time.Millisecond), left/4))
}

// search returns the pause of an established wait after duplicate_in_flight.
// If a proxy drops Coord-Attempt, all waiters of a dead node repeat their requests until its session has ended.
// Each attempt is a write.
func (d draw) search(nodes int, left time.Duration) time.Duration {
	return min(d.between(3*time.Second, 6*time.Second)/time.Duration(max(nodes, 3)), left/4)
}
