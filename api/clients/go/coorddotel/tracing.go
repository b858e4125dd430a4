// Package coorddotel carries an OpenTelemetry trace from the producer of a task to its worker.
// It is a separate module, so that the client itself has no dependencies.
package coorddotel

import (
	"context"
	"encoding/json"

	"coordd"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
)

const system = "coordd"
const messageID = attribute.Key("messaging.message.id")

// Middleware records the span "send QUEUE" for each enqueued task, and its child "process QUEUE" for each attempt.
// The task carries the W3C headers traceparent, tracestate and baggage.
func Middleware(provider trace.TracerProvider) coordd.Middleware {
	tracer := provider.Tracer(system)
	propagator := propagation.NewCompositeTextMapPropagator(propagation.TraceContext{}, propagation.Baggage{})
	start := func(ctx context.Context, verb, queue string, kind trace.SpanKind, task ...attribute.KeyValue) (context.Context, trace.Span) {
		return tracer.Start(ctx, verb+" "+queue, trace.WithSpanKind(kind), trace.WithAttributes(task...), trace.WithAttributes(
			attribute.String("messaging.system", system), attribute.String("messaging.destination.name", queue)))
	}
	return coordd.Middleware{
		Enqueue: func(ctx context.Context, task *coordd.NewTask, next func(context.Context) error) error {
			named, _ := task.Payload.(coordd.Named[any])
			ctx, span := start(ctx, "send", task.Queue, trace.SpanKindProducer, describe(named.Task, task.Group)...)
			defer span.End()
			propagator.Inject(ctx, carrier(task.Headers))
			err := next(ctx)
			span.SetAttributes(messageID.String(task.ID))
			return record(span, err)
		},
		Handle: func(ctx context.Context, task *coordd.RawTask, next func(context.Context) (any, error)) (any, error) {
			var named struct{ Task string }
			_ = json.Unmarshal(task.Payload, &named) // Other payloads have no name.
			attributes := append(describe(named.Task, task.Claim.Group), attribute.Int64("coordd.task.attempt", task.Attempt))
			ctx, span := start(propagator.Extract(ctx, carrier(task.Headers)), "process", task.Queue, trace.SpanKindConsumer, attributes...)
			defer span.End()
			span.SetAttributes(messageID.String(task.ID))
			result, err := next(ctx)
			return result, record(span, err)
		},
	}
}

func describe(name, group string) (attributes []attribute.KeyValue) {
	if name != "" {
		attributes = append(attributes, attribute.String("coordd.task.name", name))
	}
	if group != "" {
		attributes = append(attributes, attribute.String("coordd.task.group", group))
	}
	return attributes
}

func record(span trace.Span, err error) error {
	if err != nil {
		span.RecordError(err)
		span.SetStatus(codes.Error, err.Error())
	}
	return err
}

type carrier map[string]string

func (c carrier) Get(name string) string { return c[name] }
func (c carrier) Set(name, value string) { c[name] = value }

func (c carrier) Keys() (names []string) {
	for name := range c {
		names = append(names, name)
	}
	return names
}
