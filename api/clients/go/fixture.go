package coordd

import (
	"context"
	"fmt"
	"time"

	"coordd/internal/hooks"
)

// This file implements the hooks of the package coorddtest.
func init() {
	hooks.End = func(grant any) error { return grant.(*Grant).endAtNode() }
	hooks.RenewNow = func(client any, cluster string) {
		c := client.(*Client)
		for _, g := range c.grantsOf(cluster) {
			_ = g.renew(c.open, c.config.Timeout)
		}
	}
	hooks.Outlast = func(client any, cluster string, outage time.Duration) {
		c := client.(*Client)
		for _, g := range c.grantsOf(cluster) {
			c.mu.Lock()
			if outage >= g.ttl*3/4 {
				g.loseLocked(fmt.Sprintf("not renewed during an outage of %v", outage), "")
			}
			c.mu.Unlock()
		}
	}
}

// offerToFixture lets the fixture find the grants of a client that the application has created itself.
func (c *Client) offerToFixture() {
	hooks.SandboxClients.Store(c, nil)
	context.AfterFunc(c.open, func() { hooks.SandboxClients.Delete(c) })
}

func (c *Client) grantsOf(cluster string) (grants []*Grant) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for g := range c.grants {
		if cluster == "" || g.pin.cluster() == cluster {
			grants = append(grants, g)
		}
	}
	return grants
}

func (g *Grant) endAtNode() error {
	if err := g.Check(); err != nil {
		return fmt.Errorf("%q is not held: %w", g.Name, err)
	}
	c := g.client
	c.mu.Lock()
	g.crashed = g.kind == memberKind
	operation, arguments := g.releaseLocked()
	c.mu.Unlock()
	_, err := c.send(c.open, repeatableRequest(operation, arguments).as(finishing).pinned(g.pin), c.config.Timeout, 0)
	return err
}
