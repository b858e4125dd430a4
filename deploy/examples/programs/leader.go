package main

import (
	"context"
	"fmt"
	"log"
	"os/signal"
	"syscall"
	"time"

	"coordd"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	client, err := coordd.New(coordd.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	options := coordd.LeadOptions{Value: "10.0.0.1:8080", TTL: 15 * time.Second}
	err = client.Lead(ctx, "scheduler", options, func(ctx context.Context, term *coordd.Grant) error {
		fmt.Println("leading with token", term.Token)
		for {
			if _, err := client.Put(ctx, "scheduler/state", []byte("running"), coordd.WithFence(term)); err != nil {
				return err
			}
			select {
			case <-ctx.Done(): // The term is lost, or SIGTERM has arrived.
				return nil
			case <-time.After(time.Second):
			}
		}
	})
	if err != nil {
		log.Fatal(err)
	}
}
