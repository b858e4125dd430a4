package coordd_test

import (
	"context"
	"encoding/json"
	"testing"

	"coordd"
	"coordd/coorddtest"
)

func TestEachTaskOfAClaimHasItsOwnData(t *testing.T) {
	c, payloads := coorddtest.Start(t).Client, []string{"a", "b", "c"}
	_, err := coordd.EnqueueMany(background, c, "q", payloads)
	expect(t, err)
	ctx, stop := context.WithCancel(background)
	tasks, ended := make(chan *coordd.Task[string], len(payloads)), make(chan error)
	go func() {
		ended <- coordd.Work(ctx, c, "q", coordd.WorkOptions{Concurrency: len(payloads)},
			func(_ context.Context, task *coordd.Task[string]) (any, error) {
				tasks <- task
				return nil, nil
			})
	}()
	for range payloads {
		var data struct{ ID, Payload string }
		task := <-tasks
		if expect(t, json.Unmarshal(task.Data(), &data)); data.ID != task.ID || data.Payload != task.Payload {
			t.Errorf("task %s with the payload %q has the data %s", task.ID, task.Payload, task.Data())
		}
	}
	stop()
	expect(t, <-ended)
}
