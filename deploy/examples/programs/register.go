package main

import (
	"context"
	"log"
	"os"
	"os/signal"
	"syscall"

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

	host, _ := os.Hostname()
	options := coordd.MemberOptions{Address: "10.0.0.1:8080"}
	err = client.Member(ctx, "web", host, options, func(ctx context.Context, me *coordd.Member) error {
		<-ctx.Done() // SIGTERM has arrived, or another process has taken this ID.
		me.Drain(0)  // Stop the server after this call.
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
}
