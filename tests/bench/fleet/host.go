//go:build ignore

// Host runs the programs of some groups of a fleet, each with its own client. The environment configures the library.
//
// The arguments are the number of groups in the fleet, and their size. Each input line is a command:
// "deploy GROUP" starts or replaces the programs of a group, and "probe VERSION" asks whether all lists have that probe.
// The host answers each command with a line of JSON.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"coordd"
	"coordd/api"
)

const (
	discovered = 3 // The groups that a program follows.
	surge      = 5 // The programs of a group that are replaced at the same time.
)

var (
	groups, size  int
	started, lost atomic.Int64
)

type program struct {
	lists []*coordd.Discovery
	stop  func()
}

func must[T any](result T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return result
}

func groupName(number int) string { return fmt.Sprint("service-", number%groups) }

// hold counts the grant as lost if it ends before the program does.
func hold(running context.Context, grant *coordd.Grant) {
	select {
	case <-running.Done():
	case <-grant.Context().Done():
		if running.Err() == nil {
			lost.Add(1)
			log.Print(grant.Check())
			<-running.Done()
		}
	}
}

func start(group, place int) *program {
	client := must(coordd.New(coordd.Config{}))
	running, cancel := context.WithCancel(context.Background())
	service, id := groupName(group), fmt.Sprint(group, "-", started.Add(1))
	lock := must(client.Lock(running, fmt.Sprint(service, "/", place), coordd.LockOptions{}))
	joined := make(chan struct{})
	var parts sync.WaitGroup
	run := func(part func() error) {
		parts.Add(1)
		go func() {
			defer parts.Done()
			if err := part(); running.Err() == nil {
				log.Fatal("a program has ended: ", err)
			}
		}()
	}
	run(func() error {
		hold(running, lock)
		return lock.Release()
	})
	run(func() error {
		options := coordd.MemberOptions{Address: fmt.Sprint("192.0.2.1:", 1024+place)}
		return client.Member(running, service, id, options, func(_ context.Context, member *coordd.Member) error {
			close(joined)
			hold(running, member.Current())
			return nil
		})
	})
	<-joined
	run(func() error {
		return coordd.Work(running, client, service, coordd.WorkOptions{Worker: id},
			func(context.Context, *coordd.Task[any]) (any, error) { return id, nil })
	})
	p := &program{stop: func() {
		cancel()
		parts.Wait()
		client.Close()
	}}
	for i := 1; i <= discovered; i++ {
		p.lists = append(p.lists, must(client.Discover(running, groupName(group+groups*discovered-i), coordd.DiscoverOptions{})))
	}
	return p
}

func deploy(group int, programs []*program) {
	var lanes sync.WaitGroup
	for lane := 0; lane < surge; lane++ {
		lanes.Add(1)
		go func(place int) {
			defer lanes.Done()
			for ; place < size; place += surge {
				if programs[place] != nil {
					programs[place].stop()
				}
				programs[place] = start(group, place)
			}
		}(lane)
	}
	lanes.Wait()
}

// hasOutdatedList reports whether a list lacks the probe, or has the wrong number of other members.
func (p *program) hasOutdatedList(probe string) bool {
	return slices.ContainsFunc(p.lists, func(list *coordd.Discovery) bool {
		members := list.Members()
		return len(members) != size+1 || !slices.ContainsFunc(members, func(m api.GroupMember) bool { return m.Version == probe })
	})
}

func main() {
	groups, size = must(strconv.Atoi(os.Args[1])), must(strconv.Atoi(os.Args[2]))
	own := map[int][]*program{}
	var outdated []*program
	var probe string
	for {
		var command, argument string
		if _, err := fmt.Scanln(&command, &argument); err != nil {
			return
		}
		switch command {
		case "deploy":
			group := must(strconv.Atoi(argument))
			if own[group] == nil {
				own[group] = make([]*program, size)
			}
			deploy(group, own[group])
		case "probe":
			if argument != probe {
				probe, outdated = argument, nil
				for _, programs := range own {
					outdated = append(outdated, programs...)
				}
			}
			for len(outdated) > 0 && !outdated[0].hasOutdatedList(probe) {
				outdated = outdated[1:]
			}
		}
		must(0, json.NewEncoder(os.Stdout).Encode(map[string]any{"lost": lost.Load(), "current": len(outdated) == 0}))
	}
}
