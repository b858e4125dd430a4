package billing

import (
	"context"
	"errors"
	"testing"
	"time"

	"coordd"
	"coordd/coorddtest"
)

var report = coordd.NamedTask[struct{}, string]{Name: "report", Queue: "reports"}

func sendReport(_ context.Context, task *coordd.Task[struct{}]) (string, error) {
	if task.Attempt <= 3 {
		return "", coordd.Retry(errors.New("the database is busy"), 30*time.Second)
	}
	return "sent", nil
}

func TestTheNightlyJobIsRetried(t *testing.T) {
	ctx, node := context.Background(), coorddtest.Start(t)
	if err := report.Schedule(ctx, node.Client, "nightly", struct{}{}, coordd.Cron("0 3 * * *", "UTC")); err != nil {
		t.Fatal(err)
	}
	node.Advance(24 * time.Hour)
	for attempt := 1; attempt <= 4; attempt++ {
		node.Drain(report.Handler(sendReport))
		node.Advance(time.Minute) // This skips the backoff.
	}
	if result, err := report.Result(ctx, node.Client, "1"); result != "sent" {
		t.Fatal(result, err)
	}
}

func TestALostLock(t *testing.T) {
	node := coorddtest.Start(t)
	err := node.Client.WithLock(context.Background(), "billing", coordd.LockOptions{}, func(ctx context.Context, _ *coordd.Grant) error {
		node.LoseNamed(coorddtest.Lock, "billing")
		return ctx.Err()
	})
	if !errors.Is(err, coordd.ErrLost) {
		t.Fatal(err)
	}
}
