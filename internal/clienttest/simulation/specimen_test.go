//go:build synctests

package simulation

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/test/fetchtest"
	"github.com/iggykafka/gateway/internal/test/sim"
)

const (
	specimenPrefix = "specimen-"
	maxRecordSize  = 8 << 20
)

// specimen is a topic with one partition that a storage fault uses up, and its only producer. The
// workload's topics cannot serve, because their checks allow no loss. Its requests are raw, so that it
// can repeat a batch, and read around one. Only the test's goroutine uses it, between other faults.
type specimen struct {
	*run
	name string
	// timeout is how long a request may keep failing.
	timeout time.Duration
	// fetchVersion decides whether the reader passes a gap by a marker, or by a placeholder.
	fetchVersion int16
	// sent has the records of all Produce requests, acknowledged or not.
	sent map[content]bool

	transactionalID *string
	producer        int64
	epoch           int16
	sequence        int32
	// expiring says that retention can move the log start offset past a reader.
	expiring bool
}

// content identifies a record by the checksums of its key and value.
type content struct{ key, value uint32 }

func contentOf(r *kgo.Record) content {
	return content{crc32.ChecksumIEEE(r.Key), crc32.ChecksumIEEE(r.Value)}
}

// written is an acknowledged batch.
type written struct {
	offset int64
	values []string
	bytes  []byte
}

func (w written) end() int64 { return w.offset + int64(len(w.values)) }

// newSpecimen takes topic configs as pairs of a name and a value.
func (r *run) newSpecimen(configs ...string) *specimen {
	r.specimens++
	s := &specimen{
		run: r, name: fmt.Sprint(specimenPrefix, r.specimens), timeout: 30*time.Second + r.plan.Lease,
		fetchVersion: 12, sent: map[content]bool{},
	}
	create := kmsg.CreateTopicsRequestTopic{Topic: s.name, NumPartitions: 1, ReplicationFactor: -1}
	for pair := range slices.Chunk(append(configs, "max.message.bytes", fmt.Sprint(maxRecordSize)), 2) {
		create.Configs = append(create.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: pair[0], Value: &pair[1]})
	}
	request := &kmsg.CreateTopicsRequest{Version: 5, TimeoutMillis: 10_000, Topics: []kmsg.CreateTopicsRequestTopic{create}}
	_, err := insist(s, request, func(r *kmsg.CreateTopicsResponse) int16 { return r.Topics[0].ErrorCode })
	require.True(r.t, err == nil || errors.Is(err, kerr.TopicAlreadyExists), "create %s: %v", s.name, err)
	return s
}

func (s *specimen) delete() {
	request := &kmsg.DeleteTopicsRequest{Version: 5, TimeoutMillis: 10_000, TopicNames: []string{s.name}}
	_, err := insist(s, request, func(r *kmsg.DeleteTopicsResponse) int16 { return r.Topics[0].ErrorCode })
	require.NoError(s.t, err, "delete %s", s.name)
}

// insist offers a request to each gateway in turn, until one gives a final response or the time is up.
// final lists the retriable errors that count as such a response.
func insist[Response kmsg.Response](s *specimen, request kmsg.Request, code func(Response) int16, final ...error) (response Response, err error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), s.timeout)
	defer cancel()
	var last error // that says more than where to ask
	for ; ctx.Err() == nil; time.Sleep(clientPause / 2) {
		for _, g := range s.Running() {
			untyped, err := g.Call(ctx, request)
			if err != nil {
				continue
			}
			response = untyped.(Response)
			switch err = kerr.ErrorForCode(code(response)); {
			case err == nil, slices.Contains(final, err), !kerr.IsRetriable(err) && !errors.Is(err, kerr.ConcurrentTransactions):
				return response, err
			case last == nil || !errors.Is(err, kerr.NotLeaderForPartition):
				last = err
			}
		}
	}
	return response, errors.Join(ctx.Err(), last)
}

// leader returns the gateway that serves the partition.
func (s *specimen) leader() *sim.Gateway {
	request := &kmsg.MetadataRequest{Version: 9, Topics: []kmsg.MetadataRequestTopic{{Topic: &s.name}}}
	response, err := insist(s, request, func(r *kmsg.MetadataResponse) int16 {
		if topic := r.Topics[0]; topic.ErrorCode != 0 {
			return topic.ErrorCode
		}
		return r.Topics[0].Partitions[0].ErrorCode
	})
	require.NoError(s.t, err, "the leader of %s", s.name)
	return s.Gateways[response.Topics[0].Partitions[0].Leader-1]
}

// initialize gets a producer ID, or a new epoch of the transactional ID.
func (s *specimen) initialize() {
	request := &kmsg.InitProducerIDRequest{Version: 1, TransactionalID: s.transactionalID, TransactionTimeoutMillis: 900_000}
	response, err := insist(s, request, func(r *kmsg.InitProducerIDResponse) int16 { return r.ErrorCode })
	require.NoError(s.t, err, "InitProducerId")
	s.producer, s.epoch, s.sequence = response.ProducerID, response.ProducerEpoch, 0
}

// tryWrite appends the producer's next batch.
func (s *specimen) tryWrite(values ...string) (w written, err error) {
	batch := recordtest.Values(values...).At(time.Now().UnixMilli()).From(s.producer, s.epoch, s.sequence)
	if s.transactionalID != nil {
		batch = batch.Transactional()
	}
	w = written{values: values, bytes: batch.Bytes()}
	if w.offset, err = s.produce(w.bytes); err == nil {
		s.sequence += int32(len(values))
	}
	return w, err
}

func (s *specimen) write(values ...string) written {
	w, err := s.tryWrite(values...)
	require.NoError(s.t, err, "unwritable: %s", s.name)
	return w
}

func (s *specimen) produce(batch []byte, final ...error) (offset int64, _ error) {
	records, err := fetchtest.Records(batch, 0)
	require.NoError(s.t, err)
	for _, r := range records {
		s.sent[contentOf(r)] = true
	}
	request := &kmsg.ProduceRequest{Version: 9, TransactionID: s.transactionalID, Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: s.name, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}},
	}}
	response, err := insist(s, request, func(r *kmsg.ProduceResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode }, final...)
	if err != nil {
		return -1, err
	}
	return response.Topics[0].Partitions[0].BaseOffset, nil
}

// fetch reads committed records with one successful request, and returns the reader's next position.
func (s *specimen) fetch(offset int64, maxBytes int32) (fetched kgo.FetchPartition, next int64, _ error) {
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.FetchOffset, partition.PartitionMaxBytes = offset, maxBytes
	request := kmsg.NewPtrFetchRequest()
	request.Version, request.IsolationLevel, request.MinBytes, request.MaxWaitMillis = s.fetchVersion, 1, 1, 200
	request.Topics = []kmsg.FetchRequestTopic{{Topic: s.name, Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
	response, err := insist(s, request, func(r *kmsg.FetchResponse) int16 {
		if r.ErrorCode != 0 {
			return r.ErrorCode
		}
		return r.Topics[0].Partitions[0].ErrorCode
	})
	if err != nil {
		return fetched, offset, err
	}
	s.requireSent(response.Topics[0].Partitions[0].RecordBatches, offset)
	options := kgo.ProcessFetchPartitionOpts{Topic: s.name, Offset: offset, IsolationLevel: kgo.ReadCommitted()}
	fetched, next = kgo.ProcessFetchPartition(options, &response.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
	return fetched, next, fetched.Err
}

// requireSent requires that the producer has sent every record that a Java consumer finds in a response.
func (s *specimen) requireSent(batches []byte, fetchOffset int64) {
	records, err := fetchtest.Records(batches, fetchOffset)
	require.NoError(s.t, err, "unreadable: offset %d of %s", fetchOffset, s.name)
	for _, r := range records {
		require.True(s.t, s.sent[contentOf(r)], "phantom: nobody wrote the record %.30q at offset %d of %s", r.Value, r.Offset, s.name)
	}
}

// read returns the committed records between two offsets. It takes up to maxBytes at a time.
func (s *specimen) read(from, to int64, maxBytes int32) (values []string, offsets []int64) {
	for deadline := time.Now().Add(s.timeout); from < to; {
		fetched, next, err := s.fetch(from, maxBytes)
		if s.expiring && errors.Is(err, kerr.OffsetOutOfRange) {
			start := s.start()
			require.Greater(s.t, start, from, "unreadable: offset %d of %s has not expired", from, s.name)
			from = start
			continue
		}
		require.NoError(s.t, err, "unreadable: offset %d of %s", from, s.name)
		require.True(s.t, time.Now().Before(deadline), "unreadable: a reader of %s stays at offset %d", s.name, from)
		for _, r := range fetched.Records {
			if r.Offset < to {
				values, offsets = append(values, string(r.Value)), append(offsets, r.Offset)
			}
		}
		if next == from {
			time.Sleep(clientPause / 2)
		}
		from = next
	}
	return values, offsets
}

// expect requires a batch to be where it was acknowledged.
func (s *specimen) expect(w written, maxBytes int32) {
	values, offsets := s.read(w.offset, w.end(), maxBytes)
	require.True(s.t, slices.Equal(w.values, values), "lost: %s has %.30q at %v, instead of %.30q from offset %d on", s.name, values, offsets, w.values, w.offset)
}

// drawSize returns from 10 bytes to a maximum, as often in each order of magnitude.
func drawSize(random *rand.Rand, most int) int {
	return int(10 * math.Pow(float64(most)/10, random.Float64()))
}

// padded returns a value of at least a size that begins with a text.
func padded(text string, size int) string { return text + strings.Repeat(".", max(0, size-len(text))) }
