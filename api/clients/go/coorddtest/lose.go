package coorddtest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"coordd"
	"coordd/api"
	"coordd/internal/hooks"
)

// A Kind is a kind of grant.
type Kind string

const (
	Lock     Kind = "lock"
	Election Kind = "election"
	Task     Kind = "task"   // Its name is QUEUE/ID.
	Member   Kind = "member" // Its name is GROUP/ID.
	Once     Kind = "once"
	Session  Kind = "session" // Its name is its owner.
)

// Lose ends a grant at the node, such as a lock, task.Grant, session.Grant or member.Current().
// The grant's context has ended when Lose returns.
func (n *Node) Lose(grant *coordd.Grant) {
	n.t.Helper()
	n.requireService()
	n.check(hooks.End(grant))
	n.eachClient(hooks.RenewNow)
}

// LoseNamed is like Lose for a grant that the test cannot reach. It ends the contexts of all its holders in this process.
func (n *Node) LoseNamed(kind Kind, name string) {
	n.t.Helper()
	n.requireService()
	held, err := n.endIfHeld(kind, name)
	var refused *coordd.RefusedError
	if errors.As(err, &refused) && slices.Contains([]int{404, 409, 410}, refused.Status) {
		n.t.Fatalf("coorddtest: the %s %q is not held: %v", kind, name, err)
	}
	if n.check(err); !held {
		n.t.Fatalf("coorddtest: the %s %q is not held", kind, name)
	}
	n.eachClient(hooks.RenewNow)
}

// LoseLock is the same as LoseNamed with the kind Lock.
func (n *Node) LoseLock(name string) {
	n.t.Helper()
	n.LoseNamed(Lock, name)
}

func (n *Node) requireService() {
	n.t.Helper()
	if n.outage.Load() != nil {
		n.t.Fatalf("coorddtest: Lose cannot reach the node during an outage; advance the clock by the grant's TTL instead")
	}
}

func (n *Node) endIfHeld(kind Kind, name string) (bool, error) {
	ctx, c, slash := context.Background(), n.Client, strings.LastIndex(name, "/")
	parent, id := name[:max(slash, 0)], name[slash+1:]
	if (kind == Task || kind == Member) && (parent == "" || id == "") {
		return false, fmt.Errorf("the name of a task is QUEUE/ID, and that of a member is GROUP/ID, but this name is %q", name)
	}
	switch kind {
	case Lock:
		ended, err := n.takeAway(ctx, "lock.break", api.Args{"name": name, "reason": "coorddtest"})
		return ended > 0, err
	case Election:
		_, err := n.takeAway(ctx, "election.break", api.Args{"name": name, "reason": "coorddtest"})
		return true, err
	case Member:
		return true, c.Call(ctx, "group.fail", api.Args{"group": parent, "id": id}, nil)
	case Task:
		var task struct{ Token int64 }
		if err := c.Call(ctx, "queue.get_task", api.Args{"queue": parent, "id": id}, &task); err != nil || task.Token == 0 {
			return false, err
		}
		return true, c.Call(ctx, "queue.release", api.Args{"queue": parent, "id": id, "token": task.Token}, nil)
	case Once:
		var once struct{ Lease string }
		if err := c.Call(ctx, "once.get", api.Args{"name": name}, &once); err != nil || once.Lease == "" {
			return false, err
		}
		_, err := n.takeAway(ctx, "lease.revoke", api.Args{"id": once.Lease})
		return true, err
	case Session:
		return n.endSessions(ctx, name)
	}
	return false, fmt.Errorf("%q is not a kind of grant", kind)
}

// takeAway also ends the wait for the former holder, which only a node that is not a sandbox begins.
// It returns the number of holders of a broken lock.
func (n *Node) takeAway(ctx context.Context, operation string, arguments api.Args) (ended int64, err error) {
	var result struct {
		Ended         int64
		NextGrantInMs int64 `json:"next_grant_in_ms"`
	}
	if err = n.Client.Call(ctx, operation, arguments, &result); err == nil && result.NextGrantInMs > 0 {
		err = n.Client.Call(ctx, operation, arguments, nil, coordd.WithArgument("assume_dead", true))
	}
	return result.Ended, err
}

func (n *Node) endSessions(ctx context.Context, owner string) (held bool, err error) {
	var page struct {
		Leases []struct{ Lease, Owner, Kind string }
	}
	err = n.Client.Call(ctx, "lease.list", api.Args{"prefix": owner, "limit": 1000}, &page)
	for _, each := range page.Leases {
		if err == nil && each.Owner == owner && each.Kind == "named" {
			held = true
			_, err = n.takeAway(ctx, "lease.revoke", api.Args{"id": each.Lease})
		}
	}
	return held, err
}
