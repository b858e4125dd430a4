//go:build task_rates

// Task_rates processes tasks with coordd, its pipe, Asynq or bare Redis.
// ../secured/README.md describes the arguments and the input.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"log"
	"math/rand"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"coordd"

	"github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"
)

const concurrency, smallBytes, largeBytes = 16, 100, 20_000

// An enqueue adds one task for the caller with that number.
type enqueue func(caller int, payload string)

var (
	ctx, began = context.Background(), time.Now()
	handled    = make(chan string, 1<<16) // The payloads
)

func must[T any](result T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return result
}

func connect(address, ca, secret, queue string) (*coordd.Client, enqueue) {
	c := must(coordd.New(coordd.Config{URLs: []string{"https://" + address}, CA: ca, Token: secret}))
	return c, func(_ int, payload string) { must(c.Enqueue(ctx, queue, payload)) }
}

func openCoordd(address, ca, secret string) enqueue {
	c, add := connect(address, ca, secret, "bench-go")
	handle := func(_ context.Context, task *coordd.Task[string]) (any, error) {
		handled <- task.Payload
		return nil, nil
	}
	go func() { must(0, coordd.Work(ctx, c, "bench-go", coordd.WorkOptions{Concurrency: concurrency}, handle)) }()
	return add
}

// openPipe starts one wrapper for each slot. They exit when this program closes their pipes.
func openPipe(address, ca, secret string) enqueue {
	for range concurrency {
		wrapper := exec.Command(os.Getenv("TEST_COORDD"), "work", "bench-pipe", "--pipe", "--endpoints", "https://"+address, "--ca", ca)
		wrapper.Env = append(os.Environ(), "COORDD_ACCESS_TOKEN="+secret)
		answers, tasks := must(wrapper.StdinPipe()), json.NewDecoder(must(wrapper.StdoutPipe()))
		must(0, wrapper.Start())
		go func() {
			for {
				var task struct{ Payload string }
				must(0, tasks.Decode(&task))
				must(fmt.Fprintln(answers, "done"))
				handled <- task.Payload
			}
		}()
	}
	_, add := connect(address, ca, secret, "bench-pipe")
	return add
}

func trusting(ca string) *tls.Config {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(must(os.ReadFile(ca)))
	return &tls.Config{RootCAs: roots}
}

func openAsynq(address, ca, secret string) enqueue {
	options := asynq.RedisClientOpt{Addr: address, TLSConfig: trusting(ca), Username: "bench", Password: secret, PoolSize: 40}
	config := asynq.Config{Concurrency: concurrency, TaskCheckInterval: 5 * time.Millisecond, LogLevel: asynq.ErrorLevel}
	must(0, asynq.NewServer(options, config).Start(asynq.HandlerFunc(func(_ context.Context, task *asynq.Task) error {
		handled <- string(task.Payload())
		return nil
	})))
	c := asynq.NewClient(options)
	return func(_ int, payload string) { must(c.Enqueue(asynq.NewTask("bench", []byte(payload)))) }
}

func openRedis(address, ca, secret string) enqueue {
	options := &redis.Options{Addr: address, TLSConfig: trusting(ca), Username: "bench", Password: secret}
	c := must(redis.NewClient(options).AutoPipeline())
	return func(caller int, payload string) {
		list := "bench-go-" + strconv.Itoa(caller)
		must(c.LPush(ctx, "bench-go", payload).Result())
		task := must(c.LMove(ctx, "bench-go", list, "RIGHT", "LEFT").Result())
		must(c.LRem(ctx, list, 1, task).Result())
		handled <- task
	}
}

func closedLoop(add enqueue, callers int, payload string, seconds float64) float64 {
	var done atomic.Int64
	var running sync.WaitGroup
	start := time.Now()
	for caller := range callers {
		running.Go(func() {
			for more := true; more; more = time.Since(start).Seconds() < seconds {
				add(caller, payload)
				<-handled
				done.Add(1)
			}
		})
	}
	running.Wait()
	return float64(done.Load()) / time.Since(start).Seconds()
}

func nowMs() float64 { return time.Since(began).Seconds() * 1000 }

// arrivals returns the rate and the latencies. Each payload is the time of its call.
func arrivals(add enqueue, perSecond int, seconds float64) []any {
	start, count := time.Now(), max(int(float64(perSecond)*seconds), 1)
	go func() {
		for left, due := count, start; left > 0; left-- {
			due = due.Add(time.Duration(rand.ExpFloat64() / float64(perSecond) * float64(time.Second)))
			time.Sleep(time.Until(due))
			go add(0, fmt.Sprintf("%0*f", smallBytes, nowMs()))
		}
	}()
	results := make([]any, 1+count)
	for i := range count {
		called := must(strconv.ParseFloat(<-handled, 64))
		results[1+i] = nowMs() - called
	}
	results[0] = float64(count) / time.Since(start).Seconds()
	return results
}

func main() {
	systems := map[string]func(string, string, string) enqueue{
		"Coordd": openCoordd, "Pipe": openPipe, "Asynq": openAsynq, "Redis": openRedis,
	}
	add := systems[os.Args[1]](os.Args[2], os.Args[3], os.Args[4])
	for {
		var work string
		var callers, clients int
		var seconds float64
		if _, err := fmt.Scanln(&work, &callers, &clients, &seconds); err != nil {
			return
		}
		if work == "arrivals" {
			fmt.Println(arrivals(add, callers, seconds)...)
		} else {
			size := map[string]int{"small": smallBytes, "large": largeBytes}[work]
			fmt.Println(closedLoop(add, callers, strings.Repeat("0123456789", size/10), seconds))
		}
	}
}
