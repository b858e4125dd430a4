package coordd

import (
	"context"
	"slices"
	"testing"
)

func TestFailoverFollowsTheAddressesOfAName(t *testing.T) {
	c, err := New(Config{URLs: []string{"localhost:1"}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	h := c.hosts[0]
	h.nextLookup = never
	var visited []string
	for _, ips := range [][]string{{"::1", "a", "b"}, {"b", "::1", "a"}, {"a", "::1", "b"}, {"c"}, {"c"}} {
		h.setAddressesLocked(ips)
		c.router.applyLookup()
		node := c.router.choose(forCall)
		address, _ := node.resolve(context.Background(), "localhost:1", 0)
		visited = append(visited, address)
		c.router.leave(node, forCall)
	}
	if !slices.Equal(visited, []string{"a:1", "b:1", "[::1]:1", "c:1", "c:1"}) {
		t.Fatalf("%q", visited)
	}
}
