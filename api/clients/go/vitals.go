package coordd

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"time"

	"coordd/api"
)

const (
	stallShare = 2  // A call of Load and Health is stalled after this fraction of the TTL.
	hurryShare = 12 // While a call is slow, heartbeats are this fraction of the TTL apart.
	stallTTLs  = 3  // The default of MaxStall. The membership expires one TTL later.
)

// vitals calls the Load and Health functions of a member, one call at a time, and notices when they block.
type vitals struct {
	name    string
	options MemberOptions
	log     *slog.Logger

	mu         sync.Mutex
	values     api.Args
	lastHealth string        // The latest valid result of Health.
	call       chan struct{} // It is closed when the call in progress returns. It is nil between calls.
	calledAt   time.Duration
	warned     bool // The stall of this call has been logged.
	hasStalled bool
}

// refresh waits for the call in progress, or else for a new one. It returns false if ctx ends first.
func (v *vitals) refresh(ctx context.Context) bool {
	v.mu.Lock()
	if v.call == nil && ctx.Err() == nil {
		v.call, v.calledAt, v.warned = make(chan struct{}), now(), false
		go v.measure()
	}
	v.mu.Unlock()
	v.await(ctx)
	return ctx.Err() == nil
}

func (v *vitals) await(ctx context.Context) {
	v.mu.Lock()
	call := v.call
	v.mu.Unlock()
	if call != nil {
		select {
		case <-call:
		case <-ctx.Done():
		}
	}
}

// measure leaves out invalid values. A node would reject the whole heartbeat, which would end the membership.
func (v *vitals) measure() {
	values, validHealth := api.Args{}, ""
	if v.options.Load != nil {
		if load := v.options.Load(); load >= 0 && load <= 1e9 {
			values["load"] = load
		} else {
			v.log.Warn("coordd: Load must return a number from 0 to 1000000000", "name", v.name, "load", load)
		}
	}
	if v.options.Health != nil {
		if health := v.options.Health(); health == "pass" || health == "warn" || health == "fail" {
			values["health"], validHealth = health, health
		} else {
			v.log.Warn("coordd: Health must return pass, warn or fail", "name", v.name, "health", health)
		}
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.lastHealth = either(validHealth, v.lastHealth); v.hasStalled { // The node keeps "fail" until it gets another value.
		values["health"] = either(v.lastHealth, "pass")
	}
	close(v.call)
	v.values, v.call = values, nil
}

func (v *vitals) health() string {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.lastHealth
}

// interval shortens the time between heartbeats while a call is slow, so that the node sees a stall twice within one TTL.
func (v *vitals) interval(usual, ttl time.Duration) time.Duration {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.call != nil && now()-v.calledAt > ttl/stallShare/2 {
		return min(usual, ttl/hurryShare)
	}
	return usual
}

// addTo adds the values to a heartbeat, or returns an error if the heartbeat must not be sent.
func (v *vitals) addTo(heartbeat api.Args, ttl time.Duration) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	maps.Copy(heartbeat, v.values)
	blocked := now() - v.calledAt
	if v.call == nil || blocked < ttl/stallShare {
		return nil
	}
	if !v.warned { // The logger may be what blocks the program.
		go v.log.Warn("coordd: a member is stalled and reports the health fail until Load and Health return", "name", v.name)
	}
	heartbeat["health"], heartbeat["stalled"], v.warned, v.hasStalled = "fail", true, true, true
	if limit := waitOf(either(v.options.MaxStall, stallTTLs*ttl)); blocked > limit {
		return fmt.Errorf("its Load or Health function is stalled for longer than MaxStall (%v)", limit)
	}
	return nil
}
