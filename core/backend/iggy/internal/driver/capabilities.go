package driver

import (
	"context"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logstart"
)

// Capabilities describes what only some servers can do, and the faults that only some
// servers have. A nil interface means that the capability or the fault is absent.
type Capabilities struct {
	// Protocol is for messages to operators. No logic may depend on it.
	Protocol Protocol
	// Layout encodes the runs of a send.
	Layout Layout
	// TestedVersions are the server versions that the driver was written for.
	TestedVersions []string
	// MaxTopics is the number of topics that a stream can safely hold, or 0 if the
	// server enforces its own limit (code 2021).
	MaxTopics int
	// PollBytes is the response size below which a poll wastes much of the server's work, or 0.
	PollBytes int64

	// TopicDurability is true if TopicSettings.Durability takes effect.
	TopicDurability bool
	// TopicReplicas is true if TopicSettings.Replicas takes effect.
	TopicReplicas bool
	// SparseOffsets is true if a log can have offset gaps of any width that never held
	// an acknowledged message. Readers then pass a gap at once and do not report it.
	SparseOffsets bool
	// StaleReads is true if a poll can show less than the server has acknowledged, as
	// a cluster node does that lags behind. A short log then is no proof of a loss.
	StaleReads bool
	// LateWrites is true if an unanswered send may still be stored after Unanswered.Settle has
	// returned. The caller has to fence it before it sends the messages again.
	LateWrites bool
	// CreationTimeDrifts is true if a topic's CreatedAt changes when the server first
	// restarts after creating it.
	CreationTimeDrifts bool
	// RetentionFaults is true if the server's cleaner is off by default, and deletes all
	// sealed segments of a topic that was created with the default size.
	RetentionFaults bool
	// StagedCreation is true if CreateTopic takes several writes, and a temporary name (see IsStaged).
	StagedCreation bool
	// BackgroundPartitions is true if the server builds and removes partitions after it has responded.
	BackgroundPartitions bool

	Cluster      Cluster
	Barrier      Barrier
	Cache        Cache
	Encryption   Encryption
	Eraser       Eraser
	Incarnations Incarnations
	Arrivals     Arrivals
	Peers        Peers
	Segments     Segments
	Sessions     Sessions
	Staging      Staging
	TornWrites   TornWrites
	FailedWrites FailedWrites

	ExternalGroups ExternalGroups
}

// Unordered reports whether a poll can fail to show the outcome of an earlier send.
func (c Capabilities) Unordered() bool { return c.StaleReads || c.LateWrites }

// Cluster describes a server that has several nodes.
type Cluster interface {
	// Status sends no request.
	Status() backend.StorageNodes
}

// Barrier is for a server whose polls can lack acknowledged sends.
type Barrier interface {
	// Sync returns nil once every later successful poll of a partition shows all sends
	// that any client had acknowledged before the call. A poll that is still short then
	// proves that the log has lost messages.
	Sync(ctx context.Context, t Topic, partition uint32) error
}

// Cache is for a driver that remembers what a log held, until its own requests show a change.
type Cache interface {
	// Invalidate says that another gateway may have written to a partition. It sends no request.
	Invalidate(t Topic, partition uint32)
}

// Encryption is for a server that encrypts each stream with a key of its own, or not at all. That is
// fixed when the stream is created.
type Encryption interface {
	// Encrypted reports whether a stream has a key.
	Encrypted(ctx context.Context, stream string) (bool, error)
	// EnsureEncryptedStream creates a stream with a random key, unless one of that name exists.
	EnsureEncryptedStream(ctx context.Context, name string) error
}

// Eraser is for a server that keeps the files of a deleted topic if it stops soon after the deletion.
type Eraser interface {
	// Erase empties a topic with one partition, and returns once no file has its messages.
	Erase(ctx context.Context, t Topic) error
}

// Staging is for a driver that protects a new topic against the files of a deleted one.
type Staging interface {
	// RehearseCreation creates a topic with all steps of that protection. It fails where CreateTopic would do without them.
	RehearseCreation(ctx context.Context, t Topic, s TopicSettings) error
}

// Incarnations is for a server that numbers the lives of a partition. For a Topic whose Created
// is set, the driver keeps to the first incarnation that it sees. Once the partition has been
// removed and added again, its sends and polls fail with a *Recreated. No method sends a request.
type Incarnations interface {
	// Incarnation returns the one that the driver keeps to, or 0.
	Incarnation(t Topic, partition uint32) uint64
	// SetIncarnation replaces it.
	SetIncarnation(t Topic, partition uint32, incarnation uint64)
}

// Sessions is for a server whose sessions outlive their connections.
type Sessions interface {
	// RehearseRecovery adds one partition to a topic, and then recovers that request as if its
	// response had been lost. It fails unless the server continues the session, confirms the
	// request again, and ends the session at its logout.
	RehearseRecovery(ctx context.Context, t Topic) error
}

// Arrivals is for a server that can hold a poll until a message arrives.
type Arrivals interface {
	// Watch reports new messages of a topic until ctx ends. Reports are hints: any of them may
	// be late, wrong or missing.
	Watch(ctx context.Context, t Topic, w Watcher)
}

// Watcher is the caller's side of Arrivals.Watch. It must be safe for concurrent use.
type Watcher interface {
	// Ends returns the partitions to watch, with their known log end offsets.
	Ends() map[uint32]uint64
	// Arrived reports a log end offset, and returns whether it is news. If it is not, the driver
	// pauses, so that the caller's own writes cause few requests.
	Arrived(partition uint32, end uint64) bool
}

// Peers lists the connections of a server. The journal uses it to take over from a
// dead gateway before its lease has expired.
type Peers interface {
	// Locals returns the addresses of the driver's own authenticated connections, as
	// the server sees them. It sends no request.
	Locals() []string
	// Clients returns the addresses of all of the server's clients. It needs the
	// permission read_servers (code 41 otherwise).
	Clients(ctx context.Context) ([]string, error)
}

// SendGate is an optional interface of Peers. It keeps sends off a connection until the lease
// names it, because a successor waits only for the connections that are named. It does not
// affect Options.PriorityStream.
type SendGate interface {
	// HoldSends makes each connection that is opened from now on wait for AllowSends.
	HoldSends()
	// SendsHeld reports whether a connection is waiting.
	SendsHeld() bool
	// AllowSends releases the connections with the given addresses, from Peers.Locals.
	AllowSends(locals []string)
	// Changed is that of Driver.
	Changed() <-chan struct{}
}

// Segments frees disk space on a server that can do so without harming the log.
type Segments interface {
	// DeleteSegments deletes up to count of a partition's oldest sealed segments. The server keeps
	// those with a message after any stored consumer offset, and deletes them once no offset does so.
	DeleteSegments(ctx context.Context, t Topic, partition, count uint32) error
	// Pin stores the gateway's own consumer offset. The server refuses one beyond the last message,
	// and any in a log that has never had a message (code 4100).
	Pin(ctx context.Context, t Topic, partition uint32, offset uint64) error
	// Pinned returns that offset. A node of a cluster may show an earlier state.
	Pinned(ctx context.Context, t Topic, partition uint32) (offset uint64, stored bool, err error)
	// Pins returns that offset for each node of a cluster that stores the partition, and nothing for a
	// single server. end is where the log ended when the offset was first stored.
	Pins(ctx context.Context, t Topic, partition uint32, end uint64) ([]logstart.Replica, error)
}

// TornWrites is for a server that, after being killed during a write, acknowledges a
// message that it cannot read back. The first send on each connection must then be
// verified. Later sends on that connection go to the same server process and are safe.
type TornWrites interface {
	// SendOn is Send on the connection with a number that an earlier call returned, or
	// on any connection for 0. It returns the number of the connection that it used, or
	// ErrConnectionChanged.
	SendOn(ctx context.Context, connection uint64, t Topic, partition uint32, runs ...*Run) (uint64, error)
	// Salvage looks for a message that polls by offset reject. logStart is the first
	// offset of the log. It sends at most two polls.
	Salvage(ctx context.Context, t Topic, partition uint32, offset, logStart uint64) (m iggcon.IggyMessage, found bool, err error)
}

// FailedWrites is for a server that, after failing to write to its disk, keeps the
// change in memory and damages later writes. Only a restart of the server ends that.
type FailedWrites interface {
	// Unsaved reports whether a log ends with messages that the server failed to save,
	// and the offset of the first one. It is more reliable if the send is known.
	Unsaved(ctx context.Context, t Topic, partition uint32, known FailedSend) (from uint64, unsaved bool, err error)
	// TopicChangeUnsaved reports whether the error of a topic change means that the
	// server applied the change but could not save it.
	TopicChangeUnsaved(err error) bool
}

// FailedSend identifies a send that the server could not write to its disk. The zero
// value means that none is known.
type FailedSend struct {
	// Last is the id of the send's last message.
	Last iggcon.MessageID
	// End is the lowest offset at which the log can end while it holds the messages.
	End uint64
}

// ExternalGroups is for a server that stores offsets for groups that something else coordinates.
// Such a group has an Iggy consumer group of its name on each topic. Neither method changes
// anything, and both fail rather than return a result that may be incomplete.
type ExternalGroups interface {
	// Groups returns the names of all consumer groups of a topic, including Iggy's own.
	Groups(ctx context.Context, t Topic) ([]string, error)
	// Offset returns the number that is stored for one of those groups. The server gives it no
	// meaning.
	Offset(ctx context.Context, t Topic, partition uint32, group string) (offset uint64, stored bool, err error)
}
