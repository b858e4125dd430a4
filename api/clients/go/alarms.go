package coordd

import (
	"sync"
	"time"
)

// alarms share one timer. Starting a timer for each request would wake up another thread, which is a large part of
// the cost of a request. Nearly all alarms are cancelled, and they then leave the timer alone.
type alarms struct {
	mu      sync.Mutex
	pending map[*alarm]struct{}
	timer   *time.Timer
	next    time.Duration
}

type alarm struct {
	at   time.Duration
	ring func()
}

// after calls ring in a new goroutine after the delay, unless the alarm has been cancelled.
func (s *alarms) after(delay time.Duration, ring func()) *alarm {
	a := &alarm{now() + delay, ring}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.timer == nil {
		s.pending, s.timer, s.next = map[*alarm]struct{}{}, time.AfterFunc(delay, s.ringDue), a.at
	} else if a.at < s.next {
		s.next = a.at
		s.timer.Reset(delay)
	}
	s.pending[a] = struct{}{}
	return a
}

func (s *alarms) cancel(a *alarm) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.pending, a)
}

// settle moves the timer past the cancelled alarms, so that they do not wake up an idle process.
func (s *alarms) settle() {
	const few = 16 // A process with more alarms is not idle.
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.pending) > few {
		return
	}
	next := never
	for a := range s.pending {
		next = min(next, a.at)
	}
	if next > s.next {
		s.next = next
		s.timer.Reset(next - now())
	}
}

func (s *alarms) ringDue() {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := now()
	s.next = never
	for a := range s.pending {
		if a.at > at {
			s.next = min(s.next, a.at)
			continue
		}
		delete(s.pending, a)
		go a.ring()
	}
	if s.next != never {
		s.timer.Reset(s.next - at)
	}
}
