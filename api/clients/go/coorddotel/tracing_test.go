package coorddotel_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"coordd"
	"coordd/coorddotel"
	"coordd/coorddtest"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"
)

func TestEachAttemptIsAChildOfItsEnqueue(t *testing.T) {
	recorder := tracetest.NewSpanRecorder()
	provider := sdk.NewTracerProvider(sdk.WithSpanProcessor(recorder))
	node := coorddtest.Start(t)
	c := node.Connect(coordd.Config{Middleware: []coordd.Middleware{coorddotel.Middleware(provider)}})
	ctx, request := provider.Tracer("test").Start(context.Background(), "request")
	named := coordd.NamedTask[int, int]{Name: "greet", Queue: "mail"}
	if _, err := named.EnqueueMany(ctx, c, []int{1, 2}, coordd.WithArgument("group", "ann")); err != nil {
		t.Fatal(err)
	}
	node.DrainWith(func(ctx context.Context) error {
		return coordd.Work(ctx, c, "mail", coordd.WorkOptions{}, func(ctx context.Context, task *coordd.RawTask) (any, error) {
			if !strings.Contains(task.Headers["traceparent"], trace.SpanContextFromContext(ctx).TraceID().String()) {
				t.Errorf("the handler is not in the trace of %v", task.Headers)
			}
			return nil, coordd.Permanent(errors.New("failed"))
		})
	}, "mail")
	spans := recorder.Started()
	if len(spans) != 5 || len(recorder.Ended()) != 4 {
		t.Fatalf("%d spans have started, and %d have ended", len(spans), len(recorder.Ended()))
	}
	for i, send := range spans[1:3] {
		if send.Name() != "send mail" || send.Parent().SpanID() != request.SpanContext().SpanID() {
			t.Errorf("%s is not a child of the request", send.Name())
		}
		if process := spans[3+i]; process.Parent().SpanID() != send.SpanContext().SpanID() || process.Status().Code != codes.Error {
			t.Errorf("%s is not a failed child of its enqueue", process.Name())
		}
		for _, wanted := range []attribute.KeyValue{attribute.String("coordd.task.name", "greet"), attribute.String("coordd.task.group", "ann")} {
			if !slices.Contains(send.Attributes(), wanted) || !slices.Contains(spans[3+i].Attributes(), wanted) {
				t.Errorf("a span lacks %v", wanted)
			}
		}
		if !slices.Contains(spans[3+i].Attributes(), attribute.Int64("coordd.task.attempt", 1)) {
			t.Error("a span lacks the attempt")
		}
	}
}
