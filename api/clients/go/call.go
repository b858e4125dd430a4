package coordd

import (
	"context"
	"maps"
	"time"

	"coordd/api"
)

// An Option modifies one request.
type Option func(*callOptions)

type callOptions struct {
	arguments  api.Args
	key, fence *string
	grant      *Grant
	pins       []*pin
	timeout    time.Duration
	named      bool // The call enqueues a named task.
	err        error
}

// WithFence makes the cluster execute a write only while the grant is held.
// Otherwise the write fails with ErrLost.
func WithFence(g *Grant) Option {
	return func(o *callOptions) {
		if g == nil {
			o.err = invalid("WithFence needs a grant")
		} else if fence := g.Fence(); fence == "" {
			o.err = invalid("a session has no fence; use one of its locks")
		} else {
			o.grant, o.fence, o.pins = g, &fence, append(o.pins, g.pin)
		}
	}
}

// WithFenceHeader is like WithFence for a value of Grant.Fence, which may come from another process.
// A stale fence fails with ErrRefused and the code "fenced".
func WithFenceHeader(fence string) Option { return func(o *callOptions) { o.fence = &fence } }

// WithIdempotencyKey replaces the random key of a write, so that you can safely repeat the write after a restart.
func WithIdempotencyKey(key string) Option { return func(o *callOptions) { o.key = &key } }

// WithTimeout replaces Config.Timeout.
func WithTimeout(timeout time.Duration) Option { return func(o *callOptions) { o.timeout = timeout } }

// WithArgument sets any argument of the operation.
func WithArgument(name string, value any) Option {
	return func(o *callOptions) { o.arguments[name] = value }
}

// Call executes any operation, with retries and failover. It does not renew what it acquires.
func Call[R any](ctx context.Context, c *Client, arguments api.Operation[R], options ...Option) (R, error) {
	result := arguments.NewResult()
	err := c.Call(ctx, arguments.OperationName(), argumentsOf(arguments), result, options...)
	return *result, err
}

// Call is the untyped form of the function Call. It decodes the response into result, unless result is nil.
// An operation that returns plain text needs a *string.
func (c *Client) Call(ctx context.Context, operation string, arguments api.Args, result any, options ...Option) error {
	if len(options) == 0 { // Only options modify the arguments, so no copy is needed.
		return c.call(ctx, operation, callOptions{arguments: arguments}, result)
	}
	return c.call(ctx, operation, optionsOf(arguments, options), result)
}

func optionsOf(arguments api.Args, options []Option) callOptions {
	o := callOptions{arguments: api.Args{}}
	maps.Copy(o.arguments, arguments)
	for _, option := range options {
		option(&o)
	}
	return o
}

func (c *Client) call(ctx context.Context, operation string, o callOptions, result any) error {
	r := newRequest(operation, o.arguments)
	if err := o.applyTo(r); err != nil {
		return err
	}
	ctx, unbind := c.bind(ctx)
	defer unbind()
	response, err := c.send(ctx, r, min(either(o.timeout, c.config.Timeout), never), 0)
	text, wantsText := result.(*string)
	switch problem := refusal(err); {
	case o.grant != nil && (problem.Code == "fenced" || problem.Code == otherCluster):
		return o.grant.lose(problem.describe(), problem.Code)
	case err != nil:
		return err
	case response.status == 304:
		return ErrNotModified
	case r.returnsText && wantsText:
		*text = string(response.body)
	case result != nil && len(response.body) > 0:
		return response.decodeComplete(result)
	}
	return nil
}

func (o *callOptions) applyTo(r *request) error {
	if err := either(r.err, o.err); err != nil {
		return err
	}
	if o.timeout < 0 {
		return invalid("the timeout must not be negative")
	}
	for _, header := range []*string{o.key, o.fence} {
		if header != nil && !r.keyed {
			return invalid("%s accepts neither an idempotency key nor a fence", r.name)
		}
		if header != nil && (*header == "" || !printableASCII(*header)) {
			return invalid("an idempotency key or fence must consist of printable ASCII characters, but it is %q", *header)
		}
	}
	if o.key != nil {
		// A caller who repeats the request with its own key must find the same arguments under that key.
		r.key, r.callersKey, r.canShortenWait = *o.key, true, false
	}
	if len(o.pins) == 1 {
		r.pin = o.pins[0]
	} else if len(o.pins) > 1 {
		r.pin = jointPin(o.pins, func(each *pin) *pin { return each })
	}
	if o.fence != nil {
		r.fence = *o.fence
	}
	if o.grant != nil {
		return o.grant.Check()
	}
	return nil
}
