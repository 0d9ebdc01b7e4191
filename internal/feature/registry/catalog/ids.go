package catalog

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"

	"github.com/google/btree"
	"github.com/google/uuid"
)

// An ID never names two schemas. The versions alone cannot ensure that, because compaction removes
// those that were deleted permanently, and a copy of the topic may lack the last ones. So the topic
// has two more kinds of records:
//
//   - Every batch ends with a mark, which has the highest ID so far and the topic's UUID. A log that
//     does not end with a mark of its own is a copy, or another registry's. It skips CopyMargin IDs.
//   - An ID whose last version is deleted permanently is retired, so that no import can reuse it.
//
// Other registries ignore both, because their key type is NOOP. The order of the keys' fields keeps
// those registries' own NOOP records from replacing them in a compaction.

// CopyMargin is the number of IDs that a copy of the topic may lack.
const CopyMargin = 1000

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
	retired  *btree.BTreeG[retiredID]
}

func (i *ids) apply(r Record) {
	var m mark
	var retired retiredID
	switch {
	case string(r.Key) == markKey && json.Unmarshal(r.Value, &m) == nil:
		i.highest, i.markedBy = max(i.highest, m.HighestID), m.Topic
	case bytes.HasPrefix(r.Key, []byte(retiredPrefix)) && json.Unmarshal(r.Value, &retired) == nil:
		i.highest = max(i.highest, retired.ID)
		i.retired.ReplaceOrInsert(retired)
	}
}

// HighestID returns the highest ID that has been assigned or skipped.
func (c *Catalog) HighestID() int { return c.ids.highest }

// MarkedBy reports whether the log ends with a mark that was written to the topic with this UUID.
func (c *Catalog) MarkedBy(topic uuid.UUID) bool { return topic != uuid.Nil && c.ids.markedBy == topic }

// Mark returns the record that must end a batch for the topic. c must have the batch's other records.
func (c *Catalog) Mark(topic uuid.UUID) Record {
	return Record{[]byte(markKey), encode(mark{c.ids.highest, topic})}
}

// SkipTo returns a record after which no ID up to highest is assigned. A mark must follow it.
func SkipTo(highest int) Record {
	return Record{[]byte(markKey), encode(mark{HighestID: min(highest, math.MaxInt32)})}
}

func (c *Catalog) nextID() (int, error) {
	if c.ids.highest >= math.MaxInt32 {
		return 0, Errorf(NotPermitted, "The registry has no IDs left.")
	}
	return c.ids.highest + 1, nil
}
