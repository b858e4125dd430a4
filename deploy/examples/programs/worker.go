package main

import (
	"context"
	"errors"
	"log"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"coordd"
)

type Mail struct {
	To string `json:"to"`
}

// The library cancels ctx if another worker may get the task.
func send(ctx context.Context, task *coordd.Task[Mail]) (any, error) {
	if !strings.Contains(task.Payload.To, "@") {
		return nil, coordd.Permanent(errors.New("invalid address"))
	}
	return "sent to " + task.Payload.To, nil
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	client, err := coordd.New(coordd.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	err = coordd.Work(ctx, client, "mail", coordd.WorkOptions{Concurrency: 8, Grace: 20 * time.Second}, send)
	if err != nil {
		log.Fatal(err)
	}
}
