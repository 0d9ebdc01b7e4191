package control

import (
	"sync"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/control/protocol"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/pairs"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

const (
	// responseBytes is the size at which a response takes no further commit or pair.
	responseBytes = 1 << 20
	// backlogBytes bounds the commits that are kept. A cache that is further behind loads a snapshot.
	backlogBytes = 16 << 20
)

// feed is the part of the journal that members cache, and its latest commits.
type feed struct {
	grown tasks.Signal

	mu       sync.Mutex
	content  *pairs.Map
	position protocol.Position
	backlog  [][]protocol.Change // the last one led to position
	bytes    int                 // of backlog
}

func newFeed() *feed { return &feed{content: pairs.New()} }

// append adds a commit, and reports whether it changes a member or an assignment.
func (f *feed) append(commit []journal.Change) (leadership bool) {
	var changes []protocol.Change
	for _, c := range commit {
		if metastore.Cached(c.Key) {
			changes = append(changes, protocol.NewChange(c))
			leadership = leadership || protocol.IsLeadership(c.Key)
		}
	}
	if len(changes) == 0 {
		return false
	}
	defer f.grown.Notify()
	f.mu.Lock()
	defer f.mu.Unlock()
	protocol.Apply(f.content, changes)
	f.position++
	f.backlog = append(f.backlog, changes)
	for f.bytes += protocol.Size(changes...); f.bytes > backlogBytes && len(f.backlog) > 1; f.backlog = f.backlog[1:] {
		f.bytes -= protocol.Size(f.backlog[0]...)
		f.backlog[0] = nil
	}
	return leadership
}

func (f *feed) end() protocol.Position {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.position
}

func (f *feed) latest() (*pairs.Map, protocol.Position) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.content.Clone(), f.position
}

// after returns commits that follow a position, or protocol.ErrBehind.
func (f *feed) after(position protocol.Position) (protocol.FetchResponse, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	kept := protocol.Position(len(f.backlog))
	if position > f.position || f.position-position > kept {
		return protocol.FetchResponse{}, protocol.ErrBehind
	}
	response, size := protocol.FetchResponse{Position: position}, 0
	for _, commit := range f.backlog[kept-(f.position-position):] {
		response.Changes = append(response.Changes, commit...)
		response.Position++
		if size += protocol.Size(commit...); size >= responseBytes {
			break
		}
	}
	return response, nil
}
