package journal

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"math"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/internal/storage/format"
)

// A record is the payload of one message. doc.go has the layout.

const (
	magic         = "KGJ" // no other message in these topics begins with it
	recordVersion = 1
	// extendedVersion is for records whose lease has a duration. A gateway must respect that, and the writer fences.
	extendedVersion = 2
	// peerVersion is for records whose lease also has a peer address. A gateway must wait for the leases
	// of the other active gateways.
	peerVersion = 3
	// BatchVersion is for the records that set KeyBatchTopics.
	BatchVersion = 4
	// RewriteVersion is for the records that set KeyRewrittenTopics.
	RewriteVersion = 5
	// headerSize: magic 3, version 1, CRC 4, kind 1, owner 16, seq 8, acked 8.
	headerSize = 41
	crcAt      = 4
	crcEnd     = 8
)

// KeyBatchTopics is set before the first topic in the batch format is created, and is never
// deleted. Every generation therefore has a record of BatchVersion from then on.
const KeyBatchTopics = "t/batch topics: upgrade the gateway"

// KeyRewrittenTopics is the same for the first topic with iggy.rewrite, and RewriteVersion.
const KeyRewrittenTopics = "t/rewritten topics: upgrade the gateway"

// MaxCommit limits the encoded changes of one Commit, in bytes. They form one
// message, and Iggy's limit is 64,000,000 bytes.
const MaxCommit = 32 << 20

// Limits on a lease's description of its owner.
const (
	maxHost      = 255
	maxAddresses = 64
)

type kind uint8

const (
	// kindBegin is the first record of a generation.
	kindBegin kind = iota + 1
	// kindClaim makes its writer the owner, if nothing valid was written after the
	// last record that it saw.
	kindClaim
	// kindRenew renews the lease.
	kindRenew
	// kindRelease releases the lease.
	kindRelease
	// kindChanges is a commit, or a chunk of a generation's initial content.
	kindChanges
	// kindComplete ends the initial content.
	kindComplete
	// kindSeal ends a generation and names the next.
	kindSeal
	// kindMark confirms that the previous generation's seal names this one.
	kindMark
)

// none means no offset.
const none = math.MaxUint64

var (
	errForeign = errors.New("not a journal record")
	errDamaged = errors.New("damaged record")
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// record is a decoded record. Only the fields of its kind are set.
type record struct {
	kind  kind
	owner uuid.UUID
	// seq counts the records of one owner in one generation, from 1.
	seq uint64
	// acked is the seq up to which all records are known to be stored.
	acked uint64

	lease    Lease  // begin, claim, renew
	after    uint64 // claim: the offset of the last valid record, or none
	number   uint64 // begin: of this generation; seal: of the next
	previous uint64 // begin: the previous generation, 0 for none
	pairs    uint64 // complete: the number of pairs
	sum      uint32 // complete: their checksum
	changes  []byte // changes: the encoded list, validated
}

// appendBody appends what follows the header.
func (r *record) appendBody(b []byte) []byte {
	switch r.kind {
	case kindBegin:
		b = binary.AppendUvarint(b, r.number)
		b = binary.AppendUvarint(b, r.previous)
		return r.lease.append(b)
	case kindClaim:
		b = binary.LittleEndian.AppendUint64(b, r.after)
		return r.lease.append(b)
	case kindRenew:
		return r.lease.append(b)
	case kindSeal:
		return binary.AppendUvarint(b, r.number)
	case kindComplete:
		b = binary.AppendUvarint(b, r.pairs)
		return binary.LittleEndian.AppendUint32(b, r.sum)
	case kindChanges:
		return append(b, r.changes...)
	}
	return b
}

// version returns the lowest version that can hold the record.
func (r *record) version() byte {
	version := max(recordVersion, min(r.lease.version, peerVersion))
	d := decoder{left: r.changes}
	for range d.count(minChangeSize) {
		switch key, _ := d.change(); string(key) {
		case KeyRewrittenTopics:
			return RewriteVersion
		case KeyBatchTopics:
			version = BatchVersion
		}
	}
	return version
}

// encode returns the payload.
func (r *record) encode() []byte {
	b := make([]byte, 0, headerSize+len(r.changes)+64)
	b = append(b, magic...)
	b = append(b, r.version(), 0, 0, 0, 0, byte(r.kind))
	b = append(b, r.owner[:]...)
	b = binary.LittleEndian.AppendUint64(b, r.seq)
	b = binary.LittleEndian.AppendUint64(b, r.acked)
	b = r.appendBody(b)
	binary.LittleEndian.PutUint32(b[crcAt:], checksum(b))
	return b
}

// checksum covers the whole payload except the checksum field.
func checksum(payload []byte) uint32 {
	return crc32.Update(crc32.Checksum(payload[:crcAt], castagnoli), castagnoli, payload[crcEnd:])
}

// decode parses a payload, or returns errForeign, format.ErrNewer or errDamaged. Its
// allocations are bounded by the payload's length.
func decode(payload []byte) (record, error) {
	if len(payload) < len(magic)+1 || string(payload[:len(magic)]) != magic {
		return record{}, errForeign
	}
	version := payload[len(magic)]
	if err := format.JournalRecord.CheckVersion(int(version)); err != nil {
		return record{}, err
	}
	if version < recordVersion || len(payload) < headerSize || binary.LittleEndian.Uint32(payload[crcAt:]) != checksum(payload) {
		return record{}, errDamaged
	}
	r := record{
		kind:  kind(payload[crcEnd]),
		owner: uuid.UUID(payload[9:25]),
		seq:   binary.LittleEndian.Uint64(payload[25:]),
		acked: binary.LittleEndian.Uint64(payload[33:]),
	}
	d := decoder{left: payload[headerSize:], version: version}
	r.body(&d)
	if d.failed || len(d.left) > 0 || version != r.version() {
		return record{}, errDamaged
	}
	return r, nil
}

// body decodes what follows the header. It reverses appendBody.
func (r *record) body(d *decoder) {
	switch r.kind {
	case kindBegin:
		r.number, r.previous = d.uvarint(), d.uvarint()
		r.lease = d.lease()
	case kindClaim:
		r.after = d.uint64()
		r.lease = d.lease()
	case kindRenew:
		r.lease = d.lease()
	case kindSeal:
		r.number = d.uvarint()
	case kindComplete:
		r.pairs = d.uvarint()
		r.sum = d.uint32()
	case kindChanges:
		r.changes = d.changes()
	case kindRelease, kindMark:
	default:
		d.failed = true
	}
}

// appendChanges appends a count and, for each change, the key's length, the key,
// the value's length + 1 (0 for a deletion) and the value.
func appendChanges(b []byte, changes []Change) []byte {
	b = binary.AppendUvarint(b, uint64(len(changes)))
	for _, c := range changes {
		b = appendString(b, c.Key)
		if c.Value == nil {
			b = append(b, 0)
			continue
		}
		b = binary.AppendUvarint(b, uint64(len(c.Value))+1)
		b = append(b, c.Value...)
	}
	return b
}

func appendString(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

// changeSize is an upper bound on a change's encoded size.
func changeSize(c Change) int { return len(c.Key) + len(c.Value) + 2*binary.MaxVarintLen32 }
