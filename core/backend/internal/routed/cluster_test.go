package routed_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/core/backend/internal/routed"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/common/peer"
	"github.com/iggykafka/gateway/internal/common/peer/peertest"
	"github.com/iggykafka/gateway/internal/common/roles/rolestest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// cluster is gateways around one store. Gateway 0 is the controller.
type cluster struct {
	rolestest.Cluster
	shared *embedded.Store
	// leader is the ID of every partition's leader, unless it is byIndex.
	leader atomic.Int32
}

const byIndex = -2

func newCluster(t testing.TB) *cluster {
	catalog, err := topicconfig.NewCatalog(nil)
	require.NoError(t, err)
	c := &cluster{shared: embedded.New(embedded.DefaultConfig(), catalog, embedded.Options{FS: vfs.NewMem(), Volatile: true})}
	require.NoError(t, c.shared.Start(context.Background()))
	t.Cleanup(func() { require.NoError(t, c.shared.Close()) })
	return c
}

// gateway is a gateway's backend, with the fakes below it.
type gateway struct {
	*routed.Backend
	peers *peer.Node
	roles *fakeRoles
}

// join adds a gateway with a store, which the shared one stands behind.
func (c *cluster) join(t testing.TB, id int32, store routed.Store) gateway {
	peers := peertest.Start(t)
	r := &fakeRoles{Gateway: c.Join(id, peers.Address()), cluster: c}
	if id == 0 {
		require.NoError(t, r.Promote(context.Background()))
	}
	return gateway{routed.New(store, r, peers, time.Minute), peers, r}
}

// store returns the shared store as one that refuses nothing.
func (c *cluster) store() routed.Store { return unlimited{c.shared} }

type unlimited struct{ *embedded.Store }

func (unlimited) AdmitOffsets(context.Context, string, []backend.Commit) error { return nil }

// lost is the loss of every partition. Only alice may accept it.
var lost = backend.Loss{From: 5, To: 7}

func (unlimited) PendingLoss(context.Context, backend.Partition) (backend.Loss, error) {
	return lost, nil
}

func (unlimited) AcceptLoss(_ context.Context, _ backend.Partition, principal string) (backend.Loss, error) {
	if principal != "User:alice" {
		return backend.Loss{}, nil
	}
	return lost, nil
}

type fakeRoles struct {
	*rolestest.Gateway
	cluster *cluster
	syncs   atomic.Int32
}

func (r *fakeRoles) Leader(p backend.Partition) backend.Leader {
	t, err := r.cluster.shared.TopicByID(context.Background(), p.Topic)
	id := r.cluster.leader.Load()
	switch {
	case err != nil || p.Index < 0 || p.Index >= t.Partitions:
		id = backend.NoGateway
	case id == byIndex:
		id = p.Index
	}
	return backend.Leader{ID: id}
}

func (r *fakeRoles) Sync(context.Context) error {
	r.syncs.Add(1)
	return nil
}

// bystander is the store of a gateway that leads nothing and is not the controller.
type bystander struct{ routed.Store }

func (s bystander) refuse(p backend.Partition) error {
	if _, err := s.Store.Bounds(context.Background(), p); err != nil {
		return err
	}
	return backend.ErrNotLeader
}

func (s bystander) Append(_ context.Context, batches []backend.Append) (results []backend.Appended) {
	for _, a := range batches {
		results = append(results, backend.Appended{Err: s.refuse(a.Partition), BaseOffset: -1, LogStart: -1, AppendTime: -1})
	}
	return results
}

func (s bystander) WriteMarkers(_ context.Context, markers []backend.Marker) (errs []error) {
	for _, m := range markers {
		errs = append(errs, s.refuse(m.Partition))
	}
	return errs
}

func (s bystander) Read(_ context.Context, r backend.Read) ([]byte, backend.Bounds, error) {
	return nil, backend.Bounds{}, s.refuse(r.Partition)
}

func (s bystander) Available(_ context.Context, p backend.Partition, _, _ int64) (int64, backend.Bounds, error) {
	return 0, backend.Bounds{}, s.refuse(p)
}

func (s bystander) Bounds(_ context.Context, p backend.Partition) (backend.Bounds, error) {
	return backend.Bounds{}, s.refuse(p)
}

func (s bystander) FindTime(_ context.Context, p backend.Partition, _ int64) (backend.Found, error) {
	return backend.Found{}, s.refuse(p)
}

func (s bystander) FindMaxTime(_ context.Context, p backend.Partition) (backend.Found, error) {
	return backend.Found{}, s.refuse(p)
}

func (s bystander) DeleteRecords(_ context.Context, p backend.Partition, _ int64) (int64, error) {
	return 0, s.refuse(p)
}

func (s bystander) DescribeProducers(_ context.Context, p backend.Partition) ([]backend.ProducerState, error) {
	return nil, s.refuse(p)
}

func (s bystander) EpochAt(_ context.Context, p backend.Partition, _ int64) (int32, error) {
	return 0, s.refuse(p)
}

func (s bystander) EpochEnd(_ context.Context, p backend.Partition, _ int32) (backend.EpochEnd, error) {
	return backend.EpochEnd{}, s.refuse(p)
}

func (s bystander) GuardAppend(_ context.Context, w backend.TransactionalWrite) (backend.Guard, error) {
	return backend.Guard{}, s.refuse(w.Partition)
}

func (s bystander) Stable(_ context.Context, p backend.Partition) (backend.Stable, error) {
	return backend.Stable{}, s.refuse(p)
}

func (s bystander) TransactionalProducers(_ context.Context, p backend.Partition) ([]backend.TransactionalProducer, error) {
	return nil, s.refuse(p)
}

func (s bystander) PendingLoss(_ context.Context, p backend.Partition) (backend.Loss, error) {
	return backend.Loss{}, s.refuse(p)
}

func (s bystander) AcceptLoss(_ context.Context, p backend.Partition, _ string) (backend.Loss, error) {
	return backend.Loss{}, s.refuse(p)
}

func (bystander) OpenTransactions(context.Context) ([]backend.TransactionalProducer, error) {
	return nil, nil
}

func (bystander) CreateTopic(context.Context, backend.NewTopic) (backend.Topic, error) {
	return backend.Topic{}, backend.ErrNotController
}

func (bystander) DeleteTopic(context.Context, uuid.UUID) error { return backend.ErrNotController }

func (bystander) GrowTopic(context.Context, uuid.UUID, int32) error { return backend.ErrNotController }

func (bystander) AlterTopic(context.Context, uuid.UUID, func(map[string]string) (map[string]string, error)) error {
	return backend.ErrNotController
}

func (bystander) AlterTopicDefaults(context.Context, func(topicconfig.Defaults) (topicconfig.Defaults, error)) error {
	return backend.ErrNotController
}

func (bystander) NewProducerID(context.Context) (int64, error) { return 0, backend.ErrNotController }

func (bystander) CommitOffsets(context.Context, string, []backend.Commit) error {
	return backend.ErrNotController
}

func (bystander) AdmitOffsets(context.Context, string, []backend.Commit) error {
	return backend.ErrNotController
}

func (bystander) FetchOffsets(context.Context, string, []backend.Partition) (map[backend.Partition]backend.CommittedOffset, error) {
	return nil, backend.ErrNotController
}

func (bystander) OffsetGroups(context.Context) ([]string, error) {
	return nil, backend.ErrNotController
}

func (bystander) DeleteOffsets(context.Context, string) error { return backend.ErrNotController }

func (bystander) EachGroup(context.Context, func(string, []byte) error) error {
	return backend.ErrNotController
}

func (bystander) SaveGroup(context.Context, string, []byte) error { return backend.ErrNotController }

func (bystander) ExpireOffsets(context.Context, string, time.Time, func(string) bool) (int, error) {
	return 0, backend.ErrNotController
}

func (bystander) Entries(context.Context, string) (map[string][]byte, error) {
	return nil, backend.ErrNotController
}
