//go:build ignore

// Mutex works while it holds a mutex of clientv3, as tests/clients/witnessed/README.md describes.
// Its arguments are the endpoints.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatalln(err)
	}
	return value
}

func main() {
	ttl := must(strconv.Atoi(os.Getenv("TTL")))
	steps := must(os.OpenFile(os.Getenv("STEPS"), os.O_WRONLY|os.O_APPEND, 0))
	// Without these pings, clientv3 never leaves a frozen node. gRPC allows no shorter interval.
	client := must(clientv3.New(clientv3.Config{
		Endpoints: os.Args[1:], DialKeepAliveTime: 10 * time.Second, DialKeepAliveTimeout: 2 * time.Second}))
	session := must(concurrency.NewSession(client, concurrency.WithTTL(ttl)))
	go func() {
		<-session.Done()
		log.Fatalln("the lease has ended")
	}()
	mutex := concurrency.NewMutex(session, os.Getenv("CONTEST"))
	if err := mutex.Lock(context.Background()); err != nil {
		// session.Close would end the program through Done before it has revoked the lease.
		must(client.Revoke(context.Background(), session.Lease()))
		log.Fatalln(err)
	}
	for {
		must(fmt.Fprintln(steps, os.Getenv("PROGRAM"), mutex.Header().Revision))
		time.Sleep(250 * time.Millisecond)
	}
}
