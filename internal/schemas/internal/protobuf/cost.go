package protobuf

import (
	"slices"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/iggykafka/gateway/internal/schemas/internal/codec"
)

const (
	// bytesPerCharge is the memory of a dynamic message for each byte that the scanner charges.
	bytesPerCharge = 6
	// chargePerByte is assumed for data that is not scanned. A value has at least two bytes.
	chargePerByte = valueCost / 2
	// maxUnscanned is the size up to which a payload's cost is low, whatever it has.
	maxUnscanned = 4 << 10
	// elementBytes is the memory of a descriptor, such as a field's, without its names.
	elementBytes = 700
)

// Size implements codec.Codec.
func (s Codec) Size() int { return s.size }

// Cost implements codec.Codec.
func (s Codec) Cost(payload []byte) (cost int) {
	if len(payload) <= maxUnscanned {
		return len(payload) * chargePerByte * bytesPerCharge
	}
	indexes, payload, _ := codec.Wire.DecodeIndex(payload, codec.MaxDepth) // invalid ones select nothing
	for _, m := range slices.Compact([]protoreflect.MessageDescriptor{s.at(indexes, true), s.at(indexes, false)}) {
		if m == nil {
			continue
		}
		scanner := newScanner(s.types, validationLimit)
		scanner.estimating = true
		_ = scanner.message(m, payload, 0) // Validate reports it
		cost += min(max(scanner.total, len(payload)), validationLimit.bytes) * bytesPerCharge
	}
	return cost
}
