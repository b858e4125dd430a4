package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"coordd"
)

func main() {
	client, err := coordd.New(coordd.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	options := coordd.LockOptions{TTL: 15 * time.Second, Wait: coordd.NoWait}
	err = client.WithLock(context.Background(), "billing", options, func(ctx context.Context, held *coordd.Grant) error {
		for _, step := range []string{"collect", "charge", "notify"} {
			if _, err := client.Put(ctx, "billing/step", []byte(step), coordd.WithFence(held)); err != nil {
				return err
			}
			fmt.Println(step)
		}
		return nil
	})
	if errors.Is(err, coordd.ErrHeld) {
		fmt.Println("another host is running the job")
	} else if err != nil {
		log.Fatal(err)
	}
}
