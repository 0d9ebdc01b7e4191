package failedjobs

import (
	"encoding/json"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/protocol"
)

// Tag is a tagged field whose value is a T in JSON. Kafka and other clients ignore it.
type Tag[T any] uint32

// The tagged fields. A topic with a Query or a Change has an empty list of partitions, so a server that does not know
// the field changes nothing. Its response then lacks the Report or the Step.
const (
	// QueryTag belongs to a topic of a DescribeShareGroupOffsets request, and ReportTag to that of the response.
	QueryTag  Tag[Query]  = 20001
	ReportTag Tag[Report] = 20001
	// ChangeTag belongs to a topic of an AlterShareGroupOffsets request, and StepTag to that of the response.
	ChangeTag Tag[Change] = 20001
	StepTag   Tag[Step]   = 20001
	// DetailsTag belongs to a group of a DescribeShareGroupOffsets request. A server that knows it repeats it in the response.
	DetailsTag Tag[Details] = 20001
	// CountsTag belongs to a partition of a DescribeShareGroupOffsets response.
	CountsTag Tag[Counts] = 20001
	// WindowTag belongs to a partition of a DescribeShareGroupOffsets response, or of an AlterShareGroupOffsets request.
	// Its value says which records beyond the start offset are finished, and how often the others have been delivered.
	WindowTag Tag[[]byte] = 20002
)

// Details selects the tagged fields that each partition of a response gets.
type Details struct {
	Counts  bool `json:"counts,omitzero"`
	Windows bool `json:"windows,omitzero"`
}

// Set adds the field.
func (t Tag[T]) Set(tags *kmsg.Tags, value T) {
	encoded, _ := json.Marshal(value) // only a time after the year 9999 could fail
	tags.Set(uint32(t), encoded)
}

// In returns the field's value, or nil if it is absent.
func (t Tag[T]) In(tags *kmsg.Tags) (*T, error) {
	encoded, found := protocol.TaggedField(tags, uint32(t))
	if !found {
		return nil, nil
	}
	if len(encoded) > maxTagBytes {
		return nil, fmt.Errorf("the tagged field %d has more than %d bytes", t, maxTagBytes)
	}
	value := new(T)
	if err := json.Unmarshal(encoded, value); err != nil {
		return nil, fmt.Errorf("the tagged field %d is malformed: %w", t, err)
	}
	return value, nil
}

// maxTagBytes bounds the memory of a decoded field. A page of jobs with the longest topic names takes about 750 KB.
const maxTagBytes = 1 << 20
