package state

import (
	"strconv"
	"strings"
)

// This file has the notes. A note is a named string that belongs to one topic's copy, or to the whole migration. Notes
// let a release store something new without a new kind of entry, which earlier releases could not read.

// notePrefix begins the subject of a Problem that is no problem, but holds a note. The entry has no
// message, so releases up to 0.6.0 read it as the end of a problem that they do not have. Their
// snapshots drop it.
const notePrefix = "\x01"

// The keys of the notes about the whole migration.
const (
	// LostTailNote names a partition in which the source has lost copied records, until an operator accepts that.
	LostTailNote = "lost tail"
	// DrillNote is set if the last promotion was a drill.
	DrillNote = "drill"
	// ExclusionsNote lists what the operator has excluded from the last run, one item on each line.
	ExclusionsNote = "left out"
	// RecordsComparedNote is the time, in RFC 3339, as of which all records have been compared.
	RecordsComparedNote = "records compared"
)

// ConfigsOwnedNote is the key of a note that a topic gets once a run has added its copied configs to OwnedKeys.
const ConfigsOwnedNote = "configs owned"

// CopiedValuesNote returns the key of the note about one item of OwnedKeys. The note has hashes of the values that were
// copied for that item.
func CopiedValuesNote(owned string) string { return "copy " + owned }

// MismatchNote is the key of a topic's note on how the records of a partition differ from the source's.
func MismatchNote(partition int32) string { return "mismatch " + strconv.Itoa(int(partition)) }

// PurgedCountNote returns the key of a topic's note with the PurgedCount of a partition.
func PurgedCountNote(partition int32) string { return "purged " + strconv.Itoa(int(partition)) }

// PurgedCount returns how many of a partition's DeletedBeforeCopy offsets are no loss, because an application has
// deleted them after all groups had read them.
func (t *Topic) PurgedCount(partition int32) int64 {
	n, _ := strconv.ParseInt(t.Notes[PurgedCountNote(partition)], 10, 64)
	return n
}

// NoTopic stands for the topic in a note that concerns the whole migration or replica.
const NoTopic = ""

// NoteEntry returns the entry that sets a note of a topic's copy, or of [NoTopic]. An empty value removes it.
func NoteEntry(topic, key, value string) Entry {
	return &Problem{Subject: notePrefix + topic + "\x00" + strings.ReplaceAll(value, "\x00", " ") + "\x00" + key}
}

// EntriesToSetNote returns the entry that sets a note. It returns none if the note has that value already, or if the
// state lacks the topic.
func (s *State) EntriesToSetNote(topic, key, value string) []Entry {
	if notes := s.notesOf(topic); notes == nil || (*notes)[key] == value {
		return nil
	}
	return []Entry{NoteEntry(topic, key, value)}
}

// HasLostTail reports whether the source has lost copied records, and no operator has dealt with that yet.
func (s *State) HasLostTail() bool { return s.Notes[LostTailNote] != "" }

// notesOf returns the map with a topic's notes, or nil if the state lacks the topic.
func (s *State) notesOf(topic string) *map[string]string {
	if topic == NoTopic {
		return &s.Notes
	} else if t := s.Topics[topic]; t != nil {
		return &t.Notes
	}
	return nil
}

// note applies an entry of NoteEntry, and reports whether it is one.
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
		entries = append(entries, NoteEntry(topic, key, value))
	}
	return entries
}
