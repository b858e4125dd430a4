package coordd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
)

// Test for these errors with errors.Is.
var (
	// ErrHeld means that another client holds the lock or leads the election. HeldError has the details.
	ErrHeld = errors.New("coordd: held by another client")
	// ErrLost means that a grant has ended or may end soon, so its work must stop. LostError has the details.
	ErrLost = errors.New("coordd: grant lost")
	// ErrRefused means that the cluster rejected the request and changed nothing. RefusedError has the details.
	ErrRefused = errors.New("coordd: request rejected")
	// ErrUnavailable means that no node could serve the request. It was certainly not executed.
	ErrUnavailable = errors.New("coordd: cluster unavailable")
	// ErrUnknown means that the request may have been executed. UnknownError has its idempotency key.
	ErrUnknown = errors.New("coordd: outcome unknown")
	// ErrInvalid means that the library rejected an argument or a setting, and sent nothing.
	ErrInvalid = errors.New("coordd: invalid argument")
	// ErrClosed means that the client has been closed.
	ErrClosed = errors.New("coordd: the client is closed")
	// ErrNotModified means that a read with "since" and "wait" ended without a change.
	ErrNotModified = errors.New("coordd: not modified")
)

// A Problem is the error response of a node.
type Problem struct {
	Status int             `json:"status"`
	Code   string          `json:"code"`
	Detail string          `json:"detail"`
	Body   json.RawMessage `json:"-"` // The whole response, which may have more fields.
}

func (p Problem) describe() string { return fmt.Sprintf("%s (%d %s)", p.Detail, p.Status, p.Code) }

// A Holder holds a lock as Owner, or leads an election as Candidate.
type Holder struct {
	Owner     string `json:"owner"`
	Candidate string `json:"candidate"`
	Token     int64  `json:"token"`
}

// HeldError matches ErrHeld. Holder is empty if the node reported none.
type HeldError struct {
	Problem
	Holder Holder
}

func (e *HeldError) Error() string        { return "coordd: " + e.describe() }
func (e *HeldError) Is(target error) bool { return target == ErrHeld }

// RefusedError matches ErrRefused. Code identifies the cause.
type RefusedError struct{ Problem }

func (e *RefusedError) Error() string        { return "coordd: " + e.describe() }
func (e *RefusedError) Is(target error) bool { return target == ErrRefused }

// LostError matches ErrLost.
type LostError struct {
	Name   string // The name of the grant.
	Reason string
	code   string // The error code with which a node reported the loss.
}

func (e *LostError) Error() string        { return fmt.Sprintf("coordd: lost %q: %s", e.Name, e.Reason) }
func (e *LostError) Is(target error) bool { return target == ErrLost }

// UnknownError matches ErrUnknown. Repeat the request with IdempotencyKey within 10 minutes to learn its outcome.
type UnknownError struct {
	IdempotencyKey string
	message        string
	interruption   error
}

func (e *UnknownError) Error() string        { return "coordd: " + e.message }
func (e *UnknownError) Is(target error) bool { return target == ErrUnknown }

// Unwrap returns the error of the context if the context interrupted the request.
func (e *UnknownError) Unwrap() error { return e.interruption }

func invalid(format string, arguments ...any) error {
	return fmt.Errorf("%w: %w", ErrInvalid, fmt.Errorf(format, arguments...))
}

// refusal returns the problem of a RefusedError, and an empty problem for any other error.
func refusal(err error) Problem {
	var refused *RefusedError
	if err != nil && errors.As(err, &refused) {
		return refused.Problem
	}
	return Problem{}
}

// grantEnded reports whether the response to a renewal or release proves that the grant no longer exists.
func grantEnded(err error) bool {
	status := refusal(err).Status
	return status == 404 || status == 409 || status == 410
}

func unreachable(err error) bool { return errors.Is(err, ErrUnavailable) || errors.Is(err, ErrUnknown) }

// interruption returns nil while ctx is active, and then an error that matches both its error and its cause.
func interruption(ctx context.Context) error {
	err := ctx.Err()
	if err == nil {
		return nil
	}
	cause := context.Cause(ctx)
	if cause == ErrClosed || errors.Is(cause, err) {
		return cause
	}
	return fmt.Errorf("%w: %w", err, cause)
}

// loopResult is what a loop returns after ctx has ended. Cancellation is the normal way to stop, so it is not an error.
func loopResult(ctx context.Context) error {
	if cause := context.Cause(ctx); ctx.Err() == context.Canceled && cause != ErrClosed && !errors.Is(cause, ErrLost) {
		return nil
	}
	return interruption(ctx)
}
