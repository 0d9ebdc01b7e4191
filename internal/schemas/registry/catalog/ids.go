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

// An ID never names two schemas. The versions alone cannot ensure that, because compaction removes
// those that were deleted permanently, and a copy of the topic may lack the last ones. So the topic
// has two more kinds of records:
//
//   - Every batch ends with a mark, which has the highest ID so far and the topic's UUID. A log that
//     does not end with a mark of its own is a copy, or another registry's. It skips a margin of IDs.
//   - An ID whose last version is deleted permanently is retired, so that no import can reuse it.
//
// Other registries ignore both, because their key type is NOOP. The order of the keys' fields keeps
// those registries' own NOOP records from replacing them in a compaction.

const (
	// CopyMargin is the number of IDs that a copy of another registry may lack.
	CopyMargin = 1000
	// MinReplicaMargin is the same for a copy of a gateway's registry. It is far larger, because a
	// single lost write may have skipped or imported many IDs.
	MinReplicaMargin = 1_000_000

	// An imported ID above outliersAbove would leave too few after it. The sequence of new IDs stays
	// where it is, and steps over such an outlier if it ever gets there. It ends with lastID.
	outliersAbove = schemas.MaxSequentialID
	lastID        = 2_100_000_000
)

// ReplicaMargin returns the number of IDs that a copy of a gateway's registry skips. It differs
// between topics. With a fixed margin, a copy that lacks just its source's own skip of that margin
// would assign the very same IDs.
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

type ids struct {
	highest  int
	markedBy uuid.UUID
	marked   bool // the log has a mark, though perhaps not at its end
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
	if m.HighestID > lastID { // release 0.7.0 has counted an outlier, so the true count is unknown, as in a copy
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

func (i *ids) isOutlier(id int) bool {
	return id > min(max(outliersAbove, i.highest+CopyMargin), lastID)
}

// Marked reports whether any gateway has written to the log.
func (c *Catalog) Marked() bool { return c.ids.marked }

// HighestID returns the highest ID that has been assigned or skipped, apart from outliers.
func (c *Catalog) HighestID() int { return c.ids.highest }

// MarkedBy reports whether the log ends with a mark that was written to the topic with this UUID.
func (c *Catalog) MarkedBy(topic uuid.UUID) bool { return topic != uuid.Nil && c.ids.markedBy == topic }

// Mark returns the record that must end a batch for the topic. c must have the batch's other records.
func (c *Catalog) Mark(topic uuid.UUID) Record {
	return Record{[]byte(markKey), encode(mark{c.ids.highest, topic})}
}

// SkipTo returns a record after which no ID up to highest is assigned. A mark must follow it.
func SkipTo(highest int) Record {
	return Record{[]byte(markKey), encode(mark{HighestID: min(highest, lastID)})}
}

// Skip leaves out the count IDs that follow an ID, and returns the new result of HighestID.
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
