package state

import (
	"strconv"
	"strings"
)

// notePrefix begins the subject of a Problem that is no problem, but holds a note. The entry has no
// message, so releases up to 0.6.0 read it as the end of a problem that they do not have. Their
// snapshots drop it.
const notePrefix = "\x01"

// The keys of the notes about the whole migration.
const (
	// LostTail names a partition in which the source has lost copied records, until an operator accepts that.
	LostTail = "lost tail"
	// Drill is set if the last promotion was a drill.
	Drill = "drill"
	// LeftOut lists what the last run has left out, one item on each line.
	LeftOut = "left out"
	// RecordsCompared is the time, in RFC 3339, as of which all records have been compared.
	RecordsCompared = "records compared"
)

// ConfigsOwned is the key of a topic's note that Owned covers its configs.
const ConfigsOwned = "configs owned"

// CopyKey is the key of the note with the fingerprints of the values that were copied for a key of Owned.
func CopyKey(owned string) string { return "copy " + owned }

// MismatchKey is the key of a topic's note on how the records of a partition differ from the source's.
func MismatchKey(partition int32) string { return "mismatch " + strconv.Itoa(int(partition)) }

// PurgedKey is the key of a topic's note that counts those of a partition's Deleted offsets that are no loss.
func PurgedKey(partition int32) string { return "purged " + strconv.Itoa(int(partition)) }

// Purged returns that count.
func (t *Topic) Purged(partition int32) int64 {
	n, _ := strconv.ParseInt(t.Notes[PurgedKey(partition)], 10, 64)
	return n
}

// Note returns the entry that sets a note of a topic's copy or, without a topic, of the migration. An empty value removes it.
func Note(topic, key, value string) Entry {
	return &Problem{Subject: notePrefix + topic + "\x00" + strings.ReplaceAll(value, "\x00", " ") + "\x00" + key}
}

// Renote returns the entry of Note, unless the note has that value already.
func (s *State) Renote(topic, key, value string) []Entry {
	if notes := s.notesOf(topic); notes == nil || (*notes)[key] == value {
		return nil
	}
	return []Entry{Note(topic, key, value)}
}

func (s *State) notesOf(topic string) *map[string]string {
	if topic == "" {
		return &s.Notes
	} else if t := s.Topics[topic]; t != nil {
		return &t.Notes
	}
	return nil
}

// note applies an entry of Note, and reports whether it is one.
func (s *State) note(e *Problem) bool {
	text, is := strings.CutPrefix(e.Subject, notePrefix)
	topic, text, _ := strings.Cut(text, "\x00")
	value, key, _ := strings.Cut(text, "\x00")
	switch notes := s.notesOf(topic); {
	case !is || notes == nil:
	case value == "":
		delete(*notes, key)
	case *notes == nil:
		*notes = map[string]string{key: value}
	default:
		(*notes)[key] = value
	}
	return is
}

func noteEntries(topic string, notes map[string]string) (entries []Entry) {
	for key, value := range notes {
		entries = append(entries, Note(topic, key, value))
	}
	return entries
}
