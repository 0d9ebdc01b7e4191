package driver

import (
	"context"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logstart"
)

// Capabilities describes what only some servers can do, and the faults that only some servers have. Callers use it
// instead of the server's version. A nil interface means that the capability or the fault is absent.
type Capabilities struct {
	// Protocol is for messages to operators. No logic may depend on it.
	Protocol Protocol
	// Layout encodes the runs of a send.
	Layout Layout
	// TestedVersions are the server versions against which the driver has been run.
	TestedVersions []string
	// MaxTopics is the number of topics that a stream can safely hold, or 0 if the
	// server enforces its own limit (code 2021).
	MaxTopics int
	// PollBytes is the least response size at which a poll is efficient for the server, or 0 if any size is.
	PollBytes int64

	// LimitedPolls is true if a response to a poll has at most MaxPollBytes, unless it is one larger message.
	LimitedPolls bool
	// TopicDurability is true if TopicSettings.Durability takes effect.
	TopicDurability bool
	// TopicReplicas is true if TopicSettings.Replicas takes effect.
	TopicReplicas bool
	// SparseOffsets is true if a log can have offset gaps of any width that never held
	// an acknowledged message. Readers then pass a gap at once and do not report it.
	SparseOffsets bool
	// DenseIfSynced limits SparseOffsets to the topics without DurabilitySynced. In the others, a gap after the start
	// of the log is a failed read.
	DenseIfSynced bool
	// CrashKeepsOffsets is true if a topic with DurabilityBuffered never gives out an offset again that a crash has
	// lost. Polled.Current and the statistics of such a topic can name a skipped offset, which has no message.
	CrashKeepsOffsets bool
	// SegmentsReturn is true if the last deleted segment of a log can be back for a while after a restart.
	SegmentsReturn bool
	// StaleReads is true if a poll can show less than the server has acknowledged, as
	// a cluster node does that lags behind. A short log then is no proof of a loss.
	StaleReads bool
	// LateWrites is true if an unanswered send may still be stored after Unanswered.Settle has returned. Before the
	// caller sends the messages again, it has to store a fence, which makes readers skip the late copy.
	LateWrites bool
	// CreationTimeDrifts is true if a topic's CreatedAt changes when the server first
	// restarts after creating it.
	CreationTimeDrifts bool
	// RetentionFaults is true if the server's cleaner is off by default, and deletes all
	// sealed segments of a topic that was created with the default size.
	RetentionFaults bool
	// StagedCreation is true if CreateTopic takes several writes, during which the topic has a temporary name (see
	// IsStaged).
	StagedCreation bool
	// BackgroundPartitions is true if the server builds and removes partitions after it has responded.
	BackgroundPartitions bool
	// InheritedPermissions is true if the server keeps the permissions on a deleted stream, so that a later stream with
	// its ID gets them.
	InheritedPermissions bool
	// LowestStreamID is true if a new stream gets the lowest free ID. Otherwise it may get any free ID.
	LowestStreamID bool
	// StartNeedsRepair is true if a restart can stop the server for good, unless an operator follows RepairAdvice.
	StartNeedsRepair bool

	Cluster      Cluster
	Barrier      Barrier
	Cache        Cache
	Encryption   Encryption
	Eraser       Eraser
	Incarnations Incarnations
	Arrivals     Arrivals
	Peers        Peers
	Refusals     Refusals
	Replicas     Replicas
	Segments     Segments
	Sessions     Sessions
	Staging      Staging
	TornWrites   TornWrites
	FailedWrites FailedWrites

	ExternalGroups ExternalGroups
}

// Unordered reports whether a poll can fail to show the outcome of an earlier, unanswered send. Whether it can lack an
// acknowledged one depends on StaleReads alone.
func (c Capabilities) Unordered() bool { return c.StaleReads || c.LateWrites }

// Cluster describes a server that has several nodes.
type Cluster interface {
	// Status returns what the driver knows about the nodes. It sends no request.
	Status() backend.StorageNodes
}

// Barrier is for a server that is Unordered.
type Barrier interface {
	// Sync returns nil once every later successful poll of a partition shows all sends
	// that any client had acknowledged before the call. A poll that is still short then
	// proves that the log has lost messages.
	Sync(ctx context.Context, t Topic, partition uint32) error
}

// Cache is for a driver that caches the statistics of logs. The driver notices changes only through its own requests,
// so the caller has to report the writes of other gateways.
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

// Staging is for a server that can leave the files of a deleted topic in the directories of the next one. The driver
// clears them by preparing the new topic under a temporary name.
type Staging interface {
	// RehearseCreation tests that protection: it creates a topic with all of its steps. If the server does not
	// support a step, it fails, whereas CreateTopic would create the topic without the protection.
	RehearseCreation(ctx context.Context, t Topic, s TopicSettings) error
}

// Incarnations is for a server that gives each partition a number, its incarnation, which changes when the partition
// is removed and added again. For a Topic whose Created is set, the driver expects the first incarnation that it has
// seen. If the server has another, sends and polls fail with a *Recreated. No method sends a request.
type Incarnations interface {
	// Incarnation returns the incarnation that the driver expects, or 0 if it has seen none.
	Incarnation(t Topic, partition uint32) uint64
	// SetIncarnation makes the driver expect the given incarnation.
	SetIncarnation(t Topic, partition uint32, incarnation uint64)
}

// Refusals is for a server that can refuse one partition for good, with the error that also means "try again". The
// requests of such a partition fail at once with ErrRefused, until the driver's probe of it succeeds.
type Refusals interface {
	// Refused reports whether a partition is in that state. It sends no request.
	Refused(t Topic, partition uint32) bool
	// PriorityRefused reports whether a partition of Options.PriorityStream is. Its requests are sent nevertheless.
	PriorityRefused() bool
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
	// Arrived reports a log end offset. If it returns false, the driver pauses before it watches the topic again, so
	// that the caller's own writes cause few requests.
	Arrived(partition uint32, end uint64) bool
	// Awaited reports by how many the partitions in waiting polls have grown or shrunk.
	Awaited(delta int)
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

// SendGate is an optional interface of Peers. A gateway lists its connections in its lease, and a successor that
// takes over waits only for those to close. A send on an unlisted connection could therefore arrive after the
// takeover. SendGate keeps sends off a new connection until the lease lists it. It does not affect
// Options.PriorityStream.
type SendGate interface {
	// HoldSends makes each connection that is opened from now on wait for AllowSends.
	HoldSends()
	// SendsHeld reports whether a connection is waiting.
	SendsHeld() bool
	// AllowSends releases the connections with the given addresses, from Peers.Locals.
	AllowSends(locals []string)
	// Changed returns a channel that is closed when a connection is added, or when Driver.Up changes.
	Changed() <-chan struct{}
}

// Segments frees disk space on a server that can do so without harming the log.
type Segments interface {
	// DeleteSegments deletes up to count of a partition's oldest sealed segments. If a segment has a message after
	// any stored consumer offset, the server postpones its deletion until no offset precedes that message.
	DeleteSegments(ctx context.Context, t Topic, partition, count uint32) error
	// Pin stores the gateway's own consumer offset, the "pin", which thus limits DeleteSegments. The server refuses
	// an offset beyond the last message, and any offset in a log that has never had a message (code 4100).
	Pin(ctx context.Context, t Topic, partition uint32, offset uint64) error
	// Pinned returns the pin. A node of a cluster may show an earlier state.
	Pinned(ctx context.Context, t Topic, partition uint32) (offset uint64, stored bool, err error)
	// Pins returns the pin at each node of a cluster that stores the partition, and nothing for a single server. end
	// is where the log ended when the pin was first stored.
	Pins(ctx context.Context, t Topic, partition uint32, end uint64) ([]logstart.Replica, error)
}

// TornWrites is for a server that, after being killed during a write, acknowledges a
// message that it cannot read back. The first send on each connection must then be
// verified. Later sends on that connection go to the same server process and are safe.
type TornWrites interface {
	// SendOn is Send on a particular connection. connection is a number that an earlier call returned, or 0 for any.
	// SendOn returns the number of the connection that it used, or ErrConnectionChanged.
	SendOn(ctx context.Context, connection uint64, t Topic, partition uint32, runs ...*Run) (uint64, error)
	// Salvage looks for a message that polls by offset reject. logStart is the first
	// offset of the log. It sends at most two polls.
	Salvage(ctx context.Context, t Topic, partition uint32, offset, logStart uint64) (m iggcon.IggyMessage, found bool, err error)
}

// FailedWrites is for a server that, after failing to write to its disk, keeps the change in memory and damages later
// writes. The server stays in that state until it restarts.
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
