package coordd

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

func TestBatchesOfRenewalsStayWithinTheLimitOfANode(t *testing.T) {
	for _, each := range []struct {
		tasks, locks int
		want         string
	}{{1, 1, "2 true,"}, {0, 3, "3 false,"}, {100, 2, "64 true,38 true,"}, {2, 40, "2 true,40 false,"}} {
		idle, got := []*Grant{{names: []string{"recent"}, renewAt: time.Hour}}, ""
		for i := 0; i < each.tasks+each.locks; i++ {
			idle = append(idle, &Grant{names: []string{"due"}, ownsLease: i >= each.tasks, stopAt: time.Duration(i)})
		}
		for _, group := range dueRenewals(idle, time.Second, true) {
			got += fmt.Sprint(len(group.grants), group.joint, ",")
		}
		if got != each.want {
			t.Errorf("%+v: got %s", each, got)
		}
	}
}

func TestEachItemOfABatchDecidesOnlyItsGrant(t *testing.T) {
	const renewed, ended, failed = `{"status":200,"body":{"expires_in_ms":7200000}}`, `{"status":410}`, `{"status":503}`
	for _, each := range []struct {
		status      int
		items, want string
	}{
		{200, renewed + "," + ended, "renewed lost joint"}, {200, failed + "," + renewed, "alone renewed joint"},
		{200, failed + "," + failed, "due due joint"}, {200, ended, "due due "}, {404, "", "due due "}, {429, "", "due due "},
	} {
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Coord-Node", "n1")
			w.Header().Set("Coord-Renewal-Batch", "64")
			w.WriteHeader(each.status)
			fmt.Fprintf(w, `{"responses":[%s]}`, each.items)
		}))
		t.Cleanup(node.Close)
		c, err := New(Config{URLs: []string{node.URL}})
		if err != nil {
			t.Fatal(err)
		}
		c.joint.advertised.Store(true)
		var group []*Grant
		for _, k := range []*kind{lockKind, sessionKind} {
			group = append(group, c.newGrant(context.Background(), k, "a", nil, terms{Token: 1, ExpiresInMs: 3_600_000}, now()))
		}
		c.renewJointly(group)
		got := ""
		for _, g := range group {
			switch {
			case g.lost != nil:
				got += "lost "
			case g.alone:
				got += "alone "
			case g.ttl == 2*time.Hour:
				got += "renewed "
			case g.renewAt < now()+time.Minute:
				got += "due "
			}
		}
		if c.joint.usable(now()) {
			got += "joint"
		}
		if c.Close(); got != each.want {
			t.Errorf("%+v: got %s", each, got)
		}
	}
}
