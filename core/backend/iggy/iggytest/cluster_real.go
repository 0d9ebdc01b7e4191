package iggytest

import (
	"fmt"
	"io"
	"net"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/iggykafka/gateway/internal/test/porttest"
)

// advertisedHost is the host to which a real node's clients connect. A proxy (see link) listens there, and forwards
// to the same port of 127.0.0.1. The proxy needs its own host, because a node can advertise a different host, but not
// a different port.
const advertisedHost = "127.0.0.2"

// CatchUpTime is how long a test leaves a real cluster idle before its next fault, so that a node that has rejoined can
// repair its partitions. No request of server 0.9 shows when the repair is complete.
const CatchUpTime = 4 * time.Second

// RealCluster starts three real nodes that elect a new leader after two seconds, or skips
// the test without their binary. They have the ClusterVersion, unless At selects another. All
// connections pass through proxies in this process.
func RealCluster(t testing.TB, opts ...Option) Cluster {
	t.Helper()
	o := collect(append([]Option{At(ClusterVersion())}, opts...))
	binary := findOrSkip(t, o.version)
	nodes, replicas := make([]*realNode, clusterSize), make([]string, clusterSize)
	for i := range nodes {
		p, err := newProcess(binary, memoryDir(t), o)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(p.port.Release)
		p.args = []string{"--replica-id", strconv.Itoa(i)}
		nodes[i], replicas[i] = &realNode{Process: &Process{t: t, process: p}}, porttest.Address(t)
		nodes[i].clients = newLink(t, net.JoinHostPort(advertisedHost, portOf(p.Address())), p.Address())
	}
	cluster := roster{t: t, version: o.version}
	for i, n := range nodes {
		env := []string{"IGGY_CLUSTER_ENABLED=true", "IGGY_CLUSTER_HEARTBEAT_TIMEOUT=2s", "IGGY_MESSAGE_BUS_RECONNECT_PERIOD=200ms"}
		for j, peer := range nodes {
			replica := replicas[j]
			if j != i {
				l := newLink(t, "127.0.0.1:0", replica)
				n.peers, peer.peers, replica = append(n.peers, l), append(peer.peers, l), l.address()
			}
			for _, setting := range []string{
				fmt.Sprint("NAME=n", j), fmt.Sprint("REPLICA_ID=", j), "IP=127.0.0.1", "ADVERTISED_ADDRESS=" + advertisedHost,
				"PORTS_TCP=" + portOf(peer.Address()), "PORTS_TCP_REPLICA=" + portOf(replica),
			} {
				env = append(env, fmt.Sprintf("IGGY_CLUSTER_NODES_%d_%s", j, setting))
			}
		}
		n.options.env = append(env, o.env...)
		cluster.nodes = append(cluster.nodes, n)
	}
	for _, n := range nodes {
		t.Cleanup(n.finish)
		n.Start()
	}
	cluster.AwaitHealthy()
	return cluster
}

func portOf(address string) string {
	_, port, _ := net.SplitHostPort(address)
	return port
}

// realNode is a real server whose connections all pass through links, so that a test can cut them.
type realNode struct {
	*Process
	clients *link
	peers   []*link // in both directions
}

func (n *realNode) Address() string { return n.clients.address() }
func (n *realNode) DropClients()    { n.clients.drop() }
func (n *realNode) CutOff()         { n.blockPeers(1) }
func (n *realNode) Rejoin()         { n.blockPeers(-1) }

func (n *realNode) blockPeers(delta int) {
	for _, l := range n.peers {
		l.block(delta)
	}
}

func (n *realNode) Start() {
	n.t.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.run != nil {
		n.t.Fatal("iggytest: the node is already running")
	}
	r, err := n.launch()
	n.must(err)
	n.run = r
}

// link is a TCP proxy that can be cut.
type link struct {
	listener net.Listener
	target   string

	mu     sync.Mutex
	blocks int // the link refuses connections while this is positive
	conns  map[net.Conn]struct{}
}

func newLink(t testing.TB, address, target string) *link {
	t.Helper()
	listener, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	l := &link{listener: listener, target: target, conns: map[net.Conn]struct{}{}}
	var running sync.WaitGroup
	t.Cleanup(func() {
		_ = listener.Close()
		l.block(1)
		running.Wait()
	})
	running.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			running.Go(func() { l.forward(client) })
		}
	})
	return l
}

func (l *link) address() string { return l.listener.Addr().String() }

func (l *link) forward(client net.Conn) {
	defer l.remove(client)
	if !l.add(client) {
		return
	}
	server, err := net.DialTimeout("tcp", l.target, time.Second)
	if err != nil {
		return
	}
	defer l.remove(server)
	if !l.add(server) {
		return
	}
	var replies sync.WaitGroup
	defer replies.Wait()
	replies.Go(func() {
		_, _ = io.Copy(client, server)
		_ = client.Close()
	})
	_, _ = io.Copy(server, client)
	_ = server.Close()
}

// add returns false while the link is blocked.
func (l *link) add(c net.Conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conns[c] = struct{}{}
	return l.blocks == 0
}

func (l *link) remove(c net.Conn) {
	_ = c.Close()
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.conns, c)
}

// block changes the number of reasons to refuse connections. It is a count, because the nodes at both ends of a link
// can be cut off independently.
func (l *link) block(delta int) {
	l.mu.Lock()
	l.blocks = max(l.blocks+delta, 0)
	l.mu.Unlock()
	if delta > 0 {
		l.drop()
	}
}

func (l *link) drop() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for c := range l.conns {
		_ = c.Close()
	}
}
