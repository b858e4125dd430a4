// Recipes lets several clients compete for clientv3's mutex and election, and exits with an error if two of them ever
// succeed at the same time. Its arguments are the endpoints. It runs until its standard input ends.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

var holders, leaders, increments, watched atomic.Int64
var stopping atomic.Bool

func require(condition bool, problem ...any) {
	if !condition {
		log.Fatalln(problem...)
	}
}

// retry repeats an idempotent step. A step may fail while the cluster has no leader.
func retry(step func(context.Context) error) {
	for attempt := 1; ; attempt++ {
		ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
		err := step(ctx)
		cancel()
		if err == nil {
			return
		}
		require(attempt < 100, "giving up:", err)
		log.Println("retrying:", err)
		time.Sleep(100 * time.Millisecond)
	}
}

func connect() *clientv3.Client {
	client, err := clientv3.New(clientv3.Config{Endpoints: os.Args[1:], DialTimeout: time.Minute, RejectOldCluster: true})
	require(err == nil, err)
	return client
}

// increment reads and writes the counter without a comparison, so only the mutex prevents a lost update.
func increment(session *concurrency.Session, name string) {
	client, mutex, count := session.Client(), concurrency.NewMutex(session, "mutex"), int64(0)
	retry(mutex.Lock)
	require(holders.Add(1) == 1, "two clients hold the mutex")
	retry(func(ctx context.Context) error {
		response, err := client.Get(ctx, "counter")
		if err == nil && response.Count > 0 {
			count, err = strconv.ParseInt(string(response.Kvs[0].Value), 10, 64)
		}
		return err
	})
	require(increments.Add(1) == count+1, "an increment was lost at", count)
	retry(func(ctx context.Context) error {
		response, err := client.Txn(ctx).If(mutex.IsOwner()).Then(clientv3.OpPut("counter", fmt.Sprint(count+1))).Commit()
		require(err != nil || response.Succeeded, "the holder has lost the mutex")
		return err
	})
	fmt.Println("locked", name)
	time.Sleep(20 * time.Millisecond)
	holders.Add(-1)
	retry(mutex.Unlock)
}

func lead(session *concurrency.Session, name string) {
	election := concurrency.NewElection(session, "election")
	retry(func(ctx context.Context) error { return election.Campaign(ctx, "new") })
	require(leaders.Add(1) == 1, "two clients lead")
	retry(func(ctx context.Context) error { return election.Proclaim(ctx, name) })
	retry(func(ctx context.Context) error {
		response, err := election.Leader(ctx)
		require(err != nil || string(response.Kvs[0].Value) == name, "the election shows another leader")
		return err
	})
	fmt.Println("elected", name)
	time.Sleep(20 * time.Millisecond)
	leaders.Add(-1)
	retry(election.Resign)
}

func compete(round func(*concurrency.Session, string), name string, finished *sync.WaitGroup) {
	session, err := concurrency.NewSession(connect(), concurrency.WithTTL(20))
	require(err == nil, err)
	for !stopping.Load() {
		round(session, name)
		select {
		case <-session.Done():
			log.Fatalln("the session of", name, "has expired")
		default:
		}
	}
	require(session.Close() == nil, "the session cannot be closed")
	finished.Done()
}

// watch checks that every version of the counter arrives once and in order.
func watch() {
	version := int64(0)
	for response := range connect().Watch(context.Background(), "counter", clientv3.WithRev(1)) {
		require(response.Err() == nil, response.Err())
		for _, event := range response.Events {
			version++
			require(event.Kv.Version == version, "the watch has a gap at version", version)
			count, _ := strconv.ParseInt(string(event.Kv.Value), 10, 64)
			watched.Store(count)
		}
	}
	log.Fatalln("the watch has ended")
}

func main() {
	var finished sync.WaitGroup
	go watch()
	for _, name := range []string{"ann", "bob", "cy"} {
		finished.Add(2)
		go compete(increment, name, &finished)
		go compete(lead, name, &finished)
	}
	io.Copy(io.Discard, os.Stdin)
	stopping.Store(true)
	finished.Wait()
	for watched.Load() != increments.Load() {
		time.Sleep(10 * time.Millisecond)
	}
}
