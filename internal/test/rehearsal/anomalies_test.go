//go:build synctests

package rehearsal

import (
	"encoding/binary"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/health/rehearsal"
	"github.com/iggykafka/gateway/internal/health/rehearsal/anomaly"
)

// The gateway is correct, so these tests cause each anomaly as another client, or in the network.
func TestEachAnomalyFails(t *testing.T) {
	loseFirstRecords := func(s *scene, topic string) {
		client := s.Client()
		defer client.Close()
		var offsets kadm.Offsets
		offsets.AddOffset(topic, 0, 20, -1)
		deleted, err := kadm.NewClient(client).DeleteRecords(s.t.Context(), offsets)
		require.NoError(s.t, err)
		require.NoError(s.t, deleted.Error())
	}
	repeatFirstRecord := func(s *scene, topic string) { s.produce(s.read(topic, kgo.ReadCommitted())[0]) }
	for kind, cause := range map[anomaly.Kind]func(s *scene, topic string){
		anomaly.Lost:               loseFirstRecords,
		anomaly.PartialTransaction: loseFirstRecords,
		anomaly.Duplicated:         repeatFirstRecord,
		anomaly.Reordered:          repeatFirstRecord,
		anomaly.Phantom:            func(s *scene, topic string) { s.produce(&kgo.Record{Topic: topic, Value: []byte("foreign")}) },
		anomaly.AbortedRead:        func(s *scene, topic string) { s.produce(s.abortedRecord(topic)) },
		anomaly.Skipped:            func(s *scene, _ string) { s.fetchFurtherOn() },
		anomaly.Conflict: func(s *scene, _ string) {
			restore := s.gateway.Backup()
			time.Sleep(time.Second)
			restore()
			s.gateway.Start()
		},
		anomaly.ClientFailed: func(s *scene, id string) {
			client := s.Client(kgo.TransactionalID(id))
			defer client.Close()
			_, _, err := client.ProducerID(s.t.Context())
			require.NoError(s.t, err)
		},
	} {
		t.Run(string(kind), func(t *testing.T) {
			play(t, embedded(true), func(s *scene) {
				p := s.rehearse("--json --wait 30s")
				cause(s, p.topic())
				time.Sleep(time.Second)
				p.ctrlC()
				require.Positive(s.t, count(p.report(rehearsal.Failed), kind), p.out.String())
			})
		})
	}
}

// A commit that is in flight during the loss must not hide it.
func TestLostCommitsFail(t *testing.T) {
	for name, tc := range map[string]struct {
		during     kmsg.Key
		disconnect bool
	}{
		"between two commits":             {during: kmsg.OffsetFetch},
		"while the broker holds a commit": {during: kmsg.OffsetCommit},
		"while a commit fails":            {during: kmsg.OffsetCommit, disconnect: true},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, embedded(true), func(s *scene) {
				p := s.rehearse("--json")
				var old [][]byte
				for range 4 { // enough for every partition
					s.atNext(kmsg.OffsetCommit, func(request []byte) []byte {
						old = append(old, request)
						return request
					})
				}
				time.Sleep(time.Second)
				s.atNext(tc.during, func(request []byte) []byte {
					s.replay(old)
					if tc.disconnect {
						return nil
					}
					return request
				})
				time.Sleep(time.Second)
				p.ctrlC()
				r := p.report(rehearsal.Failed)
				require.Len(s.t, r.Anomalies, 1)
				require.Positive(s.t, count(r, anomaly.CommitWentBack))
			})
		})
	}
}

// atNext tampers with the command's next request of an API, and returns when it has.
func (s *scene) atNext(key kmsg.Key, change func(request []byte) []byte) {
	var once sync.Once
	done := make(chan struct{})
	s.dns.tamper.Store(new(func(request []byte) []byte {
		if binary.BigEndian.Uint16(request[4:]) == uint16(key) { // #nosec G115 -- API keys are positive
			once.Do(func() {
				defer close(done)
				s.dns.tamper.Store(nil)
				request = change(request)
			})
		}
		return request
	}))
	<-done
}

// replay sends requests again, and gives the gateway the time to handle them.
func (s *scene) replay(requests [][]byte) {
	conn, err := s.Clients.Dial(s.t.Context(), s.gateway.Address())
	if !assert.NoError(s.t, err) {
		return
	}
	defer conn.Close()
	for _, request := range requests {
		_, err := conn.Write(request)
		assert.NoError(s.t, err)
	}
	time.Sleep(time.Second)
}

// fetchFurtherOn makes one response to the consumer begin too late.
func (s *scene) fetchFurtherOn() {
	s.atNext(kmsg.Fetch, func(frame []byte) []byte {
		time.Sleep(time.Second) // until the later offsets exist
		const clientID = 12     // after the size, the API, its version and the correlation ID
		body := clientID + 2 + int(binary.BigEndian.Uint16(frame[clientID:])) + 1
		request := kmsg.FetchRequest{Version: int16(frame[7])}
		assert.NoError(s.t, request.ReadFrom(frame[body:]))
		request.Topics[0].Partitions[0].FetchOffset += 20
		return request.AppendTo(frame[:body:body])
	})
}

// read returns the first records of partition 0, among which are several transactions.
func (s *scene) read(topic string, isolation kgo.IsolationLevel) (records []*kgo.Record) {
	client := s.Client(kgo.FetchIsolationLevel(isolation), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().AtStart()}}))
	defer client.Close()
	for len(records) < 100 {
		fetches := client.PollFetches(s.t.Context())
		require.NoError(s.t, fetches.Err())
		records = append(records, fetches.Records()...)
	}
	return records
}

func (s *scene) abortedRecord(topic string) *kgo.Record {
	committed := map[int64]bool{}
	for _, r := range s.read(topic, kgo.ReadCommitted()) {
		committed[r.Offset] = true
	}
	for _, r := range s.read(topic, kgo.ReadUncommitted())[:100] {
		if !committed[r.Offset] {
			return r
		}
	}
	require.FailNow(s.t, "the topic has no aborted record")
	return nil
}

// produce appends a copy of a record to its partition.
func (s *scene) produce(r *kgo.Record) {
	client := s.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer client.Close()
	again := &kgo.Record{Topic: r.Topic, Partition: r.Partition, Key: r.Key, Value: r.Value}
	require.NoError(s.t, client.ProduceSync(s.t.Context(), again).FirstErr())
}
