package coordd

import (
	"testing"
	"time"
)

const burstStart = time.Hour

// afterBatch returns the pace of a lane whose callers have just got their responses.
func afterBatch(calls int) *burstPace {
	var pace burstPace
	pace.sent(burstStart, calls)
	pace.answered(burstStart, calls)
	return &pace
}

func TestABatchWaitsUntilTheLastCallerOfABurstIsBack(t *testing.T) {
	pace := afterBatch(8)
	allBack := pace.awaited(burstStart, 2)
	for back := 0; back < 8; back++ {
		if allBack == nil || isClosed(allBack) {
			t.Fatalf("the batch does not wait, although only %d callers are back", back)
		}
		pace.queued(burstStart)
	}
	if !isClosed(allBack) || pace.awaited(burstStart, 10) != nil {
		t.Error("the batch still waits")
	}
}

func TestWhichBatchesWaitForCallers(t *testing.T) {
	enqueue, cancelled, put := &batchedCall{queue: "q"}, &batchedCall{queue: "q", withdrawn: true}, &batchedCall{}
	for name, each := range map[string]struct {
		previous, senders int
		later             time.Duration
		queue             []*batchedCall
		waits             bool
	}{
		"two enqueues":        {8, 1, 0, []*batchedCall{enqueue, enqueue}, true},
		"a lone enqueue":      {8, 1, 0, []*batchedCall{enqueue}, false},
		"a cancelled enqueue": {8, 1, 0, []*batchedCall{enqueue, cancelled}, false},
		"other writes":        {8, 1, 0, []*batchedCall{put, put}, false},
		"full batches":        {8, 2, 0, []*batchedCall{enqueue, enqueue}, false},
		"after a small batch": {directCalls - 1, 1, 0, []*batchedCall{enqueue, enqueue}, false},
		"an unrelated burst":  {8, 1, burstLimit, []*batchedCall{enqueue, enqueue}, false},
	} {
		l := &lane{queue: each.queue, batches: each.senders, burst: *afterBatch(each.previous)}
		if waits := l.awaited(burstStart+each.later) != nil; waits != each.waits {
			t.Errorf("%s: waiting is %v", name, waits)
		}
	}
}

func TestAWaitEndsIfAnotherSenderTakesTheCalls(t *testing.T) {
	pace := afterBatch(8)
	allBack := pace.awaited(burstStart, 2)
	if pace.sent(burstStart, 2); !isClosed(allBack) {
		t.Error("the sender still waits")
	}
}

func TestOnlyTheFirstLoneEnqueueAfterABurstLooksForCompany(t *testing.T) {
	pace := afterBatch(8)
	for _, expected := range []bool{true, false} {
		if pace.queued(burstStart); pace.continues(burstStart, 1) != expected {
			t.Errorf("gathering should be %v", expected)
		}
		pace.sent(burstStart, 1)
	}
}

func TestCallersThatStayAwaySuspendTheWaiting(t *testing.T) {
	pace := afterBatch(8)
	pace.missed(burstStart)
	for _, later := range []time.Duration{burstDoubt - 1, burstDoubt} {
		pace.sent(burstStart+later, 8)
		pace.answered(burstStart+later, 8)
		if waits := pace.awaited(burstStart+later, 2) != nil; waits != (later == burstDoubt) {
			t.Errorf("after %v, waiting is %v", later, waits)
		}
	}
}
