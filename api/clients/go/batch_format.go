package coordd

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"strconv"
	"strings"
)

const (
	batchItemBytes = 16 << 10 // A larger call gains nothing from a batch.
	groupItemBytes = 32 << 10 // An enqueue may be larger, because it shares the log entry of its group.
)

// batchable reports whether the request is a first attempt that does not wait, at a write or at a plain read of one object.
func (r *request) batchable() bool {
	switch r.name {
	case "queue.claim", claimAny, "queue.next", "queue.enqueue_many", "batch": // These are batches themselves.
		return false
	}
	plainRead := len(r.arguments) == 1 && strings.HasSuffix(r.name, ".get") && strings.HasSuffix(r.path, "}")
	return (r.keyed || plainRead) && r.wait == 0 && r.err == nil && !r.doubtful() && !strings.Contains(r.fence, "%")
}

// batchItem returns the request as an element of a batch, or nil if it must be sent singly.
// The task is the end of the item after the queue, which comes from groupQueue.
func (r *request) batchItem(queue string) (item, task []byte) {
	item = appendJSON(append(make([]byte, 0, 256), `{"op":`...), r.name)
	if r.key != "" {
		item = appendJSON(append(item, `,"idempotency_key":`...), r.key)
	}
	if r.fence != "" {
		item = appendJSON(append(item, `,"fence":`...), r.fence)
	}
	maxBytes := batchItemBytes
	if queue != "" {
		maxBytes = groupItemBytes
		if item = appendJSON(append(item, `,"queue":`...), queue); item == nil {
			return nil, nil
		}
	}
	head := len(item)
	for name, value := range r.arguments {
		if queue != "" && name == "queue" {
			continue
		}
		if name == "op" || name == "idempotency_key" || name == "fence" {
			return nil, nil
		}
		if value == nil && r.rawBody != "" { // A query cannot express nil, so a retry would fail.
			return nil, nil
		}
		item = append(appendJSON(append(item, ','), name), ':')
		if item = appendJSON(item, value); item == nil || len(item) > maxBytes {
			return nil, nil
		}
	}
	item = append(item, '}')
	return item, bytes.TrimPrefix(item[head:], []byte{','})
}

// appendJSON avoids reflection for the most common values. It returns nil if the value cannot be encoded.
func appendJSON(text []byte, value any) []byte {
	switch value := value.(type) {
	case string:
		if printableASCII(value) && !strings.ContainsAny(value, `"\`) {
			return append(append(append(text, '"'), value...), '"')
		}
	case int64:
		return strconv.AppendInt(text, value, 10)
	case duration:
		return appendJSON(text, value.String())
	case document: // The encoder would scan the result of MarshalJSON once more.
		return appendJSON(text, value.value)
	case binary:
		return append(append(append(text, `{"base64":"`...), base64.StdEncoding.EncodeToString(value.Base64)...), `"}`...)
	}
	encoded, err := encodeJSON(value)
	if err != nil {
		return nil
	}
	return append(text, encoded...)
}

func batchBody(groups []callGroup) string {
	body, separator := make([]byte, 0, len(groups)*256), `{"requests":[`
	for _, group := range groups {
		body, separator = group.appendTo(append(body, separator...)), ","
	}
	return string(append(body, "]}"...))
}

// batchParts returns the responses to the items of a batch, or nil if they cannot be decoded.
func batchParts(whole outcome) []outcome {
	var parts struct {
		Responses []struct {
			Status     int             `json:"status"`
			RetryAfter int             `json:"retry_after"`
			Body       json.RawMessage `json:"body"`
		} `json:"responses"`
	}
	if json.Unmarshal(whole.body, &parts) != nil {
		return nil
	}
	results := make([]outcome, len(parts.Responses))
	for i, part := range parts.Responses {
		result := outcome{status: part.Status, header: whole.header, body: part.Body, sent: true, validated: true}
		if part.RetryAfter > 0 {
			result.header = whole.header.Clone()
			result.header.Set("Retry-After", strconv.Itoa(part.RetryAfter))
		}
		results[i] = result
	}
	return results
}

// distribute gives each call its part of the response.
func (l *lane) distribute(whole outcome, groups []callGroup) error {
	parts := batchParts(whole)
	if len(parts) != len(groups) {
		return errors.New("the response does not match the batch")
	}
	for i, result := range parts {
		if !groups[i].distribute(result) {
			l.mu.Lock()
			l.ungroupedUntil = now() + groupPause
			l.mu.Unlock()
		}
	}
	return nil
}
