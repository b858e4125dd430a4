package main

import (
	"context"
	"fmt"
	"log"

	"coordd"
)

func main() {
	client, err := coordd.New(coordd.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	web, err := client.Discover(context.Background(), "web", coordd.DiscoverOptions{})
	if err != nil {
		log.Fatal(err)
	}
	if member, ok := web.Pick(); ok {
		fmt.Println(member.Address)
	}
}
