package console

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/iggykafka/gateway/admin/internal/browse"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/schemas"
)

// maxEditable is the longest text that a record puts into a form, in bytes.
const maxEditable = 1 << 20

// sourceRecord is a whole stored record, as a consumer receives it, that an action sends again. The
// action reads it again when its form is submitted, so its bytes never pass through the browser.
type sourceRecord struct {
	browse.Entry
	Topic, Link string
	Origin      *origin // nil unless the record is a dead letter
	Plugins     []string
	// NotOriginal is set if the user has come from a dead letter that is about another record.
	NotOriginal error
	Shown       messageRow // only for a form that sends the record without changes
	editable
}

// editable is a stored record, split into the text that a form can hold and the parts that it cannot.
type editable struct {
	key, value, headers string
	// schema is set if the value is decoded.
	schema schemas.Schema
	// ValueNote warns the user if the form does not hold the value exactly, or not at all.
	ValueNote string
	// KeptKey and KeptHeaders cannot be edited as text. They bypass the form, and are copied from the stored record.
	KeptKey     []byte
	KeptHeaders []browse.Header
}

// Decoded reports whether the value was decoded with a schema.
func (e editable) Decoded() bool { return e.schema.Type != "" }

// KeepsKey reports whether an empty field stands for the record's own key.
func (e editable) KeepsKey() bool { return e.KeptKey != nil }

// readSource reads the record at the URL's partition and offset. The user needs the same permissions as for the
// record's own page.
func (ra recordActions) readSource(ctx context.Context, r *http.Request, topic string) (*sourceRecord, error) {
	values := url.Values{"name": {topic}, "partition": r.URL.Query()["partition"], "offset": r.URL.Query()["offset"]}
	e, err := ra.records.readWhole(ctx, values)
	switch {
	case err != nil:
		return nil, err
	case e.Kind != browse.Record:
		return nil, &missing{fmt.Sprintf("Offset %d has no record to send: %s.", e.Offset, e.Kind)}
	case len(e.Headers) < e.HeaderCount:
		return nil, &missing{"The record has too many headers to be sent again."}
	}
	return &sourceRecord{
		Entry: e, Topic: topic, Link: linkWith("message", values), Origin: originOf(ctx, e), Plugins: ra.records.sensitive.FetchPlugins,
		NotOriginal: checkOriginal(r.URL.Query(), e),
	}, nil
}

// show returns a record that readSource has read, decoded and shortened as in the message browser.
func (ra recordActions) show(ctx context.Context, s *sourceRecord) (messageRow, error) {
	if err := ra.records.slots.acquire(ctx); err != nil {
		return messageRow{}, err
	}
	defer ra.records.slots.release()
	q, err := ra.records.messageRequest(ctx, recordQuery(s.Topic, s.Partition, s.Offset))
	if err != nil {
		return messageRow{}, err
	}
	decode, cancel := ra.records.decoder(ctx, s.Topic)
	defer cancel()
	e, err := ra.records.entry(ctx, q, browse.Query{Limits: listLimits, Decode: decode})
	return newMessageRow(q, e), err
}

// ResendLink leads to the form that sends the record without changes.
func (s *sourceRecord) ResendLink() string {
	return linkWith("send-again", recordQuery(s.Topic, s.Partition, s.Offset))
}

// partitionIn returns the partition of a topic that the record has come from, or −1.
func (s *sourceRecord) partitionIn(t backend.Topic) int32 {
	switch {
	case t.Name == s.Topic:
		return s.Partition
	case s.Origin != nil && t.Name == s.Origin.Topic && s.Origin.Partition < t.Partitions:
		return s.Origin.Partition
	}
	return -1
}

// makeEditable sorts the record's parts into those that a form can hold, and those that are kept.
func (ra recordActions) makeEditable(ctx context.Context, s *sourceRecord) {
	if key := s.Key.Data; len(key) > 0 && isText(key, "") && lastHeader(s.Entry, schemas.KeyHeader) == nil {
		s.key = string(key)
	} else {
		s.KeptKey = key
	}
	var lines strings.Builder
	for _, h := range s.Headers {
		name, value := string(h.Name.Data), string(h.Value.Data)
		survives := h.Value.Data != nil && !strings.Contains(name, ":") && name == strings.TrimSpace(name) && value == strings.TrimSpace(value)
		switch line := name + ": " + value; {
		case name == schemas.ValueHeader: // dropped, because consumers would use it instead of the new value's schema
		case survives && name != schemas.KeyHeader && isText([]byte(line), "") && lines.Len()+len(line) < maxEditable:
			lines.WriteString(line + "\n")
		default:
			s.KeptHeaders = append(s.KeptHeaders, h)
		}
	}
	s.headers = lines.String()

	value, failure := s.Value.Data, "it is not text, or is too long"
	decode, cancel := ra.records.decoder(ctx, s.Topic)
	defer cancel()
	if decode != nil {
		if decoded, err := decode(schemas.Value, value, func(name string) []byte { return lastHeader(s.Entry, name) }); err != nil {
			failure = err.Error()
		} else if decoded != nil {
			value, s.schema = decoded.JSON, decoded.Schema
			if decoded.Incomplete != nil {
				s.ValueNote = "The value was decoded with a warning: " + decoded.Incomplete.Error()
			}
		}
	}
	if isText(value, "\t\r\n") {
		s.value = string(value)
		if strings.Contains(s.value, "\r") {
			s.ValueNote = cmp.Or(s.ValueNote, "The value has carriage returns, which a form cannot keep. Each line break is sent as a line feed.")
		}
	} else {
		s.ValueNote = "The form cannot hold the record's value, so type a new one: " + failure
	}
}

// isText reports whether a form can show data: it is UTF-8, is not too long, and has no control characters except
// those in allowed.
func isText(data []byte, allowed string) bool {
	return len(data) <= maxEditable && utf8.Valid(data) &&
		!strings.ContainsFunc(string(data), func(r rune) bool { return unicode.IsControl(r) && !strings.ContainsRune(allowed, r) })
}

// fill puts the record into the form for producing to a topic.
func (s *sourceRecord) fill(form url.Values, t backend.Topic) {
	form.Set("key", s.key)
	form.Set("value", s.value)
	form.Set("headers", s.headers)
	if s.Decoded() {
		form.Set("decoded", "on")
	}
	if s.Value.Data == nil {
		form.Set("tombstone", "on")
	}
	if partition := s.partitionIn(t); partition >= 0 {
		form.Set("partition", fmt.Sprint(partition))
	}
}
