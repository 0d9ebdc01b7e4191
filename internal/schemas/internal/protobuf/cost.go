package protobuf

import (
	"slices"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/iggykafka/gateway/internal/schemas/internal/codec"
)

// Validation unmarshals a payload into a dynamic message, and must reserve that memory first. The payload's length says
// little about it: a long string takes about its own size, but a value of two bytes can take hundreds. Reserving the
// worst case would let only one large record be validated at a time. So Cost lets the scanner count the values of a
// large payload, without building them. The scanner "charges" valueCost for each, plus its name and content, and the
// cost is a multiple of that charge.
//
// For example, with fields whose names have one letter:
//
//	Payload                                  Charge                         Cost
//	100 KB, one string                       about 100 KB                   0.6 MB
//	100 KB, 50,000 empty messages            50,000 × (64 + 1) = 3.25 MB    19.5 MB
//	1 KB of anything, which is not scanned   500 × 64 = 32 KB               0.2 MB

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
	// Serializers number a schema's messages in two ways, with and without map entries, and read may try both.
	candidates := []protoreflect.MessageDescriptor{s.at(indexes, true), s.at(indexes, false)}
	for _, m := range slices.Compact(candidates) {
		if m != nil {
			cost += s.chargeAs(m, payload) * bytesPerCharge
		}
	}
	return cost
}

// chargeAs returns the charge for a payload that is read as the message m.
func (s Codec) chargeAs(m protoreflect.MessageDescriptor, payload []byte) int {
	scanner := newScanner(s.types, validationLimit)
	scanner.estimating = true
	_ = scanner.message(m, payload, 0) // Validate reports it
	charge := max(scanner.total, len(payload))
	return min(charge, validationLimit.bytes) // Validate refuses more, before it unmarshals anything
}
