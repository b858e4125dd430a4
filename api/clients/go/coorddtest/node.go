// Package coorddtest provides a real coordd node for the duration of a test.
package coorddtest

import (
	"context"
	"net/url"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"coordd"
	"coordd/internal/hooks"
)

// A Node is an empty cluster of one node. Its methods fail the test if they cannot do their job.
type Node struct {
	URL    string
	Client *coordd.Client
	// AllowTaskErrors keeps Drain and DrainWith from failing the test when a handler fails.
	AllowTaskErrors bool

	t         testing.TB
	clients   sync.Map
	noSandbox string // Why the node is not a sandbox, or empty.
	cluster   string // The ID of a sandbox's cluster.
	owner     string // The name under which a shared sandbox is reserved.
	outage    atomic.Pointer[outage]
}

// Start uses the sandbox at COORDD_SANDBOX_URL, unless there are flags. Otherwise it runs the program that COORD_BINARY names,
// or else coordd from PATH. The flags are those of "coordd serve".
func Start(t testing.TB, flags ...string) *Node {
	t.Helper()
	return StartAt(t, time.Time{}, flags...)
}

// StartAt is like Start, but the node's clock starts at the given time. The zero time means the real time.
func StartAt(t testing.TB, start time.Time, flags ...string) *Node {
	t.Helper()
	n := &Node{t: t}
	if shared := os.Getenv("COORDD_SANDBOX_URL"); shared != "" && len(flags) == 0 {
		n.reserve(shared)
	} else {
		n.startProgram(flags)
	}
	if !start.IsZero() {
		_, err := n.control("reset", url.Values{"time": {start.UTC().Format(time.RFC3339Nano)}})
		n.check(err)
	}
	n.Client = n.Connect(coordd.Config{})
	if n.settle(); n.noSandbox == "" {
		n.cluster = n.header("Coord-Cluster")
	}
	return n
}

func (n *Node) check(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatalf("coorddtest: %v", err)
	}
}

// settle sends a write without an effect, and so waits for the work that the node has started by itself.
func (n *Node) settle() {
	n.t.Helper()
	_, err := n.Client.Delete(context.Background(), "coorddtest/absent")
	n.check(err)
}

// Connect returns another client of the node, for example with middleware. It is closed at the end of the test.
func (n *Node) Connect(config coordd.Config) *coordd.Client {
	n.t.Helper()
	if config.URLs = []string{n.URL}; config.Token == "" {
		config.Token = " " // A blank token is not sent, and overrides the developer's environment.
	}
	c, err := coordd.New(config)
	n.check(err)
	n.clients.Store(c, nil)
	n.t.Cleanup(func() { c.Close() })
	return c
}

// eachClient visits the clients that may hold grants of this node. In a sandbox, that includes the application's own clients.
func (n *Node) eachClient(visit func(client any, cluster string)) {
	clients := &hooks.SandboxClients
	if n.noSandbox != "" {
		clients = &n.clients
	}
	clients.Range(func(client, _ any) bool { visit(client, n.cluster); return true })
}
