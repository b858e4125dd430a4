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

func TestWhichBatchesDoNotWaitForCallers(t *testing.T) {
	for name, allBack := range map[string]<-chan struct{}{
		"a lone call":         afterBatch(8).awaited(burstStart, 1),
		"a full batch":        afterBatch(8).awaited(burstStart, batchCalls),
		"after a small batch": afterBatch(directCalls-1).awaited(burstStart, 2),
		"long after a burst":  afterBatch(8).awaited(burstStart+burstEcho, 2),
	} {
		if allBack != nil {
			t.Errorf("%s waits", name)
		}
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
