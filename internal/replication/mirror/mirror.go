package mirror

import (
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// SourceConfig is the topic config that makes a new topic a mirror.
const SourceConfig = topicconfig.MirrorSource

// Software is the client software name (KIP-511) to which the import API is advertised.
const Software = "kafka-gateway-migrate"

// Served reports whether the gateway has the import API and a backend with mirrors.
type Served bool

// AppendBatch appends a copy of a source's batch to dst, without its producer, transaction and
// leader epoch. The records are not decoded. It returns dst unchanged for a batch with a wrong
// CRC, which the new CRC would hide, and for a control batch, whose offset belongs in a gap.
func AppendBatch(dst []byte, b record.Batch) ([]byte, error) {
	switch {
	case !b.ValidCRC():
		return dst, fmt.Errorf("%w: wrong CRC at offset %d", record.ErrCorrupt, b.BaseOffset)
	case b.Control():
		return dst, fmt.Errorf("%w: control batch at offset %d", record.ErrInvalid, b.BaseOffset)
	}
	at := len(dst)
	dst = append(dst, b.Bytes...)
	b.Bytes = dst[at:]
	b.ClearProducer()
	b.SetLeaderEpoch(0)
	return dst, nil
}

// AppendGap appends batches without records that cover the offsets in [from, to). Each covers up
// to 2^31 offsets.
func AppendGap(dst []byte, from, to int64) []byte {
	for from < to {
		delta := min(to-from-1, math.MaxInt32)
		dst = record.AppendEmpty(dst, record.Batch{
			BaseOffset: from, LastOffsetDelta: int32(delta), // #nosec G115 -- at most math.MaxInt32
			MaxTimestamp: -1, ProducerID: -1, ProducerEpoch: -1, BaseSequence: -1,
		})
		from += delta + 1
	}
	return dst
}

// SourceTag is the tagged field of a request's topic that holds the source. Kafka numbers its own
// from 0.
const SourceTag = 20000

// Mark makes the change of a topic conditional on the topic being a mirror of source. The tags are
// those of the topic in OffsetCommit, CreatePartitions, AlterShareGroupOffsets or
// DeleteShareGroupOffsets. An empty source sets no condition.
func Mark(tags *kmsg.Tags, source string) {
	if source != "" {
		tags.Set(SourceTag, []byte(source))
	}
}

// KeepSource returns the change that makes a topic's other changes conditional on the topic being
// a mirror of source.
func KeepSource(source string) kmsg.IncrementalAlterConfigsRequestResourceConfig {
	return kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: SourceConfig, Op: kmsg.IncrementalAlterConfigOpSet, Value: &source}
}

// Promote returns the change that promotes a mirror.
func Promote() kmsg.IncrementalAlterConfigsRequestResourceConfig {
	return kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: SourceConfig, Op: kmsg.IncrementalAlterConfigOpDelete}
}
