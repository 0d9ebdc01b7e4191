package offsetfile

import (
	"cmp"
	"encoding/json"
	"io"
	"slices"
	"strings"
	"unicode/utf8"
)

// Offset is a committed offset from outside a backend, without metadata, leader epoch or time.
type Offset struct {
	Group, Topic string
	Partition    int32
	// Offset is that of the next record to read.
	Offset int64
}

// Write writes offsets as Export does.
func Write(w io.Writer, offsets []Offset) error {
	out := json.NewEncoder(w)
	out.SetEscapeHTML(false)
	for _, o := range slices.SortedFunc(slices.Values(offsets), func(a, b Offset) int {
		return cmp.Or(strings.Compare(a.Group, b.Group), strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	}) {
		if err := out.Encode(o.line()); err != nil {
			return err
		}
	}
	return nil
}

func (o Offset) line() line {
	l := line{Group: &o.Group, Topic: o.Topic, Partition: &o.Partition, Offset: &o.Offset}
	if !utf8.ValidString(o.Group) {
		l.Group, l.GroupBase64 = nil, []byte(o.Group)
	}
	return l
}
