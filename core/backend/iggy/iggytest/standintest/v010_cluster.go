package standintest

import (
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"
)

// anyNode is the node of a connection to the server's own address. It is the leader and
// every primary, and never lags.
const anyNode = -1

// Node is the state of one node in a cluster of server 0.10.
type Node struct {
	Address string
	// Connected means that it runs and reaches the others. Otherwise LeftAt is when it last
	// did, and Replaceable means that they have noticed.
	Connected, Replaceable bool
	LeftAt                 time.Time
	// Leads means that it takes itself for the metadata leader.
	Leads bool
	// Horizon is the time up to which it has applied what other nodes committed.
	Horizon time.Time
}

// SetNodes makes server 0.10 act as a cluster. A node's index is its replica id.
func (s *Server) SetNodes(nodes func() []Node) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cluster = nodes
}

// Serve takes over a connection that a node has accepted.
func (s *Server) Serve(socket net.Conn, node int) {
	if s.options.TLS != nil {
		socket = tls.Server(socket, s.options.TLS)
	}
	if l := s.current(); l == nil || !l.serve(&conn{Conn: socket, life: l, server: s, conn010: conn010{node: node}}) {
		_ = socket.Close()
	}
}

func (s *Server) nodes() []Node {
	if s.cluster == nil {
		return []Node{{Address: s.Address(), Connected: true, Leads: true}}
	}
	return s.cluster()
}

func everyNode(nodes []Node) []int {
	all := make([]int, len(nodes))
	for i := range all {
		all[i] = i
	}
	return all
}

func connected(nodes []Node, members []int) []int {
	return slices.DeleteFunc(slices.Clone(members), func(i int) bool { return !nodes[i].Connected })
}

// hasQuorum is right for up to three members, where every quorum is a majority.
func hasQuorum(nodes []Node, members []int) bool {
	return len(connected(nodes, members)) > len(members)/2
}

// canCommit reports whether a write that a primary has accepted gets a reply.
func canCommit(nodes []Node, primary int, members []int) bool {
	return primary == anyNode || nodes[primary].Connected && hasQuorum(nodes, members)
}

// reachesLeader reports whether a node can forward a login or a logout.
func (s *Server) reachesLeader(c *conn) bool {
	nodes := s.nodes()
	return c.node == anyNode ||
		canCommit(nodes, c.node, everyNode(nodes)) && slices.ContainsFunc(nodes, func(n Node) bool { return n.Leads && n.Connected })
}

// metadataLog records when each metadata write was committed, and how far nodes have come.
type metadataLog struct {
	times   []time.Time // the write at position n is times[n-1]
	applied map[int]uint64
}

func (l *metadataLog) end() uint64 { return uint64(len(l.times)) }

// commit returns the position of a new write, which a node knows at once.
func (l *metadataLog) commit(node int) uint64 {
	l.times = append(l.times, time.Now())
	return l.advance(node, l.end())
}

func (l *metadataLog) advance(node int, to uint64) uint64 {
	if l.applied == nil {
		l.applied = map[int]uint64{}
	}
	l.applied[node] = max(l.applied[node], to)
	return l.applied[node]
}

// catchUp sets the metadata that a request sees, and reports whether that includes the
// position which the request demands.
func (s *Server) catchUp(c *conn, position uint64) bool {
	if c.applied = s.log.end(); c.node != anyNode {
		n := s.nodes()[c.node]
		reached, _ := slices.BinarySearchFunc(s.log.times, n.Horizon, time.Time.Compare)
		if n.Connected && position <= s.log.end() {
			s.log.advance(c.node, position)
		}
		c.applied = s.log.advance(c.node, uint64(reached))
	}
	return position <= c.applied
}

// misses reports whether a connection's node has not yet applied the creation of a topic.
func (c *conn) misses(t *topic) bool { return t.createdOp > c.applied }

// group is the replicas of a partition. The primary of view v is member v modulo their number.
type group struct {
	members []int
	// views holds the time at which each view began.
	views []time.Time
}

// place gives an incarnation and members to a topic's new partitions.
func (s *Server) place(t *topic, factor int) {
	size := len(s.nodes())
	for _, p := range t.partitions {
		if p.incarnation != 0 {
			continue
		}
		p.incarnation, p.views = s.log.end(), []time.Time{{}}
		for i := range factor {
			p.members = append(p.members, (s.placed+i)%size)
		}
		s.placed++
	}
}

func (g *group) primary() int { return g.members[(len(g.views)-1)%len(g.members)] }

// move starts views until another connected member that suits is the primary.
func (g *group) move(nodes []Node, suits func(node int) bool) {
	old := g.primary()
	eligible := func(node int) bool { return node != old && nodes[node].Connected && suits(node) }
	if hasQuorum(nodes, g.members) && slices.ContainsFunc(g.members, eligible) {
		for now := time.Now(); !eligible(g.primary()); {
			g.views = append(g.views, now)
		}
	}
}

func anyMember(int) bool { return true }

// seenBy holds an election that is due, and returns the view and primary that a node knows.
func (g *group) seenBy(nodes []Node, node int) (view, primary int) {
	if nodes[g.primary()].Replaceable {
		g.move(nodes, anyMember)
	}
	view = len(g.views) - 1
	for node != anyNode && !nodes[node].Connected && view > 0 && g.views[view].After(nodes[node].LeftAt) {
		view--
	}
	return view, g.members[view%len(g.members)]
}

// MovePrimaries moves the primary of each partition of server 0.10 to its next connected member.
func (s *Server) MovePrimaries() { s.movePrimaries(anyMember) }

// SetPrimaries makes a node of server 0.10 the primary of all partitions that it stores.
func (s *Server) SetPrimaries(node int) { s.movePrimaries(func(n int) bool { return n == node }) }

func (s *Server) movePrimaries(suits func(node int) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.is010() {
		return
	}
	nodes := s.nodes()
	for p := range s.partitions {
		p.move(nodes, suits)
	}
	s.notify()
}

// getRoute answers from the node's copy of the partition, so a node without one refuses.
func (s *Server) getRoute(c *conn, body *reader) (uint32, []byte) {
	_, t, p, status := s.findPartition(c, body.identifier(), body.identifier(), body.u32())
	if status != 0 {
		return status, nil
	}
	if c.node != anyNode && !slices.Contains(p.members, c.node) {
		return errNotAccepted, nil
	}
	view, primary := p.seenBy(s.nodes(), c.node)
	var w writer
	w.u64(p.incarnation)
	w.u64(c.applied)
	w.u32(uint32(view))
	w.u32(uint32(len(t.partitions)))
	w.u8(uint8(primary))
	return 0, w
}

// getClusterMetadata010 lists the nodes backwards, because a position is not a replica id.
func (s *Server) getClusterMetadata010(c *conn, _ *reader) (uint32, []byte) {
	const leader, follower, healthy = 0, 1, 0
	nodes, name := s.nodes(), "iggy-cluster"
	if s.cluster == nil {
		name = "single-node"
	}
	leads := slices.IndexFunc(nodes, func(n Node) bool { return n.Leads && n.Connected })
	switch {
	case c.node != anyNode && nodes[c.node].Leads:
		leads = c.node
	case leads < 0: // until the election, the nodes name the old leader
		leads = slices.IndexFunc(nodes, func(n Node) bool { return n.Leads })
	}
	var w writer
	w.string32(name)
	w.u32(uint32(len(nodes)))
	for id, n := range slices.Backward(nodes) {
		at, role := netip.MustParseAddrPort(n.Address), uint8(follower)
		if id == leads {
			role = leader
		}
		w.u8(uint8(id))
		w.string32(fmt.Sprint("n", id))
		w.string32(at.Addr().String())
		w = append(binary.LittleEndian.AppendUint16(w, at.Port()), 0, 0, 0, 0, 0, 0, role, healthy) // three other ports
	}
	return 0, w
}
