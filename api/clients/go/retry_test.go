package coordd

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"
)

func describeVerdict(o outcome) string {
	failed, err := interpret(newRequest("txn", nil), o)
	switch {
	case errors.Is(err, ErrHeld):
		return "held"
	case errors.Is(err, ErrRefused):
		return "refused"
	case failed == nil:
		return "success"
	}
	word := func(set bool, text string) string { return map[bool]string{true: text}[set] }
	return "retry" + word(failed.doubtful, ",doubtful") + word(failed.stay, ",stay") + word(failed.full, ",full")
}

func describePause(pause func(draw) time.Duration) string {
	return fmt.Sprint(pause(0).Round(time.Millisecond).Milliseconds(), pause(1).Round(time.Millisecond).Milliseconds())
}

// retryStep returns the result of a line, and the position of its expected result.
func retryStep(k *keepalives, words []string) (got string, position int) {
	number := func(i int) int {
		value, _ := strconv.Atoi(words[i])
		return value
	}
	at := func(i int) time.Duration { return milliseconds(int64(number(i))) }
	switch words[0] {
	case "failure":
		return describeVerdict(outcome{err: errSilent, sent: number(1) == 1}), 2
	case "foreign":
		return describeVerdict(outcome{status: number(1), sent: true}), 2
	case "problem":
		body := fmt.Appendf(nil, `{"code": %q, "retryable": %v}`, words[2], number(3) == 1)
		return describeVerdict(outcome{status: number(1), header: http.Header{"Coord-Node": {"n1"}}, body: body, sent: true}), 4
	case "backoff":
		return describePause(func(d draw) time.Duration { return d.backoff(number(1), number(2)) }), 3
	case "stagger":
		return describePause(func(d draw) time.Duration { return d.stagger(at(1), at(2)) }), 3
	case "search":
		return describePause(func(d draw) time.Duration { return d.search(number(1), at(2)) }), 3
	case "case":
		*k = keepalives{}
	case "response":
		k.responded(number(1) == 1)
	case "silent":
		k.wentSilent(number(1) == 1, number(2) == 1, at(3))
	case "reuses":
		return map[bool]string{false: "0", true: "1"}[at(1) < k.maxIdle(at(2))], 3
	case "allows":
		if allowed := k.silence(at(1), at(2), at(3), at(4)); allowed > 0 {
			return fmt.Sprint(allowed.Milliseconds()), 5
		}
		return "probe", 5
	default:
		return "an unknown command", len(words)
	}
	return "", len(words)
}

func TestRetriesAndWaitsMatchTheCommonVectors(t *testing.T) {
	vectors, err := os.ReadFile("../../../tests/clients/retry_vectors.txt")
	if err != nil {
		t.Skip("this test needs the whole repository:", err)
	}
	var known keepalives
	for i, line := range strings.Split(string(vectors), "\n") {
		if words := strings.Fields(line); len(words) > 0 && line[0] != '#' {
			if got, position := retryStep(&known, words); got != strings.Join(words[position:], " ") {
				t.Errorf("line %d: %s: got %q", i+1, line, got)
			}
		}
	}
}
