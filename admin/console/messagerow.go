package console

import (
	"cmp"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/iggykafka/gateway/admin/internal/browse"
	"github.com/iggykafka/gateway/admin/internal/payload"
	"github.com/iggykafka/gateway/core/record"
)

// How many bytes of a key and of a value the list has on a record's line.
const (
	keyPreview   = 64
	valuePreview = 200
)

// messageRow is an entry of a partition, ready to be shown.
type messageRow struct {
	browse.Entry
	Link       string
	Key, Value field
	Headers    []headerRow
	// NotJSON is set if JSON was asked for, and the value is shown as text.
	NotJSON bool
	// Gap names the offsets without records between the previous row and this one.
	Gap string
}

type headerRow struct{ Name, Value field }

// field is a key, a value or a part of a header. Its text is only ever put into text nodes.
type field struct {
	payload.Rendered
	Null bool
	// Shown of the field's Size bytes are rendered.
	Shown, Size int
	// Schema names the schema with which the field was decoded. Undecoded is the reason if decoding has failed.
	Schema, Undecoded string
	SchemaLink        string
	// Preview is set for the key and the value.
	Preview payload.Rendered
}

func newField(f browse.Field, format payload.Format) field {
	return field{Rendered: payload.Render(f.Data, len(f.Data) < f.Size, format), Null: f.Data == nil, Shown: len(f.Data), Size: f.Size}
}

// newContent renders a key or a value, decoded if the format allows. subject is the one that its
// schema is expected to belong to.
func newContent(f browse.Field, format payload.Format, preview int, subject string) field {
	raw := format == payload.Text || format == payload.Hex
	if raw {
		f = browse.Field{Data: f.Data, Size: f.Size}
	}
	content := *cmp.Or(f.JSON, &f)
	text, cut := content.Data, len(content.Data) < content.Size
	if !raw && !f.Avro {
		text = payload.Legible(text, cut)
	}
	shown := field{
		Rendered: payload.RenderWithNotes(text, cut, format, f.Times), Preview: payload.Preview(text, cut, format, preview),
		Null: content.Data == nil, Shown: len(content.Data), Size: content.Size,
	}
	shown.Schema, shown.Undecoded = f.Schema, f.Undecoded
	if f.SchemaID != 0 {
		shown.SchemaLink = link("subject", subject) + "&id=" + strconv.Itoa(f.SchemaID)
	}
	return shown
}

func newMessageRow(q messageRequest, e browse.Entry) messageRow {
	format := q.format
	row := messageRow{
		Entry: e,
		Key:   newContent(e.Key, format, keyPreview, q.topic.Name+keySuffix),
		Value: newContent(e.Value, format, valuePreview, q.topic.Name+valueSuffix),
	}
	row.NotJSON = format == payload.JSON && row.Value.Format != payload.JSON && e.Value.Size > 0 && row.Value.Shown == row.Value.Size
	query := recordQuery(q.topic.Name, e.Partition, e.Offset)
	query["group"] = q.values["group"]
	if format != payload.Auto {
		query.Set("format", string(format))
	}
	row.Link = linkWith("message", query)
	for _, h := range e.Headers {
		row.Headers = append(row.Headers, headerRow{newField(h.Name, payload.Text), newField(h.Value, headerFormat(h.Value, format))})
	}
	return row
}

// headerFormat is never JSON, so that each header stays on its line.
func headerFormat(value browse.Field, chosen payload.Format) payload.Format {
	if chosen == payload.JSON {
		chosen = payload.Auto
	}
	return payload.HexOrText(value.Data, len(value.Data) < value.Size, chosen)
}

// recordQuery returns the parameters that name a record.
func recordQuery(topic string, partition int32, offset int64) url.Values {
	return url.Values{"name": {topic}, "partition": {fmt.Sprint(partition)}, "offset": {strconv.FormatInt(offset, 10)}}
}

// messageRows renders entries. It marks gaps if all entries are from one partition.
func messageRows(q messageRequest, entries []browse.Entry, markGaps bool) []messageRow {
	rows := make([]messageRow, len(entries))
	for i, e := range entries {
		rows[i] = newMessageRow(q, e)
		if i == 0 || !markGaps {
			continue
		}
		if first, last := min(e.LastOffset, entries[i-1].LastOffset)+1, max(e.Offset, entries[i-1].Offset)-1; first <= last {
			rows[i].Gap = offsetRange(first, last)
		}
	}
	return rows
}

func offsetRange(first, last int64) string {
	if first == last {
		return fmt.Sprintf("offset %d", first)
	}
	return fmt.Sprintf("offsets %d to %d", first, last)
}

// KeyBytes returns the size of the key before decoding.
func (r messageRow) KeyBytes() int { return r.Entry.Key.Size }

// IntegerKey reports whether the key may be a big-endian integer, such as Java's Long. Such keys
// differ in their last bytes, so a narrow column hides their first ones.
func (r messageRow) IntegerKey() bool { return r.Key.Preview.Format == payload.Hex && r.Key.Size <= 8 }

// ValueBytes returns the size of the value before decoding.
func (r messageRow) ValueBytes() int { return r.Entry.Value.Size }

// Offsets names the offsets that the entry occupies.
func (r messageRow) Offsets() string { return offsetRange(r.Offset, r.LastOffset) }

// MoreHeaders returns how many headers are not shown.
func (r messageRow) MoreHeaders() int { return r.HeaderCount - len(r.Headers) }

// Time returns the timestamp, or "" if there is none. Producers can set any number.
func (r messageRow) Time() string {
	switch t := time.UnixMilli(r.Timestamp).UTC(); {
	case r.Timestamp == browse.NoTimestamp:
		return ""
	case r.Timestamp < 0 || t.Year() > 9999:
		return fmt.Sprintf("%d ms", r.Timestamp)
	default:
		return preciseTime(t)
	}
}

// ShortTime is Time for a column whose heading names the time zone.
func (r messageRow) ShortTime() string { return strings.TrimSuffix(r.Time(), " UTC") }

func preciseTime(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05.000 UTC") }

var codecNames = map[record.Codec]string{record.None: "none", record.Gzip: "gzip", record.Snappy: "snappy", record.LZ4: "lz4", record.Zstd: "zstd"}

// Compression names the codec of the record's batch.
func (r messageRow) Compression() string { return codecNames[r.Codec] }
