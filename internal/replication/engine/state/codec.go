package state

import (
	"encoding/binary"
	"errors"
	"math"
	"strings"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/storage/format"
)

// A record of the state topic has the key recordKey. Its value is the format's version (one byte),
// the generation of the run that wrote it, and entries: each a kind (one byte) and its fields.
// Integers and lengths are zigzag varints. A record has the lowest version that has all its entries.
const recordKey = "kafka-gateway migrate"

var errMalformed = errors.New("malformed entry")

// encode returns the value of one record. It takes entries until the value has at least limit bytes, and returns the
// entries that are left.
func encode(generation int64, entries []Entry, limit int) (value []byte, rest []Entry) {
	c := codec{data: []byte{1}}
	c.int(&generation)
	for len(entries) > 0 && len(c.data) < limit {
		c.data[0] = max(c.data[0], versionOf(entries[0]))
		c.data = append(c.data, entries[0].kind())
		entries[0].fields(&c)
		entries = entries[1:]
	}
	return c.data, entries
}

func decode(value []byte) (generation int64, entries []Entry, err error) {
	if err := format.MigrationState.Check(value); err != nil {
		return 0, nil, err
	}
	if len(value) == 0 || value[0] == 0 {
		return 0, nil, errMalformed
	}
	c := codec{data: value[1:], decoding: true}
	c.int(&generation)
	for len(c.data) > 0 && !c.malformed {
		e := newEntry(c.take(1)[0])
		if e == nil {
			return 0, nil, errMalformed
		}
		e.fields(&c)
		if p, ok := e.(*Problem); ok {
			e = carriedBy(p)
		}
		entries = append(entries, e)
	}
	if c.malformed {
		return 0, nil, errMalformed
	}
	return generation, entries, nil
}

// generationOf returns the generation of a record's value, or 0.
func generationOf(value []byte) int64 {
	generation, _ := binary.Varint(value[min(1, len(value)):])
	return generation
}

// codec encodes or decodes the fields of entries. Each method takes a pointer to a field. It appends the field to data
// or, if decoding is set, fills the field from data. So an entry lists its fields only once for both directions.
// Invalid data sets malformed, which the caller checks at the end.
type codec struct {
	data      []byte
	decoding  bool
	malformed bool
}

// require marks the data as malformed unless ok is true.
func (c *codec) require(ok bool) { c.malformed = c.malformed || !ok }

// take removes the first n bytes from data, and returns them.
func (c *codec) take(n int64) (taken []byte) {
	if n < 0 || n > int64(len(c.data)) {
		c.malformed = true
		return nil
	}
	taken, c.data = c.data[:n], c.data[n:]
	return taken
}

// int handles an integer that is not negative.
func (c *codec) int(v *int64) {
	if !c.decoding {
		c.data = binary.AppendVarint(c.data, *v)
		return
	}
	var n int
	*v, n = binary.Varint(c.data)
	c.require(n > 0 && *v >= 0)
	c.take(int64(n))
}

// bytes handles a field whose length is fixed, and so is not stored.
func (c *codec) bytes(v []byte) {
	if c.decoding {
		copy(v, c.take(int64(len(v))))
	} else {
		c.data = append(c.data, v...)
	}
}

// fixed handles an integer that always takes eight bytes.
func (c *codec) fixed(v *uint64) {
	b := binary.BigEndian.AppendUint64(nil, *v)
	c.bytes(b)
	if c.decoding {
		*v = binary.BigEndian.Uint64(b)
	}
}

func (c *codec) bool(v *bool) {
	var n int64
	if *v {
		n = 1
	}
	c.int(&n)
	if c.decoding {
		*v = n != 0
	}
}

func (c *codec) string(v *string) {
	n := int64(len(*v))
	c.int(&n)
	if c.decoding {
		*v = string(c.take(n))
	} else {
		c.data = append(c.data, *v...)
	}
}

func (c *codec) partition(p *cluster.Partition) {
	c.string(&p.Topic)
	index := int64(p.Index)
	c.int(&index)
	c.require(index <= math.MaxInt32)
	if c.decoding {
		p.Index = int32(index & math.MaxInt32)
	}
}

// list handles a slice: its length, and then each element through item.
func list[T any](c *codec, items *[]T, item func(*T)) {
	n := int64(len(*items))
	c.int(&n)
	for i := int64(0); i < n && !(c.decoding && c.malformed); i++ {
		if c.decoding {
			*items = append(*items, *new(T))
		}
		item(&(*items)[i])
	}
}

// Notes and ownerships have no kind of entry of their own. Both are stored as a Problem without a message.
//
// The subject begins with a byte with which no real subject begins:
//
//	ownership   0x00 key                         Retrying is true if the key is owned
//	Note        0x01 topic 0x00 value 0x00 key   only the key can contain 0x00
const (
	ownershipPrefix = "\x00"
	notePrefix      = "\x01"
	noteSeparator   = "\x00"
)

func (*ownership) kind() byte { return new(Problem).kind() }
func (*Note) kind() byte      { return new(Problem).kind() }

// fields only encodes. An ownership is decoded as a Problem, which carriedBy converts.
func (e *ownership) fields(c *codec) {
	stored := Problem{Subject: ownershipPrefix + e.key, Retrying: e.owned}
	stored.fields(c)
}

// fields only encodes. A Note is decoded as a Problem, which carriedBy converts.
func (e *Note) fields(c *codec) {
	value := strings.ReplaceAll(e.value, noteSeparator, " ")
	stored := Problem{Subject: notePrefix + e.topic + noteSeparator + value + noteSeparator + e.key}
	stored.fields(c)
}

// carriedBy returns the ownership or the Note that a decoded Problem stands for, or else the Problem itself.
func carriedBy(p *Problem) Entry {
	if key, ok := strings.CutPrefix(p.Subject, ownershipPrefix); ok {
		return &ownership{key: key, owned: p.Retrying}
	}
	if rest, ok := strings.CutPrefix(p.Subject, notePrefix); ok {
		topic, rest, _ := strings.Cut(rest, noteSeparator)
		value, key, _ := strings.Cut(rest, noteSeparator)
		return &Note{topic: topic, key: key, value: value}
	}
	return p
}
