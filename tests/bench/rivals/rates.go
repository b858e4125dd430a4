//go:build rates

// Rates drives coordd or etcd with its Go library. ../secured/README.md describes the arguments and the input.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"coordd"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

// A client maps each kind of work to the function that does it once for a name.
type client map[string]func(name string)

var ctx, value = context.Background(), strings.Repeat("0123456789", 10)

func must[T any](result T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return result
}

func openCoordd(address, ca, secret string) client {
	c := must(coordd.New(coordd.Config{URLs: []string{"https://" + address}, CA: ca, Token: secret}))
	return client{
		"lock": func(name string) {
			must(0, c.WithLock(ctx, name, coordd.LockOptions{}, func(context.Context, *coordd.Grant) error { return nil }))
		},
		"write": func(name string) { must(c.Put(ctx, name, []byte(value))) },
		"read": func(name string) {
			_, found, err := c.Get(ctx, name)
			if !must(found, err) {
				log.Fatal("missing key: ", name)
			}
		},
	}
}

func trusting(ca string) *tls.Config {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(must(os.ReadFile(ca)))
	return &tls.Config{RootCAs: roots}
}

func openEtcd(address, ca, secret string) client {
	c := must(clientv3.New(clientv3.Config{Endpoints: []string{"https://" + address}, TLS: trusting(ca),
		Username: "bench", Password: secret}))
	session := must(concurrency.NewSession(c))
	return client{
		"lock": func(name string) {
			mutex := concurrency.NewMutex(session, name)
			must(0, mutex.Lock(ctx))
			must(0, mutex.Unlock(ctx))
		},
		"write": func(name string) { must(c.Put(ctx, name, value)) },
		"read":  func(name string) { _ = must(c.Get(ctx, name)).Kvs[0] },
	}
}

func rate(clients []client, work string, callers int, seconds float64) float64 {
	var done atomic.Int64
	var running sync.WaitGroup
	start := time.Now()
	for i := 0; i < callers; i++ {
		running.Add(1)
		go func(operation func(string), name string) {
			defer running.Done()
			for more := true; more; more = time.Since(start).Seconds() < seconds {
				operation(name)
				done.Add(1)
			}
		}(clients[i%len(clients)][work], fmt.Sprint("bench-", i))
	}
	running.Wait()
	return float64(done.Load()) / time.Since(start).Seconds()
}

func main() {
	open := map[string]func(string, string, string) client{"Coordd": openCoordd, "Etcd": openEtcd}[os.Args[1]]
	var clients []client
	for {
		var work string
		var callers, count int
		var seconds float64
		if _, err := fmt.Scanln(&work, &callers, &count, &seconds); err != nil {
			return
		}
		for len(clients) < count {
			clients = append(clients, open(os.Args[2], os.Args[3], os.Args[4]))
		}
		fmt.Println(rate(clients[:count], work, callers, seconds))
	}
}
