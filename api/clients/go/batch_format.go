package coordd

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"strconv"
	"strings"
)

const batchItemBytes = 16 << 10 // A larger call gains nothing from a batch.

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
func (r *request) batchItem() []byte {
	item := appendJSON(append(make([]byte, 0, 256), `{"op":`...), r.name)
	if r.key != "" {
		item = appendJSON(append(item, `,"idempotency_key":`...), r.key)
	}
	if r.fence != "" {
		item = appendJSON(append(item, `,"fence":`...), r.fence)
	}
	for name, value := range r.arguments {
		if name == "op" || name == "idempotency_key" || name == "fence" {
			return nil
		}
		if value == nil && r.rawBody != "" { // A query cannot express nil, so a retry would fail.
			return nil
		}
		item = append(appendJSON(append(item, ','), name), ':')
		if item = appendJSON(item, value); item == nil || len(item) > batchItemBytes {
			return nil
		}
	}
	return append(item, '}')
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
	case binary:
		return append(append(append(text, `{"base64":"`...), base64.StdEncoding.EncodeToString(value.Base64)...), `"}`...)
	}
	encoded, err := encodeJSON(value)
	if err != nil {
		return nil
	}
	return append(text, encoded...)
}

func batchBody(calls []*batchedCall) string {
	var body strings.Builder
	body.Grow(len(calls) * 256)
	separator := `{"requests":[`
	for _, call := range calls {
		body.WriteString(separator)
		body.Write(call.item)
		separator = ","
	}
	body.WriteString("]}")
	return body.String()
}

// distribute gives each call its part of the response.
func distribute(whole outcome, calls []*batchedCall) error {
	var parts struct {
		Responses []struct {
			Status     int             `json:"status"`
			RetryAfter int             `json:"retry_after"`
			Body       json.RawMessage `json:"body"`
		} `json:"responses"`
	}
	if json.Unmarshal(whole.body, &parts) != nil || len(parts.Responses) != len(calls) {
		return errors.New("the response does not match the batch")
	}
	for i, part := range parts.Responses {
		calls[i].result = outcome{status: part.Status, header: whole.header, body: part.Body, sent: true, validated: true}
		if part.RetryAfter > 0 {
			calls[i].result.header = whole.header.Clone()
			calls[i].result.header.Set("Retry-After", strconv.Itoa(part.RetryAfter))
		}
	}
	return nil
}
