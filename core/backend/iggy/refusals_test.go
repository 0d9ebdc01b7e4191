package iggy

import (
	"testing"

	ierror "github.com/apache/iggy/foreign/go/errors"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/errcode"
	"github.com/iggykafka/gateway/core/topicadmin"
	"github.com/iggykafka/gateway/internal/test/standintest"
	"github.com/iggykafka/gateway/internal/test/wiretest"
)

func TestBatchThatIggyFindsTooLargeFailsAlone(t *testing.T) {
	t.Parallel()
	server := iggytest.StandIn(t, iggytest.At(iggytest.V010))
	b := newBox(t, server)
	p := b.create("orders")
	refusal := server.Inject(standintest.Fault{Code: wiretest.SendMessages, Topic: "orders", Kind: standintest.Refuse, Status: uint32(ierror.InvalidMessagesSizeCode)})
	err := b.append(p, "large").Err
	require.Equal(t, kerr.MessageTooLarge.Code, errcode.ForPartition(err))
	require.Contains(t, errcode.Reason(err), "encryption")
	require.Equal(t, 1, refusal.Hits())
	require.NoError(t, b.append(p, "small").Err)
	require.Equal(t, []string{"small"}, b.readValues(p))
}

func TestIggysLimitOnPartitionsIsAPolicyViolation(t *testing.T) {
	t.Parallel()
	iggytest.EachOf(t, []iggytest.Version{iggytest.V010}, func(t *testing.T, start iggytest.Start) {
		b := newBox(t, start(t, iggytest.PartitionLimit(20)))
		small := b.create("small")
		_, creating := b.store.CreateTopic(t.Context(), backend.NewTopic{Name: "large", Partitions: 50})
		for _, err := range []error{creating, b.store.GrowTopic(t.Context(), small.Topic, 40)} {
			fault := topicadmin.Failed(err)
			require.Equal(t, kerr.PolicyViolation.Code, fault.Code, err)
			require.Contains(t, *fault.Message, "metadata.partitions_max")
		}
		require.Equal(t, []string{"small"}, b.topicNames())
	})
}

func TestRefusedTopicChangeHasACodeAndAReason(t *testing.T) {
	t.Parallel()
	server := iggytest.StandIn(t, iggytest.At(iggytest.V010))
	b := newBox(t, server)
	p := b.create("orders")
	for code, want := range map[ierror.Code]struct {
		code   *kerr.Error
		reason string
	}{
		ierror.PartitionResizeDisabledCode:  {kerr.InvalidPartitions, "partition_resize_policy"},
		ierror.InvalidReplicationFactorCode: {kerr.InvalidConfig, "too few nodes"},
		ierror.UnauthorizedCode:             {kerr.KafkaStorageError, "lacks a permission"},
	} {
		server.Inject(standintest.Fault{Code: wiretest.CreatePartitions, Kind: standintest.Refuse, Status: uint32(code)})
		fault := topicadmin.Failed(b.store.GrowTopic(t.Context(), p.Topic, 2))
		require.Equal(t, want.code.Code, fault.Code, code)
		require.Contains(t, *fault.Message, want.reason)
	}
}
