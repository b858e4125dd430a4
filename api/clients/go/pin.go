package coordd

import (
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
)

const otherCluster = "other_cluster"

// A pin ties requests to the cluster that served the first of them, because a different cluster repeats its tokens, IDs
// and revisions. A nil pin ties nothing.
type pin struct{ value atomic.Pointer[string] }

func (p *pin) cluster() string {
	if p == nil || p.value.Load() == nil {
		return ""
	}
	return *p.value.Load()
}

func (p *pin) learn(response http.Header) {
	if values := response["Coord-Cluster"]; p != nil && len(values) > 0 && p.value.Load() == nil {
		cluster := values[0]
		p.value.CompareAndSwap(nil, &cluster)
	}
}

// jointPin returns the pin of a request that combines others. If they differ, every cluster rejects it.
func jointPin[T any](parts []T, pinOf func(T) *pin) *pin {
	var clusters []string
	for _, part := range parts {
		if cluster := pinOf(part).cluster(); cluster != "" && !slices.Contains(clusters, cluster) {
			clusters = append(clusters, cluster)
		}
	}
	joint := &pin{}
	if all := strings.Join(clusters, ","); all != "" {
		joint.value.Store(&all)
	}
	return joint
}

// or returns a pin for the given cluster if p is still empty.
func (p *pin) or(cluster *string) *pin {
	if p.cluster() == "" {
		p = &pin{}
		p.value.Store(cluster)
	}
	return p
}

func (r *request) pinned(p *pin) *request {
	r.pin = p
	return r
}

func withPin(p *pin) Option { return func(o *callOptions) { o.pins = append(o.pins, p) } }
