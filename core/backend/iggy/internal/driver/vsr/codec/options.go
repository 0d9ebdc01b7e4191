package codec

import (
	"strings"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
)

// Since server 0.9, the settings of a topic or a stream are "options": pairs of a key and a typed value. This file
// encodes them for requests, and decodes those that the gateway needs from responses.

// Keys of topic options.
const (
	OptionExpiry      = "message_expiry"
	OptionMaxSize     = "max_topic_size"
	OptionSegmentSize = "segment_size"
	// OptionSaveAfter is the number of messages that the server may hold only in memory
	// before it writes them.
	OptionSaveAfter = "messages_required_to_save"
	// OptionFsync exists only in prereleases of server 0.9.0.
	OptionFsync = "enforce_fsync"
	// OptionDurability replaces OptionFsync in the release.
	OptionDurability = "durability"
	// OptionOffsetDurability is OptionDurability for consumer offsets.
	OptionOffsetDurability = "consumer_offset_durability"
	// OptionReplicas is the number of nodes that store each partition, since server 0.10.
	OptionReplicas = "replication_factor"
)

// Keys of stream options, since server 0.10.
const (
	optionKey       = "encryption_key"
	optionKeySource = "encryption_key_source"
)

// Persisted is the value of OptionDurability that waits for the disk.
const Persisted = "persisted"

// Kinds of keys and values in options and user headers.
const (
	kindRaw    = 1
	kindString = 2
	kindBool   = 3
	kindUint32 = 11
	kindUint64 = 12
)

// Options is an encoded list of options. It has the format of user headers.
type Options []byte

func (o Options) with(key string, kind uint8, value []byte) Options {
	w := append(writer(o).u8(kindString).u32(uint32(len(key))), key...)
	return Options(append(w.u8(kind).u32(uint32(len(value))), value...))
}

// Uint32 appends an option.
func (o Options) Uint32(key string, v uint32) Options {
	return o.with(key, kindUint32, le.AppendUint32(nil, v))
}

// Uint64 appends an option.
func (o Options) Uint64(key string, v uint64) Options {
	return o.with(key, kindUint64, le.AppendUint64(nil, v))
}

// Text appends an option.
func (o Options) Text(key, v string) Options { return o.with(key, kindString, []byte(v)) }

// True appends a boolean option that is set.
func (o Options) True(key string) Options { return o.with(key, kindBool, []byte{1}) }

// entry reads an option or a user header.
func (r *reader) entry() (key []byte, kind uint8, value []byte) {
	r.u8()
	return r.bytes32(), r.u8(), r.bytes32()
}

// Storage holds the options that are fixed when a topic is created. A field is zero if
// the server did not report it.
type Storage struct {
	SegmentSize uint64
	SaveAfter   uint32
	Replicas    uint32
	// Fsync means that the server syncs each write to a segment (prerelease).
	Fsync bool
	// Persisted means that the server syncs each send before it responds (release).
	Persisted bool
	// UnsyncedOffsets means that the topic has OptionOffsetDurability, and not as Persisted.
	UnsyncedOffsets bool
	// Release means that the topic has OptionDurability, which prereleases lack.
	Release bool
}

// topicOptions decodes a block of options into t. It needs to accept only one value type for each numeric option,
// because the server converts whatever type the topic's creator has sent.
func (r *reader) topicOptions(t *Topic, options []byte, d Dialect) {
	s, block := &t.Storage, reader{rest: options}
	for block.more() {
		switch key, kind, value := block.entry(); {
		case string(key) == OptionSegmentSize && kind == kindUint64 && len(value) == 8:
			s.SegmentSize = le.Uint64(value)
		case string(key) == OptionSaveAfter && kind == kindUint32 && len(value) == 4:
			s.SaveAfter = le.Uint32(value)
		case string(key) == OptionReplicas && kind == kindUint32 && len(value) == 4:
			s.Replicas = le.Uint32(value)
		case string(key) == OptionExpiry && kind == kindUint64 && len(value) == 8 && d == V010:
			t.MessageExpiry = iggcon.Duration(le.Uint64(value))
		case string(key) == OptionMaxSize && kind == kindUint64 && len(value) == 8 && d == V010:
			t.MaxTopicSize = le.Uint64(value)
		case string(key) == OptionFsync:
			s.Fsync = string(value) == "\x01"
		case string(key) == OptionOffsetDurability:
			s.UnsyncedOffsets = !strings.EqualFold(string(value), Persisted)
		case string(key) == OptionDurability:
			s.Persisted, s.Release = strings.EqualFold(string(value), Persisted), true
		}
	}
	if block.err != nil {
		r.fail("topic options are cut off")
	}
}

// topicScope selects topics in the requests about the options of any resource.
const topicScope = 1

// DescribeTopicOptions lists the options that the server accepts for topics.
func DescribeTopicOptions() Request {
	return read(codeDescribeOptions, newWriter().u8(topicScope))
}

// DecodeOptionKeys returns their keys.
func (d Dialect) DecodeOptionKeys(body []byte) ([]string, error) {
	const minEntry = 1 + 1 + 4 + 4
	r := reader{rest: body}
	keys := make([]string, r.count(r.u32(), minEntry))
	for i := range keys {
		keys[i] = r.name()
		r.u8() // kind
		if d == V010 {
			r.u8() // flags
		}
		r.bytes32() // default
		r.bytes32() // description
	}
	return keys, r.err
}
