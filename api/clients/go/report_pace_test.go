package coordd

import "testing"

func TestOnlyABurstDelaysTheNextRequestOfAWorker(t *testing.T) {
	for added, gathers := range map[int]bool{1: false, 3: false, 4: true} {
		var pace reportPace
		if pace.started(0, added); (pace.gatherUntil > 0) != gathers {
			t.Errorf("after %d tasks, gathering should be %v", added, gathers)
		}
	}
}
