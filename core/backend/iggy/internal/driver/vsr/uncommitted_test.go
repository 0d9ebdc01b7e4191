package vsr

import (
	"testing"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/frame"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/node"
)

func TestUncommittedFirstMessageIsNotRead(t *testing.T) {
	t.Parallel()
	iggytest.EachCluster(t, func(t *testing.T, c iggytest.Cluster) {
		timeout := 10 * time.Second
		_, fake := c.(*iggytest.FakeNodes)
		if fake {
			timeout = 2 * time.Second
		}
		f := join(t, c.Address(), timeout).withTopic()
		p, leader := partition{topic, 0}, c.Leader()
		former := f.nodes.Nodes()[leader]
		require.Eventually(t, func() bool { return hasTopicEverywhere(f) }, patience, tick)
		readAtFormer := func() (payloads []string) {
			f.retry(func() error {
				f.nodes.Prefer(&f.logs.get(p).route, former)
				polled, err := f.Poll(t.Context(), topic, 0, iggcon.FirstPollingStrategy(), 10)
				for _, m := range polled.Messages {
					payloads = append(payloads, string(m.Payload))
				}
				return err
			})
			return payloads
		}

		c.Nodes()[leader].CutOff()
		send, err := codec.Send(nil, topic.Stream, topic.Name, 0, messages("uncommitted"))
		require.NoError(t, err)
		_, err = f.attempt(t.Context(), former, p, node.Request{Request: send, Lane: pool.Send, Name: pool.NameSend})
		require.Error(t, err)
		if fake { // a real server may be newer than the prerelease
			end, err := f.polledEnd(t.Context(), former, p, frame.Context{}, 0)
			require.NoError(t, err)
			require.EqualValues(t, 1, end, "the node serves its uncommitted message")
		}
		require.Empty(t, readAtFormer())

		f.retry(func() error {
			_, err := f.Send(t.Context(), topic, 0, messages("committed"))
			return err
		})
		read := readAtFormer()
		require.NotEmpty(t, read)
		require.Equal(t, "committed", read[0], "the former primary has another message at that offset")
	})
}

func hasTopicEverywhere(f fixture) bool {
	for _, n := range f.nodes.Nodes() {
		described, err := f.describeAt(f.Context(), n, topic, 0)
		if err != nil || len(described.Partitions) == 0 || !n.Up() {
			return false
		}
	}
	return true
}
