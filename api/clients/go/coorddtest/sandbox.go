package coorddtest

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	mathrand "math/rand"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync"
	"time"
)

const (
	reservation     = "30s"
	prolongInterval = 2 * time.Second
	responseLimit   = time.Minute
	advanceLimit    = time.Hour
)

var (
	waitLimit = 5 * time.Minute // How long a test waits for a sandbox that other tests use.
	errInUse  = errors.New("it is in use")
	transport = &http.Transport{DisableKeepAlives: true} // It uses no proxy.
	reserved  sync.Map                                   // The name of the test that has reserved each URL.
)

func (n *Node) exchange(method, path string, content []byte, limit time.Duration) (*http.Response, []byte, error) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, n.URL+path, bytes.NewReader(content))
	if err != nil {
		return nil, nil, err
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return nil, nil, fmt.Errorf("cannot reach the sandbox at %s: %w", n.URL, err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return response, body, err
}

// header returns a header that the node sends with every response.
func (n *Node) header(name string) string {
	n.t.Helper()
	response, _, err := n.exchange("GET", "/livez", nil, responseLimit)
	n.check(err)
	return response.Header.Get(name)
}

type controlResult struct {
	Time            time.Time
	Empty, Advanced bool
	Status          int
	Code, Detail    string
}

// control calls an operation of the sandbox, and returns the sandbox's time.
func (n *Node) control(operation string, arguments url.Values) (time.Time, error) {
	result, err := n.call(operation, arguments, nil)
	return result.Time, err
}

// drainState skips the waits of the queues' ready tasks. The state is not known during an outage, or without a sandbox.
func (n *Node) drainState(queues []string) (state controlResult, known bool) {
	n.t.Helper()
	content, err := json.Marshal(map[string][]string{"queues": append([]string{}, queues...)})
	n.check(err)
	state, err = n.call("drain", url.Values{}, content)
	if n.noSandbox != "" || state.Status == http.StatusServiceUnavailable {
		return state, false
	}
	n.check(err)
	return state, true
}

func (n *Node) call(operation string, arguments url.Values, content []byte) (controlResult, error) {
	var result controlResult
	if n.noSandbox != "" {
		return result, fmt.Errorf("%s needs a sandbox, but %s", operation, n.noSandbox)
	}
	if n.owner != "" {
		arguments.Set("owner", n.owner)
	}
	limit := responseLimit
	if operation == "advance" || operation == "drain" {
		limit = advanceLimit
	}
	response, body, err := n.exchange("POST", "/v1/sandbox/"+operation+"?"+arguments.Encode(), content, limit)
	switch {
	case err != nil:
	case json.Unmarshal(body, &result) == nil && response.StatusCode == http.StatusOK:
	case result.Code != "sandbox_in_use":
		err = fmt.Errorf("%s failed with status %d at the sandbox %s: %s", operation, response.StatusCode, n.URL, body)
	case operation == "reset":
		err = fmt.Errorf("%w: %s", errInUse, result.Detail)
	default:
		err = fmt.Errorf("another run has taken the sandbox at %s, so this test's result is invalid: %s", n.URL, result.Detail)
	}
	return result, err
}

// reserve empties a shared sandbox, and keeps other tests out until the end of this one.
func (n *Node) reserve(address string) {
	n.t.Helper()
	if n.URL = strings.TrimRight(address, "/"); !strings.Contains(address, "://") {
		n.URL = "http://" + n.URL
	}
	// A parallel test will release the sandbox, but this test and its parents cannot.
	if test, found := reserved.Load(n.URL); found && strings.HasPrefix(n.t.Name()+"/", test.(string)+"/") {
		n.t.Fatalf("coorddtest: %s already has a test node at %s; a shared sandbox serves only one at a time", test, n.URL)
	}
	if n.header("Coord-Sandbox") == "" {
		n.t.Fatalf("coorddtest: COORDD_SANDBOX_URL is %s, which is not a sandbox; start one with \"coordd sandbox\"", n.URL)
	}
	host, _ := os.Hostname()
	var unique [6]byte
	_, err := rand.Read(unique[:])
	n.check(err)
	n.owner = fmt.Sprintf("%s:%d:%x", host, os.Getpid(), unique)
	n.reset()
	reserved.Store(n.URL, n.t.Name())
	ended := make(chan struct{})
	go n.prolong(ended)
	n.t.Cleanup(func() {
		ended <- struct{}{}
		reserved.Delete(n.URL)
		if _, err := n.control("reserve", url.Values{"for": {"0"}}); err != nil {
			n.t.Errorf("coorddtest: %v", err)
		}
	})
}

func (n *Node) reset() {
	n.t.Helper()
	for start, first := time.Now(), true; ; first = false {
		_, err := n.control("reset", url.Values{})
		if !errors.Is(err, errInUse) {
			n.check(err)
			return
		}
		if time.Since(start) >= waitLimit {
			n.t.Fatalf("coorddtest: the sandbox at %s is still in use after %v: %v", n.URL, waitLimit, err)
		}
		if first {
			n.t.Logf("coorddtest: waiting for the sandbox at %s: %v", n.URL, err)
		}
		time.Sleep(time.Duration(20+mathrand.Intn(60)) * time.Millisecond)
	}
}

func (n *Node) prolong(ended <-chan struct{}) {
	for {
		select {
		case <-ended:
			return
		case <-time.After(prolongInterval):
			_, _ = n.control("reserve", url.Values{"for": {reservation}}) // The release reports a displacement.
		}
	}
}
