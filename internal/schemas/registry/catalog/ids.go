package catalog

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc32"

	"github.com/google/btree"
	"github.com/google/uuid"

	"github.com/iggykafka/gateway/internal/schemas"
)

// An ID must never name two schemas. The stored versions alone cannot ensure that: compaction removes those that were
// deleted permanently, and a copy of the topic may lack the last ones. So the topic has two more kinds of records:
//
//   - Every batch ends with a mark, which has the highest ID so far and the topic's UUID. If a log does not end with a
//     mark of its own UUID, it is a copy, or another registry has written to it. Clients may then use IDs that the log
//     lacks, so the store skips a margin of IDs.
//   - When the last version with an ID is deleted permanently, a record retires the ID, so that no import can give it
//     to another schema.
//
// Other registries ignore both kinds, because their key type is NOOP. Those registries write NOOP records too, but with
// the key's fields in another order, so compaction never replaces these records with theirs.

const (
	// CopyMargin is the number of IDs that a copy of another registry may lack.
	CopyMargin = 1000
	// MinReplicaMargin is the same for a copy of a gateway's registry. It is far larger, because a
	// single lost write may have skipped or imported many IDs.
	MinReplicaMargin = 1_000_000

	// An outlier is an imported ID so high that continuing after it would leave too few IDs: see isOutlier. The
	// sequence of new IDs stays where it is, and steps over the outlier if it ever gets there. lastID ends the
	// sequence.
	outliersAbove = schemas.MaxSequentialID
	lastID        = 2_100_000_000
)

// ReplicaMargin returns the number of IDs that a copy of a gateway's registry skips: between one and two million,
// depending on the topic.
//
// A fixed margin would not do. Suppose that the source skips from ID 50 by the margin, and assigns the IDs after that.
// A copy that lacks those writes would skip from 50 by the same margin, and assign the very same IDs.
func ReplicaMargin(topic uuid.UUID) int {
	return MinReplicaMargin + int(crc32.ChecksumIEEE(topic[:])%MinReplicaMargin)
}

const (
	markKey       = `{"magic":0,"keytype":"NOOP"}`
	retiredPrefix = `{"magic":0,"keytype":"NOOP","subject":"retired-id-`
)

type mark struct {
	HighestID int       `json:"highestId"`
	Topic     uuid.UUID `json:"topicId"`
}

type retiredID struct {
	ID   int    `json:"id"`
	GUID string `json:"guid"`
}

func (r retiredID) record() Record {
	return Record{fmt.Appendf(nil, `%s%d"}`, retiredPrefix, r.ID), encode(r)}
}

// ids tracks which IDs may no longer be assigned.
type ids struct {
	highest  int
	markedBy uuid.UUID // the topic in the mark that ends the log, or zero if no mark ends it
	marked   bool      // the log has a mark, though perhaps not at its end
	retired  *btree.BTreeG[retiredID]
}

func (i *ids) apply(r Record) {
	var m mark
	var retired retiredID
	switch {
	case string(r.Key) == markKey && json.Unmarshal(r.Value, &m) == nil:
		i.applyMark(m)
	case bytes.HasPrefix(r.Key, []byte(retiredPrefix)) && json.Unmarshal(r.Value, &retired) == nil:
		i.use(retired.ID)
		i.retired.ReplaceOrInsert(retired)
	}
}

func (i *ids) applyMark(m mark) {
	i.marked = true
	// Release 0.7.0 counted outliers in its marks. Such a mark hides the true highest ID, so treat the log as a copy.
	if m.HighestID > lastID {
		i.markedBy = uuid.Nil
		return
	}
	i.highest = max(i.highest, m.HighestID)
	i.markedBy = m.Topic
}

// use makes the sequence continue after an ID, unless that is an outlier.
func (i *ids) use(id int) {
	if !i.isOutlier(id) {
		i.highest = max(i.highest, id)
	}
}

// isOutlier reports whether an ID is above outliersAbove and more than CopyMargin ahead of the sequence, or above
// lastID.
func (i *ids) isOutlier(id int) bool {
	return id > min(max(outliersAbove, i.highest+CopyMargin), lastID)
}

// Marked reports whether any gateway has written to the log.
func (c *Catalog) Marked() bool { return c.ids.marked }

// HighestID returns the highest ID that has been assigned or skipped, apart from outliers.
func (c *Catalog) HighestID() int { return c.ids.highest }

// MarkedBy reports whether the log ends with a mark that was written to the topic with this UUID.
func (c *Catalog) MarkedBy(topic uuid.UUID) bool { return topic != uuid.Nil && c.ids.markedBy == topic }

// Mark returns the record that must end a batch for the topic. The batch's other records must have been applied to c.
func (c *Catalog) Mark(topic uuid.UUID) Record {
	return Record{[]byte(markKey), encode(mark{c.ids.highest, topic})}
}

// SkipTo returns a record after which no ID up to highest is assigned. A mark must follow it.
func SkipTo(highest int) Record {
	return Record{[]byte(markKey), encode(mark{HighestID: min(highest, lastID)})}
}

// Skip returns the record that leaves out the count IDs after a given ID, and the highest ID that results. If after is
// negative or an outlier, the count starts at the current highest ID.
func (c *Catalog) Skip(after, count int) (int, []Record, error) {
	if after < 0 || c.ids.isOutlier(after) {
		after = c.ids.highest
	}
	if most := (lastID - after) / 2; count < 1 || count > most { // a skip cannot be undone
		return 0, nil, Errorf(Unprocessable, "The count must be between 1 and %d, which is half of the remaining IDs.", most)
	}
	highest := max(c.ids.highest, after+count)
	return highest, []Record{SkipTo(highest)}, nil
}

func (c *Catalog) nextID() (int, error) {
	for id := c.ids.highest + 1; id <= lastID; id++ {
		if First(c.WithID(id)) == nil && !c.ids.retired.Has(retiredID{ID: id}) {
			return id, nil
		}
	}
	return 0, Errorf(NotPermitted, "The registry has no IDs left.")
}
