package coordd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"

	"coordd/api"
)

const (
	resultBytes, errorBytes = 65536, 16384
	shortErrorBytes         = 1024 // For an error whose report a proxy has rejected.
)

// A Task is one attempt to run a task whose payload is a T.
type Task[T any] struct {
	*Grant
	ID      string
	Payload T
	Attempt int64           // The first attempt has the number 1.
	Claim   api.ClaimedTask // Everything that the node sent, such as Progress and Inputs.
	Queue   string
	Headers map[string]string
	Nominal time.Time // The time for which a schedule created the task. It is zero for manual runs and for other tasks.
}

// A RawTask is a task whose payload has not been decoded.
type RawTask = Task[json.RawMessage]

type rawHandler = func(context.Context, *RawTask) (any, error)

func withPayload[T any](t *RawTask, payload T) *Task[T] {
	return &Task[T]{
		Grant: t.Grant, ID: t.ID, Payload: payload, Attempt: t.Attempt, Claim: t.Claim, Queue: t.Queue, Headers: t.Headers, Nominal: t.Nominal,
	}
}

// Progress stores a checkpoint, which the next attempt finds in Claim.Progress.
func (t *Task[T]) Progress(ctx context.Context, value any) error {
	return t.use(ctx, "queue.progress", t.identityWith(api.Args{"progress": document{value}}), nil)
}

// An ending is an error with which a handler chooses what happens to its task.
type ending struct {
	error
	permanent, release bool
	delay              *time.Duration
}

func (e *ending) Unwrap() error { return e.error }

// Retry returns an error that fails the attempt. The task runs again after the given time instead of the queue's backoff.
func Retry(err error, after time.Duration) error {
	if err == nil {
		err = errors.New("the handler asked for a retry")
	}
	return &ending{error: err, delay: api.Duration(max(after, 0))}
}

// Permanent returns an error that fails the task without further attempts.
func Permanent(err error) error {
	if err == nil {
		err = errors.New("the handler failed permanently")
	}
	return &ending{error: err, permanent: true}
}

// Release returns an error that puts the task back into the queue after the delay, without counting a failure.
func Release(delay time.Duration) error {
	return &ending{error: errors.New("the handler released the task"), release: true, delay: api.Duration(max(delay, 0))}
}

// A report is the end of an attempt, as an item of "done" or "failed" in a queue.next request.
type report struct {
	grant     *Grant
	alone     bool // A node has rejected a batch with this report, so it is sent by itself and without a claim.
	field     string
	item      api.Args
	size      int
	expiresAt time.Duration
}

// reportOf checks the result, so that a result that the node would reject fails only its own task and not the whole batch.
func reportOf(g *Grant, result any, failure error) *report {
	g.client.mu.Lock()
	r := &report{grant: g, field: "done", item: api.Args{"id": g.arguments["id"], "token": g.token}, expiresAt: g.expiresAt}
	g.client.mu.Unlock()
	if failure == nil {
		encoded, err := encodeJSON(result)
		if err == nil && len(encoded) > resultBytes {
			err = fmt.Errorf("it has %d bytes, and the limit is %d", len(encoded), resultBytes)
		}
		if err == nil {
			r.item["result"], r.size = json.RawMessage(encoded), len(encoded)
			return r
		}
		failure = unstorable(err)
	}
	text := errorText(fmt.Sprint(failure), "\n\t", errorBytes)
	r.field, r.size, r.item["error"] = "failed", 2*len(text), text
	end := &ending{}
	if errors.As(failure, &end); end.permanent {
		r.item["permanent"] = true
	}
	if end.delay != nil {
		r.item["retry_after"] = *end.delay
	} else {
		g.client.log().Warn("coordd: a task failed", "task", g.Name, "error", failure)
	}
	return r
}

func unstorable(cause error) error {
	return Permanent(fmt.Errorf("the handler's result cannot be stored: %w", cause))
}

// shorten gives the error the form that every cluster accepts, and returns whether that has changed it.
func (r *report) shorten() bool {
	text := r.item["error"].(string)
	r.item["error"] = errorText(text, "", shortErrorBytes)
	return r.item["error"] != text
}

// errorText replaces the unprintable characters that are not in keep, and cuts the text to limit bytes.
func errorText(text, keep string, limit int) string {
	text = strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) || strings.ContainsRune(keep, r) {
			return r
		}
		return ' '
	}, text)
	return strings.ToValidUTF8(text[:min(len(text), limit)], "")
}
