package embedded

import (
	"encoding/binary"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/producerstate"
)

// producers is a partition's idempotent producer state. It also tracks what has changed since the
// last checkpoint, which saves that state in the metadata store: dirty holds the IDs of the
// producers to write again. The partition's write lock, p.w, guards it.
type producers struct {
	producerstate.Table
	forgotten []int64 // IDs whose keys the next checkpoint deletes
	dirty     map[int64]struct{}
}

func newProducers() *producers {
	ps := &producers{dirty: map[int64]struct{}{}}
	// The table calls these when a producer's state changes, and when it expires or is evicted.
	ps.Changed = func(id int64) { ps.dirty[id] = struct{}{} }
	ps.Forgot = func(id int64) { ps.forgotten = append(ps.forgotten, id) }
	return ps
}

// saveProducers adds the producer state that has changed to a batch of metadata writes. The caller
// holds p.w.
func (p *partition) saveProducers(b *batch) {
	ps := p.producers
	if ps == nil {
		return
	}
	for _, id := range ps.forgotten {
		b.delete(numberKey(keyProducer, p.topic.id, p.index, id))
	}
	for id := range ps.dirty {
		if producer := ps.Get(id); producer != nil {
			b.set(numberKey(keyProducer, p.topic.id, p.index, id), encodeProducer(producer))
		}
	}
	ps.forgotten = nil
	clear(ps.dirty)
}

// encodeProducer encodes a producer's state: a version byte, the epoch and the time of its last
// write, and then the first sequence number, last sequence number and offset of each recent batch.
func encodeProducer(p *producerstate.Producer) []byte {
	b := binary.BigEndian.AppendUint16([]byte{valueVersion}, uint16(p.Epoch))
	b = binary.BigEndian.AppendUint64(b, uint64(p.Seen))
	for _, s := range p.Sent() {
		b = binary.BigEndian.AppendUint32(b, uint32(s.First))
		b = binary.BigEndian.AppendUint32(b, uint32(s.Last))
		b = binary.BigEndian.AppendUint64(b, uint64(s.Offset))
	}
	return b
}

func decodeProducer(id int64, b []byte) (*producerstate.Producer, error) {
	const headerSize, sentSize = 11, 16 // bytes before the recent batches, and for each of them
	if len(b) < headerSize+sentSize || (len(b)-headerSize)%sentSize != 0 || len(b) > headerSize+producerstate.Window*sentSize || b[0] != valueVersion {
		return nil, errBadValue
	}
	var sent []producerstate.Sent
	for v := b[headerSize:]; len(v) > 0; v = v[sentSize:] {
		sent = append(sent, producerstate.Sent{
			First: int32(binary.BigEndian.Uint32(v)), Last: int32(binary.BigEndian.Uint32(v[4:])),
			Offset: int64(binary.BigEndian.Uint64(v[8:])),
		})
	}
	epoch, seen := int16(binary.BigEndian.Uint16(b[1:])), int64(binary.BigEndian.Uint64(b[3:]))
	return producerstate.NewProducer(id, epoch, seen, sent...), nil
}

// loadProducers loads the producer state from the metadata on first use. The caller holds p.w.
func (p *partition) loadProducers() (err error) {
	if p.producers == nil {
		p.producers, err = p.storedProducers()
	}
	return err
}

// storedProducers reads the producer state from the metadata.
func (p *partition) storedProducers() (*producers, error) {
	ps := newProducers()
	// A producer with an open transaction must not expire.
	ps.Pinned = p.inTransaction
	prefix := partitionKey(keyProducer, p.topic.id, p.index)
	err := p.meta.scan(prefix, func(key, value []byte) error {
		producer, err := decodeProducer(lastNumber(key), value)
		if err == nil {
			ps.Put(producer)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return ps, nil
}

// describeProducers returns the partition's active producers. It does not cache the state that it
// loads, because an admin tool that asks for all partitions would fill memory with it.
func (p *partition) describeProducers() (_ []backend.ProducerState, err error) {
	p.w.Lock()
	defer p.w.Unlock()
	if err := p.checkUsable(); err != nil {
		return nil, err
	}
	ps := p.producers
	if ps == nil {
		if ps, err = p.storedProducers(); err != nil {
			return nil, err
		}
	}
	return ps.Describe(p.clock.ms(), p.producerExpiration), nil
}

// lastBatches returns the base offset of the last batch of each producer that has not expired, by
// producer ID. now and expiration are in milliseconds.
func (ps *producers) lastBatches(now, expiration int64) map[int64]int64 {
	last := make(map[int64]int64, ps.Len())
	for _, state := range ps.Describe(now, expiration) {
		sent := ps.Get(state.ID).Sent()
		last[state.ID] = sent[len(sent)-1].Offset
	}
	return last
}
