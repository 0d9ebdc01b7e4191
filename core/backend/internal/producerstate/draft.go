package producerstate

import "github.com/iggykafka/gateway/core/record"

// Draft lets a backend check several batches before any of them is stored. Each batch may continue or repeat an earlier
// one of the same write, so it must be checked against the table as it will be by then. The draft holds those changes,
// and the table gets them only with Commit, once the write has succeeded.
//
// The table must not change between the creation of a draft and its Commit. So of several drafts, only one can be
// committed.
type Draft struct {
	table   *Table
	from    int64 // base offset that the first of the batches is expected to get
	changed map[int64]*Producer
}

// Draft begins a draft. from is the offset that its first batch is expected to get.
func (t *Table) Draft(from int64) *Draft { return &Draft{table: t, from: from} }

// Check is like Table.Check, as if the draft's batches had been stored. drafted reports that the draft has batches of
// this producer, so the result holds only if those are stored. A returned offset at or above from is then only the
// expected one.
func (d *Draft) Check(b *record.Batch, now, expiration int64) (offset int64, duplicate, drafted bool, err error) {
	return d.CheckSkipping(b, 0, now, expiration)
}

// CheckSkipping is Check for a batch that may skip some sequences; see backend.Guard.Skipped.
func (d *Draft) CheckSkipping(b *record.Batch, skipped int32, now, expiration int64) (offset int64, duplicate, drafted bool, err error) {
	p, drafted := d.changed[b.ProducerID]
	if !drafted {
		p = d.table.byID[b.ProducerID]
	}
	offset, duplicate, err = p.check(b, skipped, now, d.table.expiration(b.ProducerID, expiration))
	return offset, duplicate, drafted, err
}

// Add records a batch that is about to be stored. Its base offset must be the expected one. Markers are ignored.
func (d *Draft) Add(b *record.Batch, now, expiration int64) {
	if b.Control() {
		return
	}
	p := d.changed[b.ProducerID]
	if p == nil {
		p = &Producer{ID: b.ProducerID}
		if known := d.table.byID[b.ProducerID]; known != nil {
			*p = *known
		}
		if d.changed == nil {
			d.changed = map[int64]*Producer{}
		}
		d.changed[p.ID] = p
	}
	p.add(b, now, d.table.expiration(p.ID, expiration))
}

// Commit applies the draft to the table, after its batches have been stored contiguously. first is the offset that the
// first of them really got. If that is not the expected one, all their offsets are shifted.
func (d *Draft) Commit(first int64) {
	for id, p := range d.changed {
		for i := range p.Sent() {
			if s := &p.window[i]; s.Offset >= d.from {
				s.Offset += first - d.from
			}
		}
		if d.table.byID[id] == nil {
			d.table.room()
		}
		d.table.Put(p)
		d.table.changed(id)
	}
}
