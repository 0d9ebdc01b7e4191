// Package fetchtest reads the batches of a Fetch response as Java, librdkafka and kafka-python do.
//
// franz-go moves its position to the end of each batch, and drops the records of later batches that
// lie before it. The other clients deliver those records. So a test that decodes a whole response
// with franz-go can miss a record that nobody wrote.
package fetchtest

import (
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/record"
)

// Records returns every record at or above the fetch offset, outside control batches. That includes
// the records of aborted transactions. The batches must be whole.
func Records(batches []byte, fetchOffset int64) ([]*kgo.Record, error) {
	var records []*kgo.Record
	for len(batches) > 0 {
		batch, rest, err := record.Parse(batches)
		if err != nil {
			return nil, err
		}
		alone := &kmsg.FetchResponseTopicPartition{RecordBatches: batch.Bytes}
		fetched, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: fetchOffset}, alone, kgo.DefaultDecompressor(), nil)
		if fetched.Err != nil {
			return nil, fetched.Err
		}
		records = append(records, fetched.Records...)
		batches = rest
	}
	return records, nil
}
