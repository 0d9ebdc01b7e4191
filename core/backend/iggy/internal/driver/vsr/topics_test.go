package vsr

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	ierror "github.com/apache/iggy/foreign/go/errors"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
	"github.com/iggykafka/gateway/internal/test/standintest"
	"github.com/iggykafka/gateway/internal/test/wiretest"
)

func TestTopics(t *testing.T) {
	each(t, func(f fixture) {
		ctx := f.Context()
		err := f.CreateTopic(ctx, topic, driver.TopicSettings{Partitions: 1, Retention: driver.KeepAll})
		require.Equal(f, ierror.TopicNameAlreadyExistsCode, driver.Code(err))
		require.NoError(f, f.AddPartitions(ctx, topic, 2))
		require.NoError(f, f.UpdateTopic(ctx, topic, driver.Retention{Expiry: 60_000_000, MaxSize: 1}))
		f.send("a", "b")

		details, err := f.Topic(ctx, topic)
		require.NoError(f, err)
		require.Len(f, details.Partitions, 4)
		require.EqualValues(f, 1, details.Partitions[0].CurrentOffset)
		require.EqualValues(f, 2, details.Partitions[0].MessagesCount)
		require.EqualValues(f, 60_000_000, details.MessageExpiry)
		require.EqualValues(f, minSegmentSize, details.SegmentSize)
		require.EqualValues(f, minSegmentSize, details.MaxTopicSize, "raised to one segment")
		listed, err := f.Topics(ctx, topic.Stream)
		require.NoError(f, err)
		require.Equal(f, []driver.TopicInfo{details.TopicInfo}, listed)

		require.NoError(f, f.DeleteTopic(ctx, topic))
		_, err = f.Topic(ctx, topic)
		require.True(f, driver.IsMissing(err))
		_, err = f.Stream(ctx, "missing")
		require.True(f, driver.IsMissing(err))
	})
}

// A healthy server defers a metadata write that arrives while it commits another, even a login.
func TestConcurrentTopicChangesTakeEffectOnce(t *testing.T) {
	each(t, func(f fixture) {
		const clients, changes = 3, 20
		var drivers [clients]*Driver
		for i := range drivers {
			var err error
			drivers[i], err = start(f.T, config(f.server), optionsFor(f.server))
			require.NoError(f, err)
		}
		var all errgroup.Group
		for _, d := range drivers {
			all.Go(func() (err error) {
				for i := 0; i < changes && err == nil; i++ {
					err = errors.Join(d.AddPartitions(f.Context(), topic, 1), d.UpdateTopic(f.Context(), topic, driver.KeepAll))
				}
				return err
			})
		}
		require.NoError(f, all.Wait())
		details, err := f.Topic(f.Context(), topic)
		require.NoError(f, err)
		require.Len(f, details.Partitions, 2+clients*changes)
	})
}

func TestDeferredTopicChangesAreRepeatedOn09(t *testing.T) {
	f, server := fake(t, iggytest.V09)
	ctx, lastConnection := t.Context(), f.LastConnection()
	for _, code := range []uint32{wiretest.UpdateTopic, wiretest.CreatePartitions, wiretest.DeleteTopic, wiretest.CreateTopic} {
		deferred := server.Inject(standintest.Fault{Code: code, Kind: standintest.Refuse, Status: 57, Times: 3})
		defer func() { require.Equal(t, 3, deferred.Hits()) }()
	}
	require.NoError(t, f.UpdateTopic(ctx, topic, driver.KeepAll))
	require.NoError(t, f.AddPartitions(ctx, topic, 1))
	require.NoError(t, f.DeleteTopic(ctx, topic))
	require.NoError(t, f.CreateTopic(ctx, topic, driver.TopicSettings{Partitions: 1, Retention: driver.KeepAll}))
	require.Equal(t, lastConnection, f.LastConnection(), "only the same session may repeat a request")
}

func TestRefusedRepetitionProvesNothingOn09(t *testing.T) {
	f, server := fake(t, iggytest.V09)
	for _, status := range []uint32{40, 41, 58} {
		f.retry(func() error { return f.UpdateTopic(t.Context(), topic, driver.KeepAll) })
		server.Inject(standintest.Fault{Code: wiretest.UpdateTopic, Kind: standintest.RefuseAfter, Status: 57})
		refusal := server.Inject(standintest.Fault{Code: wiretest.UpdateTopic, Kind: standintest.Refuse, Status: status, Times: -1})
		require.NotNil(t, driver.AsUnanswered(f.UpdateTopic(t.Context(), topic, driver.KeepAll)), status)
		require.Equal(t, 1, refusal.Hits())
		refusal.Release()
	}
}

// The server defers a metadata write while it commits another, such as a login.
func TestDeferredBarrierConfirmsTheLeaderOn09(t *testing.T) {
	f, server := fake(t, iggytest.V09)
	confirmAfterDeferral := func(result ierror.Code) error {
		server.Inject(standintest.Fault{Code: wiretest.DeleteToken, Kind: standintest.Refuse, Status: uint32(ierror.TransientNotCommittedCode)})
		server.Inject(standintest.Fault{Code: wiretest.DeleteToken, Kind: standintest.Refuse, Status: uint32(result)})
		_, err := f.confirmLeader(t.Context())
		return err
	}
	require.NoError(t, confirmAfterDeferral(ierror.ResourceNotFoundCode))
	require.ErrorIs(t, confirmAfterDeferral(ierror.TransientNotAcceptedCode), backend.ErrUnavailable, "a node that no longer leads confirms nothing")
}

func TestDurability(t *testing.T) {
	each(t, func(f fixture) {
		named := func(d driver.Durability) driver.Topic {
			return driver.Topic{Stream: topic.Stream, Name: fmt.Sprint("d", d)}
		}
		survivors := map[driver.Durability]uint64{driver.DurabilityBuffered: 0, driver.DurabilityWritten: 1, driver.DurabilitySynced: 1}
		for d := range survivors {
			require.NoError(f, f.CreateTopic(f.Context(), named(d), driver.TopicSettings{Partitions: 1, Retention: driver.KeepAll, Durability: d}))
			_, err := f.Send(f.Context(), named(d), 0, messages("a"))
			require.NoError(f, err)
		}
		f.restart()
		for d, want := range survivors {
			details, err := f.Topic(f.Context(), named(d))
			require.NoError(f, err)
			if f.dialect == codec.V010 && d == driver.DurabilityWritten { // nothing less survives a kill there
				d = driver.DurabilitySynced
			}
			require.Equal(f, d, details.Durability)
			require.Equal(f, want, details.MessagesCount, "durability %d", d)
		}
	})
}

// Release 0.3.0 gave topics these options on server 0.10, and so does any release on 0.9.0.
func TestWrittenTopicIsNotSafeOn010(t *testing.T) {
	f, _ := fake(t, iggytest.V010)
	old := driver.Topic{Stream: topic.Stream, Name: "old"}
	require.NoError(t, f.change(t.Context(), pool.NameCreateTopic, codec.CreateTopic(old.Stream, old.Name, 1, codec.Options(nil).Uint32(codec.OptionSaveAfter, 1)), 1))
	details, err := f.Topic(t.Context(), old)
	require.NoError(t, err)
	require.Equal(t, driver.DurabilityBuffered, details.Durability)
}

func TestUnknownOptionsNeverWeakenDurability(t *testing.T) {
	_, err := createOptions(driver.TopicSettings{Durability: driver.DurabilitySynced}, []string{codec.OptionSaveAfter}, false)
	require.ErrorIs(t, err, ierror.ErrFeatureUnavailable)
	_, err = createOptions(driver.TopicSettings{Durability: driver.DurabilityWritten}, []string{codec.OptionSaveAfter, codec.OptionFsync}, true)
	require.ErrorIs(t, err, ierror.ErrFeatureUnavailable)
	options, err := createOptions(driver.TopicSettings{Durability: driver.DurabilityWritten}, []string{codec.OptionDurability}, false)
	require.NoError(t, err)
	require.Contains(t, string(options), codec.Persisted)
}

func TestManyPartitions(t *testing.T) {
	f, server := fake(t, iggytest.V09)
	wide, settings := driver.Topic{Stream: topic.Stream, Name: "wide"}, driver.TopicSettings{Partitions: 2500, Retention: driver.KeepAll}

	server.Inject(standintest.Fault{Code: wiretest.CreatePartitions, Kind: standintest.Refuse, Status: 41})
	require.Equal(t, ierror.UnauthorizedCode, driver.Code(f.CreateTopic(t.Context(), wide, settings)))
	_, err := f.Topic(t.Context(), wide)
	require.True(t, driver.IsMissing(err), "an incomplete topic is deleted")

	server.Inject(standintest.Fault{Code: wiretest.CreatePartitions, Kind: standintest.CutAfter})
	require.NoError(t, f.CreateTopic(t.Context(), wide, settings))
	details, err := f.Topic(t.Context(), wide)
	require.NoError(t, err)
	require.Len(t, details.Partitions, 2500, "a lost request that was executed is not repeated")
}

func TestOnlyAClusterDefersTheSegmentOfSmallSends(t *testing.T) {
	cluster, _ := fakeCluster010(t)
	single, err := start(t, config(iggytest.StandIn(t, iggytest.At(iggytest.V010))), speaks010)
	require.NoError(t, err)
	savesEachSend := func(d *Driver, small bool) bool {
		options, err := d.optionsOf(t.Context(), topic, driver.TopicSettings{Durability: driver.DurabilityWritten, SmallSends: small})
		require.NoError(t, err)
		require.Contains(t, string(options), codec.Persisted)
		return strings.Contains(string(options), codec.OptionSaveAfter)
	}
	require.False(t, savesEachSend(cluster.Driver, true))
	require.True(t, savesEachSend(cluster.Driver, false))
	require.True(t, savesEachSend(single, true))
}
