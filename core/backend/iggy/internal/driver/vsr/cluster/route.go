package cluster

import (
	"iter"
	"slices"
	"sync/atomic"
)

// Route remembers which node is probably the primary of a consensus group: the metadata, or a partition. Server 0.9
// has no request that names a partition's primary, so callers try the nodes in turn. The zero value starts at the
// metadata leader. When that leader changes, every route starts at the new leader, because the same failure has
// probably replaced the partition's primary too.
type Route struct{ hint atomic.Pointer[hint] }

// hint is the index of the node to try first. It is valid only during its term.
type hint struct {
	first int
	term  *term
}

func (c *Cluster) first(r *Route) int {
	current := c.term.Load()
	if h := r.hint.Load(); h != nil && h.term == current {
		return h.first
	}
	return current.leader
}

// Candidates yields every node once, beginning with the likely primary.
func (c *Cluster) Candidates(r *Route) iter.Seq[*Node] {
	return func(yield func(*Node) bool) {
		nodes, first := c.Nodes(), c.first(r)
		for i := range nodes {
			if !yield(nodes[(first+i)%len(nodes)]) {
				return
			}
		}
	}
}

// Prefer records that a node has committed a write.
func (c *Cluster) Prefer(r *Route, n *Node) {
	if c.Nodes()[c.first(r)] != n {
		r.hint.Store(&hint{slices.Index(c.Nodes(), n), c.term.Load()})
	}
}

// Avoid makes a node the last candidate if it is the first. A primary that is cut off from
// the other nodes accepts writes and never answers them.
func (c *Cluster) Avoid(r *Route, n *Node) {
	if first := c.first(r); c.Nodes()[first] == n {
		r.hint.Store(&hint{(first + 1) % len(c.Nodes()), c.term.Load()})
	}
}
