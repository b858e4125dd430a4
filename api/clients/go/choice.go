package coordd

import (
	"slices"
	"time"
)

const (
	// A node becomes suspect after its patience, and silent after the same time again.
	nodePatience, patienceWhenUp = 250 * time.Millisecond, 500 * time.Millisecond

	promptLimit = time.Second // A healthy node responds within this time, however distant it is.
	probeValid  = 2 * time.Second
	wasteLimit  = 1500 * time.Millisecond

	firstSurveyPause, longestSurveyPause = time.Second, 16 * time.Second
)

// A purpose is the kind of an attempt. A batch counts as a call, and a stream as a wait.
type purpose string

const (
	forCall    purpose = "call"
	forWait    purpose = "wait"
	forRenewal purpose = "renewal"
	forRelease purpose = "release"
	forProbe   purpose = "probe"
)

type nodeHealth string

const (
	nodeNew     nodeHealth = "new"
	nodeUp      nodeHealth = "up"
	nodeSuspect nodeHealth = "suspect"
	nodeSilent  nodeHealth = "silent"
	nodeDown    nodeHealth = "down"
)

// A nodeState is what a choice knows about one endpoint.
type nodeState struct {
	health            nodeHealth
	heardAt, probedAt time.Duration
	silentAt          time.Duration // When a suspect node becomes silent.
	probing           bool
	prompt            bool          // Its latest probe succeeded within promptLimit.
	wasted            time.Duration // How long cancelled calls have waited for it since it last served a call promptly.
	wastedUntil       time.Duration
	cluster, name     string // Its latest Coord-Cluster and Coord-Node. They outlast its failures.
	clusterSince      time.Duration
	stray             bool // It served a different cluster while the client's cluster was running.
	missed            bool // It has failed to respond since its last response, and since a foreign node last appeared.
}

var unknownNode = nodeState{health: nodeNew, heardAt: -never, probedAt: -never, wastedUntil: -never}

func (n *nodeState) doubted() bool { return n.health == nodeSuspect || n.health == nodeSilent }

// A choice selects the node for each request, and the cluster that the client belongs to. It has neither a clock nor I/O.
// The other libraries and the command line have the same decision, and tests/clients/choice_vectors.txt checks all five.
type choice struct {
	nodes                 []*endpoint
	cluster               string
	current               *endpoint
	renewals              *endpoint   // It is set while the client holds grants.
	second                *endpoint   // The spare node, or nil for the node after that of the renewals.
	passed                []*endpoint // The nodes that current has overtaken, in the order of preference.
	surveyAt, surveyPause time.Duration
}

func newChoice(nodes []*endpoint) choice {
	return choice{nodes: nodes, current: nodes[0], surveyAt: never, surveyPause: firstSurveyPause}
}

func (c *choice) foreign(node *endpoint) bool {
	return c.cluster != "" && node.cluster != "" && node.cluster != c.cluster
}

func (c *choice) successors(node *endpoint) (found []*endpoint) {
	start := max(slices.Index(c.nodes, node), 0)
	for i := range c.nodes {
		if each := c.nodes[(start+i)%len(c.nodes)]; each != node && !c.foreign(each) {
			found = append(found, each)
		}
	}
	return found
}

// after returns the next node that is not foreign, or else the given node.
func (c *choice) after(node *endpoint) *endpoint { return append(c.successors(node), node)[0] }

func (c *choice) choose(p purpose) *endpoint {
	if c.renewals != nil && (p == forRenewal || p == forRelease) {
		return c.renewals
	}
	return c.current
}

// spare returns the second node for renewals. It is the same as the first if there is no other.
func (c *choice) spare() *endpoint {
	first := c.choose(forRenewal)
	if c.second != nil && c.second != first && !c.foreign(c.second) {
		return c.second
	}
	return c.after(first)
}

// setNodes applies a lookup. A current node that has vanished is replaced by the node that took its place in the order.
func (c *choice) setNodes(nodes []*endpoint) {
	if !slices.Contains(nodes, c.current) {
		next := 0
		for _, earlier := range c.nodes[:slices.Index(c.nodes, c.current)] {
			next = either(slices.Index(nodes, earlier)+1, next)
		}
		c.current = nodes[next%len(nodes)]
	}
	if c.renewals != nil && !slices.Contains(nodes, c.renewals) {
		c.renewals = c.current
	}
	c.nodes, c.second, c.passed = nodes, nil, nil
	c.settle()
}

func (c *choice) hold(holding bool) {
	if c.renewals = c.choose(forRenewal); !holding {
		c.renewals = nil
	}
}

// assume gives the client its first cluster.
func (c *choice) assume(cluster string, at time.Duration) {
	if cluster != "" && c.cluster == "" {
		c.cluster, c.surveyAt = cluster, at+firstSurveyPause
	}
}

// responded records any response of a node. If the response is a reason to try another node, leave must follow.
func (c *choice) responded(node *endpoint, p purpose, sent, at time.Duration, cluster, name string) {
	node.health, node.heardAt, node.missed = nodeUp, at, false
	if p == forCall && at-sent <= promptLimit {
		node.wasted = 0
	}
	if cluster != "" {
		c.identify(node, p, sent, at, cluster, name)
	}
	if p == forProbe {
		node.probing, node.prompt = false, at-sent <= promptLimit
		if place := slices.Index(c.passed, node); node.prompt && place >= 0 && !c.foreign(node) {
			if c.renewals == c.current {
				c.renewals = node
			}
			c.current, c.passed = node, c.passed[:place]
		}
	}
	c.settle()
}

func (c *choice) identify(node *endpoint, p purpose, sent, at time.Duration, cluster, name string) {
	if p != forProbe {
		c.assume(cluster, at)
	}
	if node.name = name; node.cluster != cluster {
		if node.cluster, node.clusterSince = cluster, at; c.foreign(node) {
			c.surveyAt, c.surveyPause = at, firstSurveyPause
			for _, each := range c.nodes {
				each.missed = false
			}
		}
	}
	if cluster == c.cluster {
		for _, each := range c.nodes {
			each.stray = c.foreign(each) && (each.stray || each.clusterSince <= sent)
		}
	}
}

// failed records an attempt or a probe that has ended without a response of a node.
func (c *choice) failed(node *endpoint, p purpose, sent time.Duration) {
	doubted := node.doubted()
	if doubted || node.heardAt <= sent {
		node.health, node.missed = nodeDown, true
	}
	if p == forProbe {
		if node.probing = false; node == c.spare() {
			c.second = c.after(node)
		}
	}
	if p != forProbe || doubted {
		c.leave(node, p)
	}
	c.settle()
}

func (c *choice) leave(node *endpoint, p purpose) {
	if node == c.renewals && (p == forRenewal || p == forRelease) {
		c.renewals, c.second = c.spare(), nil
	}
	if node == c.current {
		c.current, c.passed = c.after(node), nil
	}
}

// overtook records that node has decided a renewal whose first attempt is still in flight at slow.
func (c *choice) overtook(node, slow *endpoint) {
	if !slices.Contains(c.nodes, node) || c.foreign(node) {
		return
	}
	if slow == c.renewals {
		c.renewals, c.second = node, nil
	}
	if slow == c.current {
		c.current, c.passed = node, nil
	}
}

// pending records that an attempt still has no response. That is normal for a wait at a node that is up.
func (c *choice) pending(node *endpoint, p purpose, sent, at time.Duration) {
	if p == forCall || p == forRelease || p == forWait && node.health != nodeUp {
		c.doubt(node, sent, at)
	}
}

// cancelled records that the caller has given up an attempt. A node may respond to probes and yet serve no call in time.
func (c *choice) cancelled(node *endpoint, p purpose, sent, at time.Duration) {
	if c.doubt(node, -never, at); p != forCall {
		return
	}
	if node.wasted, node.wastedUntil = node.wasted+at-max(sent, node.wastedUntil), at; node.wasted >= wasteLimit {
		node.wasted = 0
		c.leave(node, p)
	}
}

func (c *choice) doubt(node *endpoint, since, at time.Duration) {
	patience := nodePatience
	if node.health == nodeUp {
		patience = patienceWhenUp
	}
	if at-max(since, node.heardAt, node.probedAt) >= patience && !node.doubted() && c.after(node) != node {
		node.silentAt, node.health = at+patience, nodeSuspect
	}
}

// abandons reports whether an attempt in flight should be closed and repeated at the chosen node.
func (c *choice) abandons(node *endpoint, p purpose, sent time.Duration) bool {
	if p == forRenewal || node == c.choose(p) {
		return false
	}
	established := p == forWait && node.heardAt > sent
	return c.foreign(node) || node.health == nodeSilent && c.current.health == nodeUp && !established
}

// tick returns the nodes to probe now. Each probe must end with responded or failed.
func (c *choice) tick(at time.Duration) (probes []*endpoint) {
	var wanted []*endpoint
	for _, node := range c.nodes {
		if node.health == nodeSuspect {
			if wanted = append(wanted, node); at >= node.silentAt {
				node.health = nodeSilent
			}
		}
	}
	if c.current.health == nodeSilent {
		wanted = append(wanted, c.search(at)...)
	}
	if c.renewals != nil && c.renewals.health == nodeSilent && c.current.health == nodeUp {
		c.renewals = c.current
	}
	if at >= c.surveyAt {
		wanted = append(wanted, c.survey(at)...)
	}
	for _, node := range c.nodes {
		if slices.Contains(wanted, node) && c.beginProbe(node, at) {
			probes = append(probes, node)
		}
	}
	return probes
}

// beginProbe returns false if a probe of the node is already in flight.
func (c *choice) beginProbe(node *endpoint, at time.Duration) bool {
	if node.probing {
		return false
	}
	node.probing, node.prompt, node.probedAt = true, false, at
	return true
}

// search leaves a silent node only for one that is known to be faster. Each candidate has a head start over the next.
func (c *choice) search(at time.Duration) []*endpoint {
	passed := []*endpoint{c.current}
	for _, node := range c.successors(c.current) {
		switch age := at - node.probedAt; {
		case !node.probing && age >= probeValid:
			return []*endpoint{node}
		case node.probing && age < nodePatience:
			return nil
		case node.prompt && node.health == nodeUp:
			c.current, c.passed = node, slices.DeleteFunc(passed, func(each *endpoint) bool { return !each.probing })
			return nil
		}
		passed = append(passed, node)
	}
	return nil
}

// survey asks each node for its cluster once, and again while the client's cluster lacks a majority or is unreachable.
func (c *choice) survey(at time.Duration) []*endpoint {
	c.surveyAt, c.surveyPause = at+c.surveyPause, min(2*c.surveyPause, longestSurveyPause)
	others := slices.DeleteFunc(slices.Clone(c.nodes), func(node *endpoint) bool { return node.cluster == c.cluster })
	settled := 2*len(others) < len(c.nodes) && !c.current.missed
	var wanted []*endpoint
	for _, node := range others {
		if node.health == nodeNew || !settled {
			wanted = append(wanted, node)
		}
		if c.foreign(node) && !node.stray {
			wanted = append(wanted, c.current) // Its response proves that the foreign node is a stray.
		}
	}
	return wanted
}

// votes counts names, because several addresses may lead to one node. Nodes that are down count only for the client's cluster.
func (c *choice) votes(cluster string) int {
	names := map[string]bool{}
	for _, node := range c.nodes {
		if node.cluster == cluster && (cluster == c.cluster || node.health != nodeDown) {
			names[node.name] = true
		}
	}
	return len(names)
}

// strongerRival returns a node of a cluster that has more nodes than the client's own or has replaced it, or else nil.
func (c *choice) strongerRival() (winner *endpoint) {
	unknown, most, gone := 0, 0, true
	for _, node := range c.nodes {
		if gone = gone && (node.missed || c.foreign(node)); node.cluster == "" && !node.missed {
			unknown++
		}
	}
	for _, node := range c.nodes {
		if !c.foreign(node) || node.health == nodeDown {
			continue
		}
		if votes := c.votes(node.cluster); votes > most && (votes > max(c.votes(c.cluster)+unknown, 1) || gone && !node.stray) {
			winner, most = node, votes
		}
	}
	return winner
}

// settle adopts a different cluster if that is due, and then leaves foreign nodes.
func (c *choice) settle() {
	if winner := c.strongerRival(); winner != nil {
		if c.current, c.cluster, c.passed = winner, winner.cluster, nil; c.renewals != nil {
			c.renewals = winner
		}
	}
	if c.foreign(c.current) {
		c.leave(c.current, forCall)
	}
	if c.renewals != nil && c.foreign(c.renewals) {
		c.leave(c.renewals, forRenewal)
	}
}
