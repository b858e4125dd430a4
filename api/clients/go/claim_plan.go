package coordd

import (
	"time"

	"coordd/api"
)

const (
	claimAny       = "queue.claim_any"
	claimAnyQueues = 100 // The most that a node accepts in one claim.
	rotationWait   = time.Second
	rotationRound  = 5 * time.Second // The most that the waits at all queues add up to.
	rotationPeriod = time.Minute     // After this time, a worker checks whether a proxy still rejects claimAny.

	// While other queues have tasks, an empty one is skipped for this time multiplied by the number of queues.
	skipTime = 50 * time.Millisecond
)

// A claimPlan chooses the claims of a worker. If one claim cannot wait at all queues, it claims from them in rotation.
type claimPlan struct {
	queues      []string
	supported   bool // The cluster has accepted a claim over several queues.
	rotateUntil time.Duration
	turn        int
	emptyClaims int
	skipUntil   map[string]time.Duration
}

// withReports returns whether a report can carry the next claim.
func (p *claimPlan) withReports() bool { return len(p.queues) == 1 || p.supported }

func (p *claimPlan) fromAll(claim api.Args) api.Args {
	if len(p.queues) > 1 {
		claim["queues"] = p.queues
	}
	return claim
}

func (p *claimPlan) next(claim api.Args, wait time.Duration) *request {
	switch claim["wait"] = wait; {
	case len(p.queues) == 1:
	case len(p.queues) <= claimAnyQueues && now() >= p.rotateUntil:
		return newRequest(claimAny, p.fromAll(claim))
	case p.emptyClaims < len(p.queues):
		claim["wait"] = time.Duration(0)
	default:
		claim["wait"] = min(rotationWait, rotationRound/time.Duration(len(p.queues)))
	}
	for left := len(p.queues); left > 0 && p.emptyClaims == 0 && now() < p.skipUntil[p.queues[p.turn]]; left-- {
		p.turn = (p.turn + 1) % len(p.queues)
	}
	claim["queue"], p.turn = p.queues[p.turn], (p.turn+1)%len(p.queues)
	return newRequest("queue.claim", claim)
}

// observe takes the outcome of a claim, and returns its error unless the rotation avoids that error.
func (p *claimPlan) observe(r *request, found bool, err error) error {
	queue, _ := r.arguments["queue"].(string)
	p.skipUntil[queue] = now() + skipTime*time.Duration(len(p.queues))
	if p.emptyClaims++; found {
		p.emptyClaims, p.skipUntil[queue] = 0, 0
	}
	if r.name != claimAny {
		return err
	}
	p.supported = err == nil
	if notForwarded(refusal(err).Status) {
		p.rotateUntil, p.emptyClaims = now()+rotationPeriod, 0
		return nil
	}
	return err
}
