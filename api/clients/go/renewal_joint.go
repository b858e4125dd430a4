package coordd

import (
	"bytes"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"coordd/api"
)

const (
	jointItems  = 64          // A node gives a batch of up to this many renewals the priority of a single one.
	jointLeases = 32          // More locks and terms are cheaper to renew by their leases.
	jointPause  = time.Minute // How long grants are renewed separately after a rejection. A proxy may block only batches.
)

var errJointRejected = errors.New("the batch of renewals was rejected")

// jointSupport records whether grants of different kinds can share a request. Nodes advertise that in a header.
type jointSupport struct {
	advertised  atomic.Bool
	pausedUntil atomic.Int64
}

func (s *jointSupport) usable(at time.Duration) bool {
	return s.advertised.Load() && int64(at) >= s.pausedUntil.Load()
}

// observe takes the outcome of any round of renewals.
func (s *jointSupport) observe(o outcome) {
	if o.status/100 == 2 || o.status >= 500 {
		s.advertised.Store(o.header["Coord-Renewal-Batch"] != nil)
	}
}

// jointRenewals groups the grants that are halfway to their renewal, if one of them is due. It also returns the other grants.
func jointRenewals(idle []*Grant, at time.Duration) (groups []renewalGroup, rest []*Grant) {
	var chosen, owners []*Grant
	for _, g := range idle {
		switch {
		case !g.halfway(at) || g.alone || len(g.names) > jointItems:
			rest = append(rest, g)
		case g.ownsLease:
			owners = append(owners, g)
		default:
			chosen = append(chosen, g)
		}
	}
	if len(chosen) == 0 || len(owners) > jointLeases {
		rest = append(rest, owners...)
	} else {
		chosen = append(chosen, owners...)
	}
	if !slices.ContainsFunc(chosen, func(g *Grant) bool { return g.renewAt <= at }) {
		return nil, rest
	}
	sortByUrgency(chosen)
	items := jointItems
	for _, g := range chosen {
		if items += len(g.names); items > jointItems {
			groups, items = append(groups, renewalGroup{joint: true}), len(g.names)
		}
		last := &groups[len(groups)-1]
		last.grants = append(last.grants, g)
	}
	return groups, rest
}

// interpretJoint is interpret for a batch of renewals. It stores the responses to the items in o.parts.
func interpretJoint(r *request, o *outcome) (*setback, error) {
	if o.status/100 == 4 {
		return nil, errJointRejected
	}
	if o.err != nil || o.status != 200 || o.header["Coord-Node"] == nil {
		return interpret(r, *o)
	}
	if o.parts = batchParts(*o); len(o.parts) != r.jointItems {
		return nil, errJointRejected
	}
	if !slices.ContainsFunc(o.parts, func(part outcome) bool { return part.status < 500 }) {
		return interpret(r, o.parts[0]) // A node without a leader fails each item separately.
	}
	return nil, nil
}

// jointItems returns the renewals of all names of a grant, and their items. It returns nil if one cannot join a batch.
func (g *Grant) jointItems() (singles []*request, items [][]byte, limit time.Duration) {
	for _, name := range g.names {
		var single *request
		single, limit = g.renewal(name)
		item, _ := single.batchItem("")
		if single.err != nil || item == nil {
			return nil, nil, limit
		}
		singles, items = append(singles, single), append(items, item)
	}
	return singles, items, limit
}

// renewJointly runs one round to renew grants of any kind.
func (c *Client) renewJointly(group []*Grant) {
	var items [][]byte
	singles, limit := make([][]*request, len(group)), responseLimit
	for i, g := range group {
		requests, more, interval := g.jointItems()
		singles[i], items, limit = requests, append(items, more...), min(limit, interval)
	}
	body := `{"requests":[` + string(bytes.Join(items, []byte{','})) + "]}"
	r := &request{operation: batchOperation, arguments: api.Args{"requests": body}, priority: renewing, jointItems: len(items)}
	r.renews, r.pin = group, jointPin(group, func(g *Grant) *pin { return g.pin })
	var response reply
	var err error
	if len(items) > 0 {
		response, err = c.send(c.open, r, 0, limit)
	}
	retryAt := now() + renewalPause(limit)
	if err != nil && !unreachable(err) {
		retryAt = now()
		c.joint.pausedUntil.Store(int64(retryAt + jointPause))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, g := range group {
		switch count := len(singles[i]); {
		case count == 0:
			g.alone = true
		case err != nil:
			g.lastError, g.renewAt = either(r.lastFailure, err.Error()), retryAt
		default:
			g.applyItemsLocked(singles[i], response.parts[:count], response.sentAt)
			response.parts = response.parts[count:]
		}
	}
}

// applyItemsLocked leaves a failure that does not end the grant to a separate renewal, which can fail over.
func (g *Grant) applyItemsLocked(singles []*request, parts []outcome, sent time.Duration) {
	all := make([]terms, len(parts))
	for i, part := range parts {
		if failed, err := interpret(singles[i], part); failed != nil || err != nil || (reply{part, sent}).decode(&all[i]) != nil {
			_ = g.loseIfRejectedLocked(singles[i], err)
			g.alone, g.renewAt = true, now()
			return
		}
	}
	g.namesRenewedLocked(sent, all, parts[0].body)
}
