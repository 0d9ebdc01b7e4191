package vsr

import (
	"fmt"
	"strings"
	"testing"
	"time"

	ierror "github.com/apache/iggy/foreign/go/errors"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
	"github.com/iggykafka/gateway/internal/test/standintest"
	"github.com/iggykafka/gateway/internal/test/wiretest"
)

const storeOffset = 121 // the code of the request

var smallSegments = driver.TopicSettings{Partitions: 1, Retention: driver.KeepAll, Durability: driver.DurabilityWritten, SegmentSize: minSegmentSize}

func (f fixture) create() {
	f.retry(func() error { return f.CreateTopic(f.Context(), topic, smallSegments) })
}

// leaveFiles deletes the topic, and kills the server before it has removed the topic's three segments.
func (f fixture) leaveFiles() {
	require.NoError(f, f.DeleteTopic(f.Context(), topic))
	f.create()
	for range 2 {
		f.send("old", strings.Repeat("x", minSegmentSize))
	}
	f.send("secret")
	f.startAfter(func() {
		iggytest.InterruptDeletion(f.server, func() { require.NoError(f, f.DeleteTopic(f.Context(), topic)) })
	})
}

func (f fixture) topicNames() (names []string) {
	topics, err := f.Topics(f.Context(), topic.Stream)
	require.NoError(f, err)
	for _, t := range topics {
		names = append(names, t.Name)
	}
	return names
}

func eachOn09(t *testing.T, test func(f fixture)) {
	iggytest.EachOf(t, []iggytest.Version{iggytest.V09}, func(t *testing.T, start iggytest.Start) { test(newFixture(t, start(t))) })
}

// This is the fault of the server. The fake has it in another form, but one that needs the same remedy.
func TestPlainCreationInheritsLeftoverFiles(t *testing.T) {
	eachOn09(t, func(f fixture) {
		f.leaveFiles()
		create := codec.CreateTopic(topic.Stream, topic.Name, 1, codec.Options(nil).Uint32(codec.OptionSaveAfter, 1))
		f.retry(func() error { return f.change(f.Context(), pool.NameCreateTopic, create, 1) })
		f.send("new")
		if _, real := f.server.(*iggytest.Process); real {
			require.Equal(f, "secret", f.read(4)[4], "the new topic has the deleted one's messages")
			return
		}
		require.Equal(f, map[uint64]string{0: "new"}, f.read(0))
		f.restart()
		require.Empty(f, f.read(0))
	})
}

func TestNewTopicHasNoFilesOfADeletedOne(t *testing.T) {
	eachOn09(t, func(f fixture) {
		f.leaveFiles()
		f.create()
		f.send("new")
		f.restart()
		require.Equal(f, map[uint64]string{0: "new"}, f.read(0))
	})
}

func TestCrashAtEveryRequestOfACreation(t *testing.T) {
	for _, at := range []standintest.Fault{
		{Code: wiretest.CreateTopic}, {Code: storeOffset}, {Code: wiretest.DeletePartitions}, {Code: wiretest.CreatePartitions},
		{Code: storeOffset, Nth: 2}, {Code: wiretest.UpdateTopic},
	} {
		for _, at.Kind = range []standintest.Kind{standintest.SilentBefore, standintest.SilentAfter} {
			t.Run(fmt.Sprint(at.Code, at.Nth, at.Kind), func(t *testing.T) {
				f, server := fake(t, iggytest.V09)
				f.leaveFiles()
				server.StallRemovals()
				injected, created := server.Inject(at), make(chan error)
				go func() { created <- f.CreateTopic(t.Context(), topic, smallSegments) }()
				<-injected.Struck()
				f.restart()
				<-created
				f.retry(func() error {
					_, err := f.Topic(t.Context(), topic)
					if driver.IsMissing(err) {
						err = f.CreateTopic(t.Context(), topic, smallSegments)
					}
					return err
				})
				f.send("new")
				f.restart()
				require.Equal(t, map[uint64]string{0: "new"}, f.read(0))
				require.Equal(t, []string{topic.Name}, f.topicNames())
			})
		}
	}
}

// Gateways share the stream of a topic's bases, and create the first generation of the journal at the same time.
func TestCreationSurvivesBeingTakenForALeftover(t *testing.T) {
	for _, code := range []uint32{storeOffset, wiretest.DeletePartitions, wiretest.CreatePartitions, wiretest.UpdateTopic} {
		t.Run(fmt.Sprint(code), func(t *testing.T) {
			f, server := fake(t, iggytest.V09)
			f.restart()
			other, err := start(t, config(server), optionsFor(server))
			require.NoError(t, err)
			held, created := server.Inject(standintest.Fault{Code: code, Kind: standintest.SilentBefore}), make(chan error)
			go func() {
				created <- f.CreateTopic(t.Context(), driver.Topic{Stream: topic.Stream, Name: "first"}, smallSegments)
			}()
			<-held.Struck()
			require.NoError(t, other.CreateTopic(t.Context(), driver.Topic{Stream: topic.Stream, Name: "second"}, smallSegments))

			// The first gateway must not delete leftovers again, or the two would take turns.
			busy := driver.StagedPrefix + "of the other"
			require.NoError(t, other.change(t.Context(), pool.NameCreateTopic, codec.CreateTopic(topic.Stream, busy, 1, nil), 1))
			held.Release()
			require.NoError(t, <-created)
			require.ElementsMatch(t, []string{topic.Name, "first", "second", busy}, f.topicNames())
		})
	}
}

func TestErasedTopicIsEmpty(t *testing.T) {
	eachOn09(t, func(f fixture) {
		require.NoError(f, f.DeleteTopic(f.Context(), topic))
		f.create()
		f.send("a", "b")
		require.NoError(f, f.Capabilities().Eraser.Erase(f.Context(), topic))
		require.Empty(f, f.read(0))
		require.True(f, driver.IsMissing(f.Capabilities().Eraser.Erase(f.Context(), driver.Topic{Stream: topic.Stream, Name: "missing"})))
	})
}

func TestRefusedCreationLeavesNothing(t *testing.T) {
	eachOn09(t, func(f fixture) {
		require.Error(f, f.CreateTopic(f.Context(), topic, smallSegments))
		require.Equal(f, []string{topic.Name}, f.topicNames())
		require.True(f, driver.IsMissing(f.CreateTopic(f.Context(), driver.Topic{Stream: "missing", Name: "t"}, smallSegments)))
	})
}

var another = driver.Topic{Stream: topic.Stream, Name: "another"}

func TestOnlyTheFirstClientOfANewServerKnowsThatNothingIsLeft(t *testing.T) {
	f, server := fake(t, iggytest.V09)
	require.Eventually(t, f.nodes.Nodes()[0].KnowsAllDeletions, patience, tick)
	renewal := server.Inject(standintest.Fault{Code: wiretest.DeletePartitions, Kind: standintest.Refuse, Status: 3})
	require.NoError(t, f.CreateTopic(t.Context(), another, smallSegments))
	select {
	case <-renewal.Struck():
		t.Fatal("the partitions were replaced")
	default:
	}
	f.restart()
	later, err := start(t, config(server), optionsFor(server))
	require.NoError(t, err)
	for _, d := range []*Driver{f.Driver, later} {
		f.retry(func() error { _, err := d.Topic(t.Context(), another); return err })
		require.False(t, d.nodes.Nodes()[0].KnowsAllDeletions())
	}
}

func TestUnexpectedResponseLeadsToAPlainCreation(t *testing.T) {
	for _, fault := range []standintest.Fault{
		{Code: wiretest.CreateTopic, Status: 2014}, {Code: storeOffset, Status: 3, Times: -1}, {Code: storeOffset, Status: 3007, Times: -1},
		{Code: storeOffset, Times: -1}, {Code: wiretest.DeletePartitions, Status: 5}, {Code: wiretest.CreatePartitions, Status: 3}, {Code: wiretest.UpdateTopic, Status: 4},
	} {
		t.Run(fmt.Sprint(fault.Code, fault.Status), func(t *testing.T) {
			f, server := fake(t, iggytest.V09)
			core, logs := observer.New(zap.WarnLevel)
			d, err := start(t, config(server), driver.Options{Log: zap.New(core)})
			require.NoError(t, err)
			fault.Kind = standintest.Refuse
			server.Inject(fault)
			require.NoError(t, d.CreateTopic(t.Context(), another, smallSegments))
			require.ElementsMatch(t, []string{topic.Name, another.Name}, f.topicNames())
			require.Equal(t, 1, logs.FilterMessageSnippet("in the plain way").Len())
		})
	}
}

func TestCreationWaitsForABusyServer(t *testing.T) {
	for _, fault := range []standintest.Fault{{Kind: standintest.Refuse, Status: uint32(ierror.TransientNotAcceptedCode)}, {Kind: standintest.CutBefore}} {
		t.Run(fmt.Sprint(fault.Kind), func(t *testing.T) {
			f, server := fake(t, iggytest.V09)
			if fault.Kind == standintest.Refuse {
				f.cfg.RequestTimeout = time.Nanosecond // only for retries, because the connections have a copy
			}
			fault.Code, fault.Times = storeOffset, 5
			server.Inject(fault)
			require.NoError(t, f.CreateTopic(t.Context(), another, smallSegments))
		})
	}
}
