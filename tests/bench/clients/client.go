// The benchmark's client for the Go library. client_asyncio.py describes the modes.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"coordd"
)

var (
	ctx      = context.Background()
	client   = must(coordd.New(coordd.Config{}))
	endpoint = os.Getenv("COORDD_ENDPOINTS")
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func post(path string) (token int64) {
	response := must(http.Post(endpoint+path, "application/json", nil))
	defer response.Body.Close()
	body := must(io.ReadAll(response.Body))
	if response.StatusCode >= 300 {
		log.Fatal(string(body))
	}
	var grant struct{ Token int64 }
	check(json.Unmarshal(body, &grant))
	return grant.Token
}

func raw() {
	token := post("/v1/locks/bench/acquire?ttl=15s")
	post(fmt.Sprint("/v1/locks/bench/release?token=", token))
}

func library() { lockAndRelease("bench") }

func lockAndRelease(name string) {
	options := coordd.LockOptions{TTL: 15 * time.Second}
	check(client.WithLock(ctx, name, options, func(context.Context, *coordd.Grant) error { return nil }))
}

func locks(pairs int) {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		pair := library
		if lines.Text() == "raw" {
			pair = raw
		}
		for number := 0; number < pairs; number++ {
			pair()
		}
		fmt.Println()
	}
}

func crowd(callers, milliseconds int) {
	value := []byte(strings.Repeat("x", 100))
	operations := map[string]func(string){"locks": lockAndRelease, "writes": func(key string) { must(client.Put(ctx, key, value)) }}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		operation, end := operations[lines.Text()], time.Now().Add(time.Duration(milliseconds)*time.Millisecond)
		var count atomic.Int64
		var running sync.WaitGroup
		running.Add(callers)
		for number := 0; number < callers; number++ {
			go func(name string) {
				defer running.Done()
				for ; time.Now().Before(end); count.Add(1) {
					operation(name)
				}
			}(fmt.Sprint("bench-", number))
		}
		running.Wait()
		fmt.Println(count.Load())
	}
}

func work(tasksPerLine int) {
	var handled atomic.Int64
	handle := func(context.Context, *coordd.Task[string]) (any, error) {
		if handled.Add(1)%int64(tasksPerLine) == 0 {
			fmt.Println()
		}
		return nil, nil
	}
	check(coordd.Work(ctx, client, "bench", coordd.WorkOptions{Concurrency: 16}, handle))
}

func hold(count, ttl int) {
	options := coordd.LockOptions{TTL: time.Duration(ttl) * time.Second}
	for number := 0; number < count; number++ {
		must(client.Lock(ctx, fmt.Sprintf("%d-%d", os.Getpid(), number), options))
	}
	fmt.Println()
	must(io.ReadAll(os.Stdin))
}

func main() {
	count := must(strconv.Atoi(os.Args[2]))
	switch os.Args[1] {
	case "locks":
		locks(count)
	case "crowd":
		crowd(count, must(strconv.Atoi(os.Args[3])))
	case "work":
		work(count)
	case "hold":
		hold(count, must(strconv.Atoi(os.Args[3])))
	}
}
