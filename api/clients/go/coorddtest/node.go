// Package coorddtest runs a real coordd node for the duration of a test.
package coorddtest

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"coordd"
	"coordd/api"
	"coordd/internal/hooks"
)

const startLimit = time.Minute

// A Node is an empty cluster of one node. Its methods fail the test if they cannot do their job.
type Node struct {
	URL    string
	Client *coordd.Client
	// AllowTaskErrors keeps Drain and DrainWith from failing the test when a handler fails.
	AllowTaskErrors bool

	t       testing.TB
	clients sync.Map
}

// Start runs the program that COORD_BINARY names, or else coordd from PATH. The flags are added to "coordd serve".
func Start(t testing.TB, flags ...string) *Node {
	t.Helper()
	binary := os.Getenv("COORD_BINARY")
	if binary == "" {
		binary = "coordd"
	}
	arguments := []string{"serve", "--data-dir", filepath.Join(t.TempDir(), "data"), "--listen", "127.0.0.1:0", "--log-format", "json"}
	process := exec.Command(binary, append(arguments, flags...)...)
	process.Env = slices.DeleteFunc(os.Environ(), func(variable string) bool { return strings.HasPrefix(variable, "COORDD_") })
	process.SysProcAttr = processAttributes
	log, err := process.StderrPipe()
	if err == nil {
		err = process.Start()
	}
	if err != nil {
		t.Fatalf("coorddtest: %v; put coordd on PATH, or set COORD_BINARY to its path", err)
	}
	kill := func() { _ = process.Process.Kill() }
	t.Cleanup(func() { kill(); _ = process.Wait() })
	defer time.AfterFunc(startLimit, kill).Stop()
	n := &Node{t: t}
	n.URL = "http://" + n.awaitAddress(log)
	n.Client = n.Connect(coordd.Config{})
	n.settle()
	return n
}

func (n *Node) awaitAddress(log io.Reader) string {
	n.t.Helper()
	var seen []string
	for lines := bufio.NewScanner(log); lines.Scan(); seen = append(seen, lines.Text()) {
		var line struct{ Fact, Listen string }
		if json.Unmarshal(lines.Bytes(), &line) == nil && line.Fact == "ready" {
			go io.Copy(io.Discard, log)
			address, _, _ := strings.Cut(line.Listen, ",")
			return address
		}
	}
	n.t.Fatalf("coorddtest: the node did not start:\n%s", strings.Join(seen, "\n"))
	return ""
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

// LoseLock takes a lock from its holders. If a holder uses Client or Connect, its context has ended when LoseLock returns.
// Any other holder notices the loss at its next renewal.
func (n *Node) LoseLock(name string) {
	n.t.Helper()
	broken, err := coordd.Call(context.Background(), n.Client, api.LockBreakArgs{Name: name, Reason: "coorddtest"})
	if n.check(err); broken.Ended == 0 {
		n.t.Fatalf("coorddtest: the lock %q is not held", name)
	}
	n.clients.Range(func(c, _ any) bool { hooks.RenewNow(c, name); return true })
}
