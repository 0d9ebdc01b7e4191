package catalog

import (
	"context"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"
	"golang.org/x/sync/semaphore"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/diskguard"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/fence"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

// Resolver returns the effective config for a topic's overrides.
type Resolver interface {
	Resolve(overrides map[string]string) topicconfig.Config
}

// Deps are the dependencies of a Catalog.
type Deps struct {
	Server  driver.Driver
	Meta    *metastore.Store
	Names   Names
	Configs Resolver
	Guard   *diskguard.Guard
	Tasks   *tasks.Group
	Log     *zap.Logger
	// Durability is that of new topics.
	Durability driver.Durability
	// BatchByDefault gives topicconfig.FormatBatch to new topics that name no format.
	BatchByDefault bool
	// Rewriting says whether new topics that are compacted and have the batch format are rewritten.
	Rewriting Rewriting
	// NewEpoch, if set, returns a writer epoch above all earlier ones. It fences a new topic against
	// the late writes of deleted ones.
	NewEpoch func(context.Context) (fence.Epoch, error)
	// Connections is how many connections Server may open.
	Connections int
}

// Partitions is the owner of the topics' partitions.
type Partitions interface {
	// Update receives the topics that have changed, just before the catalog publishes them.
	// Calls do not overlap.
	Update(Changes)
	// Quiesce returns when no send to the topic is in flight, and blocks new ones until
	// release is called.
	Quiesce(ctx context.Context, topic uuid.UUID) (release func(), err error)
}

// Topic is a topic as last seen in Iggy. It is immutable; a change replaces it.
type Topic struct {
	Info backend.Topic
	Listing
	// Managed is true if the gateway applies the topic's cleanup.policy.
	Managed bool
	// Deleting is true in a Subscriber while the controller tries to delete the topic. Its name may
	// mean another topic at any moment, so nothing may be sent to it or read from it.
	Deleting bool
	// New is true if this catalog has just created the topic, and has then found it empty.
	New    bool
	sizes  *sizeCache
	totals *latestTotals
}

// Changes has the topics that a change concerns, with nil for those that do not exist.
type Changes map[uuid.UUID]*Topic

// Listing is what the server's list of topics says about one of them.
type Listing struct {
	At   driver.Topic
	Slot metastore.Slot
	// Retention is what the server applies.
	Retention  driver.Retention
	Durability driver.Durability

	name        string // in Kafka
	created     uint64 // µs
	partitions  int32
	minSize     uint64
	segmentSize uint64
	replicas    int16
}

// CreatedAt returns the server's time in µs at which the topic was created.
func (l Listing) CreatedAt() uint64 { return l.created }

// Catalog is the set of topics. It implements backend.Topics, and is safe for concurrent use.
type Catalog struct {
	*Reader
	deps       Deps
	partitions Partitions

	// locks.go explains the three locks.
	names   nameLocks
	permits *semaphore.Weighted
	// admin is held during a refresh and the short steps of a topic change, and guards the fields below.
	admin   *semaphore.Weighted
	entries map[metastore.Slot]entry
	hidden  map[driver.Topic]error // why Kafka clients do not see these topics
	// unfinished has the topics whose new partitions are not ready, by name, as they were before.
	// A topic that is being created has nil.
	unfinished map[string]*Topic
	// outdated is true if a change may have reached Iggy since the last refresh.
	outdated bool
	// created is the topic that CreateTopic has just created, during the refresh that follows.
	created driver.Topic
	// createdWith holds the configs that were declared for that topic; see declared.go.
	createdWith map[string]string
	// sampled has the results of HoldsBatches until a refresh stores them, which can take several attempts.
	sampled map[uuid.UUID]bool
	// reviewAt is when review is due.
	reviewAt time.Time
}

// New returns an empty catalog. Load fills it.
func New(deps Deps) *Catalog {
	c := &Catalog{
		deps: deps, permits: semaphore.NewWeighted(permitsFor(deps.Server.Capabilities())), admin: semaphore.NewWeighted(1),
		unfinished: map[string]*Topic{}, sampled: map[uuid.UUID]bool{},
	}
	c.Reader = newReader(deps.Server, deps.Tasks, func(ctx context.Context) error {
		if err := c.lock(ctx); err != nil {
			return err
		}
		defer c.unlock()
		return c.refreshLocked(ctx)
	})
	return c
}

// Load reads the topics for the first time, and removes what deleted topics have left in
// the journal. It returns the ids of all topics that the journal knows, including those whose
// state is only kept. It can be repeated after an error.
func (c *Catalog) Load(ctx context.Context, partitions Partitions) ([]uuid.UUID, error) {
	entries, err := readEntries(c.deps.Meta)
	if err != nil {
		return nil, err
	}
	c.partitions, c.entries, c.reviewAt = partitions, entries, time.Time{}
	if err := c.refreshLocked(ctx); err != nil {
		return nil, err
	}
	ids := make([]uuid.UUID, 0, len(c.entries))
	for _, e := range c.entries {
		ids = append(ids, e.ID)
	}
	removed, err := c.deps.Meta.RemoveOrphans(ctx, ids)
	if removed > 0 && err == nil {
		c.deps.Log.Info("removed the journal keys of deleted topics", zap.Int("keys", removed))
	}
	return ids, err
}

func readEntries(view journal.View) (map[metastore.Slot]entry, error) {
	stored, err := metastore.ReadTopicEntries(view)
	entries := make(map[metastore.Slot]entry, len(stored))
	for slot, e := range stored {
		entries[slot] = entry{TopicEntry: e}
	}
	return entries, err
}
