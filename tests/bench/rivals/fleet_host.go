//go:build fleet_host

// Fleet_host is the counterpart of ../fleet/host.go for etcd, with the same arguments, variables, commands and answers.
//
// A program has one client and one session, to which its mutex and its member key belong. It mirrors three groups and the tasks
// of its own. A task names the one program that deletes it, so the programs do not compete as coordd's workers do.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
)

const (
	sessionSeconds   = 15
	grantsPerSession = 2
	surge            = 5
)

var lost, started atomic.Int64

type program struct {
	client  *clientv3.Client
	session *concurrency.Session
	stopped atomic.Bool
	lists   [3]sync.Map
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func newClient() *clientv3.Client {
	config := clientv3.Config{Endpoints: strings.Split(os.Getenv("COORDD_ENDPOINTS"), ","), Logger: zap.NewNop()}
	if file := os.Getenv("COORDD_CA"); file != "" {
		pem, err := os.ReadFile(file)
		check(err)
		// The other host uses this key exchange too. The default of this module is more expensive.
		config.TLS = &tls.Config{RootCAs: x509.NewCertPool(), CurvePreferences: []tls.CurveID{tls.X25519, tls.CurveP256}}
		config.TLS.RootCAs.AppendCertsFromPEM(pem)
	}
	client, err := clientv3.New(config)
	check(err)
	return client
}

// insist repeats a call until it succeeds or the program stops, because etcd's client does not retry writes.
func (p *program) insist(call func(context.Context) error) {
	for !p.stopped.Load() && call(p.client.Ctx()) != nil {
		time.Sleep(time.Second / 4)
	}
}

func (p *program) do(operation clientv3.Op) (response clientv3.OpResponse) {
	p.insist(func(ctx context.Context) (err error) {
		response, err = p.client.Do(ctx, operation)
		return err
	})
	return response
}

// mirror reports the keys with the prefix, and then their changes in the background. A deleted key has an empty value.
func (p *program) mirror(prefix string, report func(name, value string)) {
	present := p.do(clientv3.OpGet(prefix, clientv3.WithPrefix())).Get()
	for _, each := range present.Kvs {
		report(string(each.Key[len(prefix):]), string(each.Value))
	}
	go func(next int64) {
		for response := range p.client.Watch(p.client.Ctx(), prefix, clientv3.WithPrefix(), clientv3.WithRev(next)) {
			for _, event := range response.Events {
				report(string(event.Kv.Key[len(prefix):]), string(event.Kv.Value))
			}
		}
	}(present.Header.Revision + 1)
}

func start(groups, group, place int) *program {
	p := &program{client: newClient()}
	p.insist(func(context.Context) (err error) {
		p.session, err = concurrency.NewSession(p.client, concurrency.WithTTL(sessionSeconds))
		return err
	})
	context.AfterFunc(p.session.Ctx(), func() {
		if !p.stopped.Load() {
			lost.Add(grantsPerSession)
		}
	})
	p.insist(concurrency.NewMutex(p.session, fmt.Sprintf("locks/%d/%d", group, place)).Lock)
	member, tasks := fmt.Sprintf("groups/%d/%d", group, started.Add(1)), fmt.Sprintf("tasks/%d/", group)
	p.do(clientv3.OpPut(member, fmt.Sprint("192.0.2.1:", 1024+place), clientv3.WithLease(p.session.Lease())))
	p.mirror(tasks, func(name, worker string) {
		if worker == strconv.Itoa(place) {
			p.do(clientv3.OpDelete(tasks + name))
		}
	})
	for i := range p.lists {
		p.mirror(fmt.Sprintf("groups/%d/", (group+groups*len(p.lists)-1-i)%groups), func(name, value string) {
			if value == "" {
				p.lists[i].Delete(name)
			} else {
				p.lists[i].Store(name, value)
			}
		})
	}
	return p
}

func (p *program) stop() {
	p.stopped.Store(true)
	_ = p.session.Close() // The session may have expired.
	_ = p.client.Close()
}

func (p *program) lacks(probe string) bool {
	for i := range p.lists {
		if value, _ := p.lists[i].Load("probe"); value != probe {
			return true
		}
	}
	return false
}

func deploy(groups, group int, programs []*program) {
	var pending sync.WaitGroup
	slots := make(chan bool, surge)
	for place, old := range programs {
		slots <- true
		pending.Go(func() {
			if old != nil {
				old.stop()
			}
			programs[place] = start(groups, group, place)
			<-slots
		})
	}
	pending.Wait()
}

func main() {
	var groups, size, number int
	var command string
	_, err := fmt.Sscan(strings.Join(os.Args[1:], " "), &groups, &size)
	check(err)
	fleet := make([]*program, groups*size)
	for {
		if _, err := fmt.Scanln(&command, &number); err != nil {
			return
		}
		if command == "deploy" {
			deploy(groups, number, fleet[number*size:][:size])
		}
		probe := strconv.Itoa(number)
		outdated := slices.ContainsFunc(fleet, func(p *program) bool { return p != nil && p.lacks(probe) })
		fmt.Printf(`{"lost": %d, "current": %t}`+"\n", lost.Load(), !outdated)
	}
}
