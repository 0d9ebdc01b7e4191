// Package offsetfile moves committed offsets between a backend and a file of JSON
// lines, one committed offset a line:
//
//	{"group":"billing","topic":"orders","partition":0,"offset":42,"leader_epoch":3,"metadata":"x","time":"2026-01-02T15:04:05.678Z"}
//
// leader_epoch is left out when there is none, metadata when it is empty; time is
// that of the commit, and without it that of the import. Text that is not UTF-8 has
// its bytes in group_base64 or metadata_base64 instead. Topics go by name, so that
// a file fits another backend that has the same topics.
//
// A line may name its format version in the field version. Export leaves it out,
// which means 1.
//
// This package is for the commands that export and import offsets, and for tools that use
// their files.
package offsetfile

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/storage/format"
	"github.com/iggykafka/gateway/internal/util/parse"
)

// Store is the part of a backend that Export and Import use.
type Store interface {
	AllTopics(context.Context) ([]backend.Topic, error)
	backend.Offsets
	backend.LeaderEpochs
}

// line is a line of a file.
type line struct {
	Version        int         `json:"version,omitempty"`
	Group          *string     `json:"group,omitempty"` // may be empty, as the name of a group may
	GroupBase64    []byte      `json:"group_base64,omitempty"`
	Topic          string      `json:"topic"`
	Partition      *int32      `json:"partition"`
	Offset         *int64      `json:"offset"`
	LeaderEpoch    *int32      `json:"leader_epoch,omitempty"`
	Metadata       string      `json:"metadata,omitempty"`
	MetadataBase64 []byte      `json:"metadata_base64,omitempty"`
	Time           *commitTime `json:"time,omitempty"`
}

// commitTime is written in RFC 3339, and read in every form of parse.Time.
type commitTime struct{ time.Time }

// UnmarshalJSON implements json.Unmarshaler.
func (t *commitTime) UnmarshalJSON(value []byte) (err error) {
	text := string(value)
	_ = json.Unmarshal(value, &text) // a number stays as it is written
	if t.Time, err = parse.Time(text); err != nil {
		return fmt.Errorf("time %w", err)
	}
	return nil
}

// Export writes all committed offsets of topics that exist, sorted by group, topic
// and partition, and returns how many there were.
func Export(ctx context.Context, s Store, w io.Writer) (int, error) {
	topics, err := s.AllTopics(ctx)
	if err != nil {
		return 0, err
	}
	groups, err := s.OffsetGroups(ctx)
	if err != nil {
		return 0, err
	}
	names := map[[16]byte]string{}
	for _, t := range topics {
		names[t.ID] = t.Name
	}
	out, n := json.NewEncoder(w), 0
	out.SetEscapeHTML(false)
	for _, group := range groups {
		committed, err := s.FetchOffsets(ctx, group, nil)
		if err != nil {
			return n, err
		}
		for _, l := range linesOf(group, committed, names) {
			if err := out.Encode(l); err != nil {
				return n, err
			}
			n++
		}
	}
	return n, nil
}

// linesOf returns the lines of a group, sorted.
func linesOf(group string, committed map[backend.Partition]backend.CommittedOffset, names map[[16]byte]string) []line {
	var lines []line
	for at, c := range committed {
		name, exists := names[at.Topic]
		if !exists {
			continue
		}
		l := Offset{Group: group, Topic: name, Partition: at.Index, Offset: c.Offset}.line()
		l.Metadata = c.Metadata
		if !utf8.ValidString(c.Metadata) {
			l.Metadata, l.MetadataBase64 = "", []byte(c.Metadata)
		}
		if c.LeaderEpoch >= 0 {
			l.LeaderEpoch = &c.LeaderEpoch
		}
		if !c.CommitTime.IsZero() {
			l.Time = &commitTime{c.CommitTime.UTC()}
		}
		lines = append(lines, l)
	}
	slices.SortFunc(lines, func(a, b line) int {
		return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(*a.Partition, *b.Partition))
	})
	return lines
}

// checkVersion refuses a line in a newer format, whatever other fields it has.
func checkVersion(text []byte) error {
	var marker struct {
		Version int `json:"version"`
	}
	_ = json.Unmarshal(text, &marker) // decode reports malformed lines
	return format.OffsetExport.CheckVersion(marker.Version)
}

// decode reads one line.
func decode(text []byte) (line, error) {
	var l line
	if err := parse.CheckJSONEncoding(text); err != nil {
		return l, err
	}
	in := json.NewDecoder(bytes.NewReader(text))
	in.DisallowUnknownFields()
	if err := in.Decode(&l); err != nil {
		return l, fmt.Errorf("is not a committed offset: %s", explain(err))
	}
	if _, err := in.Token(); !errors.Is(err, io.EOF) {
		return l, errors.New("has more than one JSON object")
	}
	return l, l.check()
}

// explain rewrites an error of encoding/json without Go's types.
func explain(err error) string {
	var wrong *json.UnmarshalTypeError
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF):
		return "the object does not end on this line; write one JSON object on each line"
	case !errors.As(err, &wrong):
		return strings.TrimPrefix(err.Error(), "json: ")
	case wrong.Field == "":
		return "write one JSON object on each line"
	case reflect.Zero(wrong.Type).CanInt():
		return fmt.Sprintf("%s must be a number: an integer of at most %d bits, without quotes", wrong.Field, wrong.Type.Bits())
	}
	return wrong.Field + " must be a string"
}

// check returns an error if a line is invalid, regardless of which topics exist.
func (l *line) check() error {
	switch {
	case l.Version < 0:
		return fmt.Errorf("version %d is negative", l.Version)
	case (l.Group == nil) == (l.GroupBase64 == nil):
		return errors.New("needs either group or group_base64")
	case l.Metadata != "" && l.MetadataBase64 != nil:
		return errors.New("has both metadata and metadata_base64")
	case l.Topic == "":
		return errors.New("has no topic")
	case l.Partition == nil:
		return errors.New("has no partition")
	case l.Offset == nil:
		return errors.New("has no offset")
	case *l.Offset < 0:
		return fmt.Errorf("offset %d is negative", *l.Offset)
	case l.LeaderEpoch != nil && *l.LeaderEpoch < 0:
		return fmt.Errorf("leader_epoch %d is negative; omit it if the epoch is unknown", *l.LeaderEpoch)
	}
	return nil
}

func (l *line) group() string {
	if l.Group != nil {
		return *l.Group
	}
	return string(l.GroupBase64)
}

// committed returns the offset to commit for the line. Its commit time is now if the line has none.
func (l *line) committed(now time.Time) backend.CommittedOffset {
	c := backend.CommittedOffset{Offset: *l.Offset, LeaderEpoch: -1, Metadata: l.Metadata, CommitTime: now}
	if l.MetadataBase64 != nil {
		c.Metadata = string(l.MetadataBase64)
	}
	if l.LeaderEpoch != nil {
		c.LeaderEpoch = *l.LeaderEpoch
	}
	if l.Time != nil {
		c.CommitTime = l.Time.Time
	}
	return c
}
