package coordd

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"time"
)

const (
	// Nodes never truncate so small a stored response. It has the queue's name for each task.
	groupResponseBytes, groupTaskBytes = 800, 20
	groupPause                         = time.Minute // How long enqueues are not combined after a node has rejected a group.
)

// A callGroup is one operation of a batch: one call, or several enqueues for one queue, which cost the nodes much less that way.
// That operation is separable, so each of its calls gets a key with which it can be retried alone.
type callGroup struct {
	key   string
	calls []*batchedCall
}

// groupQueue returns the queue of an enqueue that may join a group, or "".
func (r *request) groupQueue() string {
	if r.name != "queue.enqueue" || r.callersKey || r.fence != "" || r.arguments["after"] != nil {
		return ""
	}
	queue, _ := r.arguments["queue"].(string)
	return queue
}

// formGroups needs the lane's mutex, because it assigns the keys that cancelled calls report.
func (l *lane) formGroups(calls []*batchedCall) []callGroup {
	groups, latest := make([]callGroup, 0, len(calls)), map[string]int{}
	paused := l.ungroupedUntil > 0 && now() < l.ungroupedUntil
	for i, call := range calls {
		at, found := latest[call.queue]
		if found && len(groups[at].calls) < groupResponseBytes/(groupTaskBytes+len(call.queue)) {
			groups[at].calls = append(groups[at].calls, call)
			continue
		}
		if call.queue != "" && !paused {
			latest[call.queue] = len(groups)
		}
		groups = append(groups, callGroup{call.key, calls[i : i+1 : i+1]})
	}
	for _, group := range groups {
		if len(group.calls) > 1 {
			for position, call := range group.calls {
				call.key = group.key + "/" + strconv.Itoa(position)
			}
		}
	}
	return groups
}

func (g callGroup) appendTo(body []byte) []byte {
	if len(g.calls) == 1 {
		return append(body, g.calls[0].item...)
	}
	body = fmt.Appendf(body, `{"op":"queue.enqueue_many","separable":true,"idempotency_key":%q,"queue":`, g.key)
	body = appendJSON(body, g.calls[0].queue)
	separator := `,"tasks":[{`
	for _, call := range g.calls {
		body, separator = append(append(body, separator...), call.task...), ",{"
	}
	return append(body, "]}"...)
}

// distribute gives each call its outcome. It returns false if the group was rejected, perhaps because of only one task.
func (g callGroup) distribute(part outcome) bool {
	if len(g.calls) == 1 {
		g.calls[0].result = part
		return true
	}
	var body struct {
		Code, Warning string
		Tasks         []json.RawMessage
	}
	_ = json.Unmarshal(part.body, &body)
	nodeFailed := part.status == 500 || part.status == 503 || part.status == 504 || part.status == 429 && body.Code != "queue_full"
	rejected := part.status >= 300 && !nodeFailed
	for i, call := range g.calls {
		switch call.result = part; {
		case rejected:
			call.result.status = 400 // A call with this status is sent singly.
		case len(body.Tasks) == len(g.calls):
			call.result.body, call.result.warning = body.Tasks[i], body.Warning
		case !nodeFailed:
			call.result.err = errors.New("the response does not match the tasks")
		}
	}
	return !rejected
}
