package coordd

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"coordd/api"
)

var (
	discoverOperation = &operation{name: "group.discover", method: "GET", path: "/v1/discover"}
	selectionEscapes  = strings.NewReplacer("%", "%25", ",", "%2C", ";", "%3B")
)

type selection struct{ Group, Tag, Version string }

type memberEvent struct {
	Type     string
	Revision int64
	Data     struct {
		selection
		ID     string
		Member *api.GroupMember
	}
}

type subscription struct {
	list    *Discovery
	served  bool // A stream has updated the list.
	release context.CancelFunc
	// When it began to wait for the first bookmark of a new stream, or never.
	waitingSince time.Duration
}

// A discoveryStream updates all lists of a client over one connection.
type discoveryStream struct {
	mu            sync.Mutex
	subscriptions []*subscription
	stop          context.CancelFunc
}

// subscribe updates the list until unsubscribe is called. It calls release when no node provides the stream.
func (s *discoveryStream) subscribe(list *Discovery, release context.CancelFunc) *subscription {
	s.mu.Lock()
	defer s.mu.Unlock()
	added := &subscription{list: list, release: release, waitingSince: never}
	s.subscriptions = append(s.subscriptions, added)
	s.restartLocked(list.client)
	return added
}

func (s *discoveryStream) unsubscribe(removed *subscription) (served bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if at := slices.Index(s.subscriptions, removed); at >= 0 {
		s.subscriptions = slices.Delete(s.subscriptions, at, at+1)
		s.restartLocked(removed.list.client)
	}
	return removed.served
}

func (s *discoveryStream) hasWaitedSince(of *subscription, since time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return of.waitingSince <= since
}

// applyRead takes only the load if the stream may have delivered newer members than the read, which began at that time.
func (s *discoveryStream) applyRead(to *subscription, found *memberList, began time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if to.waitingSince < began {
		to.list.snapshot.Store(found)
	} else {
		to.list.applyLoad(found)
	}
}

func (s *discoveryStream) restartLocked(c *Client) {
	if s.stop != nil {
		s.stop()
	}
	if len(s.subscriptions) == 0 {
		return
	}
	for _, each := range s.subscriptions {
		each.waitingSince = min(each.waitingSince, now())
	}
	ctx, stop := context.WithCancel(c.open)
	s.stop = stop
	c.addBusy(1)
	go func() {
		defer c.addBusy(-1)
		defer stop()
		s.follow(ctx, c)
		s.unlessStopped(ctx, func() {
			for _, each := range s.subscriptions {
				each.release()
			}
			s.subscriptions = nil
		})
	}()
}

// unlessStopped keeps a stream that has been replaced away from the new subscriptions.
func (s *discoveryStream) unlessStopped(ctx context.Context, action func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if ctx.Err() == nil {
		action()
	}
}

// follow resumes the stream until a node rejects it or each node has failed.
func (s *discoveryStream) follow(ctx context.Context, c *Client) {
	for failures, pause := 0, discoveryPause; failures < len(c.endpoints()) && sleep(ctx, pause); {
		node, opened := c.current.Load(), now()
		failures++
		failed, err := c.stream(ctx, node, s.request(), func(ctx context.Context, lines *bufio.Reader) error {
			if s.read(ctx, lines) {
				failures = 0
			}
			return nil
		})
		if err != nil || failed.stay || ctx.Err() != nil {
			return
		}
		c.failOver(node, failed.full)
		pause = discoveryPause + stagger(now()-opened, never)
	}
}

func (s *discoveryStream) request() *request {
	s.mu.Lock()
	defer s.mu.Unlock()
	groups, newest, escape := []string{}, int64(0), selectionEscapes.Replace
	for _, each := range s.subscriptions {
		of, since := each.list.selection, each.list.snapshot.Load().revision
		groups = append(groups, fmt.Sprintf("%s;tag=%s;version=%s;since=%d", escape(of.Group), escape(of.Tag), escape(of.Version), since))
		newest = max(newest, since)
	}
	return requestFor(discoverOperation, api.Args{"groups": strings.Join(groups, ","), "since": newest})
}

// read applies the events at each bookmark, and returns whether there was one.
func (s *discoveryStream) read(ctx context.Context, lines *bufio.Reader) (served bool) {
	decoder, events := json.NewDecoder(lines), map[selection][]memberEvent{}
	for {
		var event memberEvent
		if decoder.Decode(&event) != nil || event.Type == "end" {
			return served
		}
		if event.Type != "bookmark" {
			events[event.Data.selection] = append(events[event.Data.selection], event)
			continue
		}
		s.unlessStopped(ctx, func() {
			for _, each := range s.subscriptions {
				each.list.apply(events[each.list.selection], event.Revision)
				each.served, each.waitingSince = true, never
			}
		})
		clear(events)
		served = true
	}
}
