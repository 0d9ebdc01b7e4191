package faults

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/test/rawclient"
)

func TestMain(m *testing.M) { iggytest.Main(m) }

// timeout only ends tests that would otherwise hang.
const timeout = time.Minute

type fault = gatewaytest.Fault

// gateway is a running gateway with fault injection.
type gateway struct {
	*gatewaytest.Gateway
	gatewaytest.Faults
	admin *kadm.Client
}

func start(t *testing.T, opts ...gatewaytest.Option) *gateway {
	g := new(gateway)
	g.Gateway = gatewaytest.Run(t, append(opts, gatewaytest.InjectFaults(&g.Faults))...)
	g.admin = kadm.NewClient(newClient(t, g.Addr()))
	return g
}

// topic is a topic with one partition.
type topic struct {
	name string
	id   [16]byte
}

func (g *gateway) create(t *testing.T, name string) topic {
	created, err := g.admin.CreateTopic(t.Context(), 1, 1, nil, name)
	require.NoError(t, errors.Join(err, created.Err))
	return topic{name, created.ID}
}

// sentAs returns the topic as a request has it: with only its ID from a version on, and otherwise only its name.
func (p topic) sentAs(version, firstWithID int16) topic {
	if version >= firstWithID {
		return topic{id: p.id}
	}
	return topic{name: p.name}
}

func (g *gateway) dial(t *testing.T, clientID string) *rawclient.Conn {
	conn, err := rawclient.Dial(g.Addr(), clientID)
	require.NoError(t, err)
	require.NoError(t, conn.SetDeadline(time.Now().Add(timeout)))
	t.Cleanup(func() { conn.Close() })
	return conn
}

func call[R kmsg.Response](t *testing.T, conn *rawclient.Conn, req kmsg.Request) R {
	t.Helper()
	resp, err := conn.Call(req)
	require.NoError(t, err)
	return resp.(R)
}

// stored returns the values in a topic.
func (g *gateway) stored(t *testing.T, p topic) (values []string) {
	fetched := call[*kmsg.FetchResponse](t, g.dial(t, "reader"), fetchRequest(12, p)).Topics[0].Partitions[0]
	require.Zero(t, fetched.ErrorCode)
	read, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{}, &fetched, kgo.DefaultDecompressor(), nil)
	for _, r := range read.Records {
		values = append(values, string(r.Value))
	}
	require.EqualValues(t, len(values), fetched.HighWatermark)
	require.EqualValues(t, len(values), record.Count(fetched.RecordBatches))
	return values
}

func produceRequest(version int16, batch recordtest.Batch, topics ...topic) *kmsg.ProduceRequest {
	req := &kmsg.ProduceRequest{Version: version, Acks: -1, TimeoutMillis: 30_000}
	for _, p := range topics {
		p = p.sentAs(version, 13)
		req.Topics = append(req.Topics, kmsg.ProduceRequestTopic{
			Topic: p.name, TopicID: p.id, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch.Bytes()}},
		})
	}
	return req
}

// fetchRequest reads from offset 0, without a session and without waiting.
func fetchRequest(version int16, topics ...topic) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.ReplicaID = version, -1
	for _, p := range topics {
		p = p.sentAs(version, 13)
		partition := kmsg.NewFetchRequestTopicPartition()
		partition.PartitionMaxBytes = 1 << 20
		req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: p.name, TopicID: p.id, Partitions: []kmsg.FetchRequestTopicPartition{partition}})
	}
	return req
}

// codesOf returns the error code of each topic in a response, by the name or ID that the response has.
func codesOf(resp kmsg.Response) map[topic]int16 {
	codes := map[topic]int16{}
	switch resp := resp.(type) {
	case *kmsg.ProduceResponse:
		for _, t := range resp.Topics {
			codes[topic{t.Topic, t.TopicID}] = t.Partitions[0].ErrorCode
		}
	case *kmsg.FetchResponse:
		for _, t := range resp.Topics {
			codes[topic{t.Topic, t.TopicID}] = t.Partitions[0].ErrorCode
		}
	case *kmsg.ListOffsetsResponse:
		for _, t := range resp.Topics {
			codes[topic{name: t.Topic}] = t.Partitions[0].ErrorCode
		}
	case *kmsg.OffsetCommitResponse:
		for _, t := range resp.Topics {
			codes[topic{t.Topic, t.TopicID}] = t.Partitions[0].ErrorCode
		}
	}
	return codes
}

func awaitFired(t *testing.T, rule *gatewaytest.FaultRule) {
	t.Helper()
	require.Eventually(t, func() bool { return rule.Fired() > 0 }, timeout, time.Millisecond)
}
