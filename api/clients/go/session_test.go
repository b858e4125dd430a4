package coordd_test

import (
	"context"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"coordd"
	"coordd/coorddtest"
)

func TestTheGoroutinesOfASessionExcludeEachOther(t *testing.T) {
	c := coorddtest.Start(t).Client
	s, err := c.Session(background, coordd.SessionOptions{TTL: time.Hour})
	expect(t, err)
	var holders atomic.Int32
	work := func(context.Context, *coordd.Grant) error {
		defer holders.Add(-1)
		if holders.Add(1) > 1 {
			t.Error("two goroutines hold the lock")
		}
		_, err := s.Put(background, "k", nil)
		return err
	}
	results := make(chan error, 40)
	for i := 0; i < cap(results); i++ {
		go func(patience time.Duration) {
			ctx, cancel := context.WithTimeout(background, patience) // Some acquires are interrupted in flight.
			defer cancel()
			_ = s.WithLock(ctx, "a", coordd.LockOptions{}, work)
			results <- s.WithLock(background, "a", coordd.LockOptions{}, work)
		}(time.Duration(i) * 200 * time.Microsecond)
	}
	for i := 0; i < cap(results); i++ {
		expect(t, <-results)
	}
	expect(t, c.WithLock(background, "a", coordd.LockOptions{Wait: coordd.NoWait}, work))
	expect(t, s.Release())
	_, err = s.Lock(background, "a", coordd.LockOptions{})
	expect(t, err, coordd.ErrLost)
}

// The deadlines follow the duration of an acquire, so that many of them pass just as the grant arrives.
func TestASessionSurvivesALockThatIsCancelledAsItIsGranted(t *testing.T) {
	s, err := coorddtest.Start(t).Client.Session(background, coordd.SessionOptions{TTL: time.Hour})
	expect(t, err)
	work := func(context.Context, *coordd.Grant) error { return nil }
	patience := time.Millisecond
	for i := 0; i < 1000; i++ {
		ctx, cancel := context.WithTimeout(background, patience)
		if held, err := s.Lock(ctx, "a", coordd.LockOptions{}); err == nil {
			patience -= patience / 16
			expect(t, held.Release())
		} else {
			patience += patience / 16
		}
		cancel()
		expect(t, s.WithLock(background, "a", coordd.LockOptions{}, work))
	}
}

func TestAReleaseDuringAnUpgradeLeavesNothingInTheSession(t *testing.T) {
	node := coorddtest.Start(t)
	target, err := url.Parse(node.URL)
	expect(t, err)
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.Transport = &http.Transport{DisableKeepAlives: true}
	var upgrading atomic.Pointer[coordd.Grant]
	c, err := coordd.New(fakeNode(t, func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/acquire") {
			if held := upgrading.Swap(nil); held != nil {
				_ = held.Release() // The release overtakes the upgrade.
			}
		}
		proxy.ServeHTTP(w, r)
	}))
	expect(t, err)
	defer c.Close()
	s, err := c.Session(background, coordd.SessionOptions{TTL: time.Hour})
	expect(t, err)
	held, err := s.Lock(background, "a", coordd.LockOptions{Mode: coordd.Shared})
	expect(t, err)
	upgrading.Store(held)
	expect(t, held.Upgrade(background, coordd.UpgradeOptions{}), coordd.ErrLost)
	_, err = node.Client.Lock(background, "a", coordd.LockOptions{Wait: time.Minute})
	expect(t, err)
	expect(t, s.Check())
}
