package history

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/test/fetchtest"
)

// topic has both of the identifiers that requests use.
type topic struct {
	name string
	id   [16]byte
}

func (w *Workload) createTopic(t testing.TB, name string, partitions int32, configs map[string]*string) topic {
	t.Helper()
	client := w.newClient()
	defer client.Close()
	admin, created := kadm.NewClient(client), topic{name: name}
	retry(t, func(ctx context.Context) error {
		if _, err := admin.CreateTopic(ctx, partitions, -1, configs, name); err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
			return err
		}
		listed, err := admin.ListTopics(ctx, name)
		created.id = listed[name].ID
		return errors.Join(err, listed.Error())
	})
	return created
}

// leaders returns the node ID of each partition's leader, or -1 if it has none.
func (tp topic) leaders(ctx context.Context, client *kgo.Client) (map[int32]int32, error) {
	response, err := client.RequestCachedMetadata(ctx, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &tp.name}}}, longPause)
	if err != nil {
		return nil, err
	}
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) == 0 {
		return nil, errors.New("the metadata lacks the topic")
	}
	leaders := map[int32]int32{}
	for _, p := range response.Topics[0].Partitions {
		leaders[p.Partition] = p.Leader
	}
	return leaders, nil
}

// fetch reads committed records with one request. It also returns the offset at which a consumer would continue,
// which franz-go's consumer does not reveal. That offset moves past markers and gaps too, even if no record is returned.
func (tp topic) fetch(ctx context.Context, client *kgo.Client, from Position) (fetched kgo.FetchPartition, next int64, err error) {
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.Partition, partition.FetchOffset, partition.PartitionMaxBytes = from.Partition, from.Offset, 1<<20
	request := kmsg.NewPtrFetchRequest()
	request.IsolationLevel, request.MinBytes, request.MaxWaitMillis = 1, 1, int32(longPause.Milliseconds())
	request.Topics = []kmsg.FetchRequestTopic{{Topic: tp.name, TopicID: tp.id, Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
	leaders, err := tp.leaders(ctx, client)
	if err != nil {
		return fetched, from.Offset, err
	}
	response, err := request.RequestWith(ctx, client.Broker(int(leaders[from.Partition])))
	if err != nil {
		return fetched, from.Offset, err
	}
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return fetched, from.Offset, errors.Join(errors.New("the response lacks the partition"), kerr.ErrorForCode(response.ErrorCode))
	}
	if err := tp.checkBatches(response.Topics[0].Partitions[0].RecordBatches, from); err != nil {
		return fetched, from.Offset, err
	}
	options := kgo.ProcessFetchPartitionOpts{Topic: tp.name, Partition: from.Partition, Offset: from.Offset, IsolationLevel: kgo.ReadCommitted()}
	fetched, next = kgo.ProcessFetchPartition(options, &response.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
	return fetched, next, fetched.Err
}

// checkBatches looks for batches whose offsets overlap. franz-go skips a record at an offset that an earlier batch of
// the response has covered, so the other checks never see it, but a Java consumer would deliver it. fetchtest.Records
// decodes each batch alone, and so skips none. Any record that it finds beyond franz-go's is such a record.
func (tp topic) checkBatches(batches []byte, from Position) error {
	delivered, err := fetchtest.Records(batches, from.Offset)
	if err != nil {
		return err
	}
	response := &kmsg.FetchResponseTopicPartition{RecordBatches: batches}
	checked, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: from.Offset}, response, kgo.DefaultDecompressor(), nil)
	if extra := len(delivered) - len(checked.Records); extra > 0 {
		return anomalyf(Phantom, "a fetch of %s at %v has %d records within the offsets of earlier batches", tp.name, from, extra)
	}
	return nil
}

// StartReader starts a consumer that reads a partition from its start, until it has a record that
// is newer than this call. Use it for a fault that hits old records, or a read that no cache serves.
// The next wait for progress includes the reader.
func (w *Workload) StartReader(partition int32) {
	stored := w.recorder.acknowledged(partition)
	name, start := fmt.Sprint("reader of partition ", partition), stored[len(stored)-1].Offset
	w.recorder.expect(name)
	w.clients.Go(func() {
		client := w.newClient(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{w.input.name: {partition: kgo.NewOffset().At(0)}}))
		defer client.Close()
		c := consumer{recorder: w.recorder}
		var run []Record
		for w.ctx.Err() == nil && (len(run) == 0 || run[len(run)-1].Offset <= start) {
			fetches := client.PollFetches(w.ctx)
			fetches.EachError(c.checkError)
			fetches.EachRecord(func(r *kgo.Record) { run = append(run, w.recorder.addRead(r)) })
		}
		w.recorder.addRun(run)
		w.recorder.addProgress(name, forever)
	})
}

// EarlyKey returns the key of a stored record near the start of a partition. Its batch is not compressed.
func (w *Workload) EarlyKey(partition int32) string {
	stored := slices.DeleteFunc(w.recorder.acknowledged(partition), func(r Record) bool { return r.Producer != w.uncompressed })
	return string(key(partition, stored[min(len(stored)/2, 100)].Value))
}

// readLog appends a last record to each partition, and reads up to it. End offsets would
// not do, because a log can end with offsets that no consumer receives.
func (w *Workload) readLog(t testing.TB, tp topic) []Record {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), recoveryTimeout)
	defer cancel()
	client := w.newClient(kgo.ConsumeTopics(tp.name), kgo.DefaultProduceTopic(tp.name))
	defer client.Close()
	for partition := range int32(partitions) {
		require.NoError(t, client.ProduceSync(ctx, &kgo.Record{Partition: partition}).FirstErr())
	}
	var log []Record
	for unfinished := partitions; unfinished > 0; {
		fetches := client.PollFetches(ctx)
		require.NoError(t, fetches.Err(), "final read of %s", tp.name)
		for _, r := range fetches.Records() {
			switch {
			case r.Value == nil:
				unfinished--
			case tp == w.input:
				log = append(log, w.recorder.addRead(r))
			default:
				log = append(log, decode(r))
			}
		}
	}
	return log
}
