package console

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/admin/internal/userclient"
	"github.com/iggykafka/gateway/admin/internal/viewer"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/schemas"
)

// recordActions loads the forms that produce a record.
type recordActions struct {
	store    Store
	records  recordReader
	registry *schemas.Registry // may be nil
}

// loadProduce loads the form for producing a record, and the topic's schemas. If the URL has the parameter source,
// the form is prefilled from the record at the URL's partition and offset in that source topic.
func (ra recordActions) loadProduce(ctx context.Context, r *http.Request, p *actionPage) (err error) {
	if err := p.findTopic(ctx, ra.store); err != nil {
		return err
	}
	if source := r.URL.Query().Get("source"); source != "" {
		p.Source, err = ra.readSource(ctx, r, source)
		if err != nil {
			return err
		}
		from, err := ra.store.Topic(ctx, source)
		if err != nil {
			return err
		}
		p.Basis.addTopic(from)
		p.Problem = p.Source.NotOriginal
		if p.Problem != nil {
			return nil
		}
		ra.makeEditable(ctx, p.Source)
		if !p.Submitted {
			p.Source.fill(p.Form, p.Topic)
		}
	}
	if ra.registry == nil || p.Form.Has("plain") {
		return nil
	}
	// Errors of encoding describe the schema, so only a user who may produce gets them.
	if p.Submitted {
		p.Problem = viewer.From(ctx).Require(ctx, kmsg.Produce, write, viewer.Topic(p.Name))
	}
	if p.Problem == nil && (p.Submitted || viewer.May(ctx, write, viewer.Topic(p.Name))) {
		p.Schemas = ra.schemasOf(r.Context(), p.Name, p.Submitted)
	}
	if p.Source != nil && !p.Submitted && p.Source.ValueNote == "" {
		_, p.Obstacle = p.typedRecord()
	}
	return nil
}

// NeedsPlainText reports whether the form has a decoded value, and no schema to encode it with.
func (p *actionPage) NeedsPlainText() bool {
	return p.Source != nil && p.Source.Decoded() && p.Schemas.Value.Missing
}

// typedRecord returns the record in the form. Browsers submit line breaks as CRLF.
func (p *actionPage) typedRecord() (r record.Record, err error) {
	var edited editable
	if p.Source != nil {
		edited = p.Source.editable
	}
	if key := p.Form.Get("key"); key == "" {
		r.Key = edited.KeptKey
	} else if r.Key, err = p.Schemas.Key.encode([]byte(key), schemas.Schema{}); err != nil {
		return r, fmt.Errorf("key: %w", err)
	}
	switch value := strings.ReplaceAll(p.Form.Get("value"), "\r\n", "\n"); {
	case p.Form.Has("tombstone") && value != "":
		return r, errors.New("value: a tombstone has none")
	case p.Form.Has("tombstone"):
	case p.Form.Has("decoded") && !edited.Decoded() && !p.Form.Has("plain"):
		return r, errors.New("value: the record's own schema cannot be read now, so its type is unknown; try again")
	case p.NeedsPlainText():
		return r, fmt.Errorf("value: it was decoded from a schema, but the subject %s does not exist", p.Schemas.Value.Subject)
	default:
		if r.Value, err = p.Schemas.Value.encode([]byte(value), edited.schema); err != nil {
			return r, fmt.Errorf("value: %w", err)
		}
	}
	for line := range strings.Lines(p.Form.Get("headers")) {
		if name, value, ok := strings.Cut(line, ":"); ok {
			r.Headers.Append([]byte(strings.TrimSpace(name)), []byte(strings.TrimSpace(value)))
		} else if name = strings.TrimSpace(name); name != "" {
			return r, fmt.Errorf("headers: write NAME:VALUE, not %q", name)
		}
	}
	for _, h := range edited.KeptHeaders {
		if string(h.Name.Data) != schemas.KeyHeader || p.Form.Get("key") == "" { // it describes the kept key
			r.Headers.Append(h.Name.Data, h.Value.Data)
		}
	}
	return r, nil
}

var errUntouched = errors.New("the form is empty, so nothing was sent; to send an empty record, name its partition")

// untouched reports whether the form for a new record was posted as it was opened.
func (p *actionPage) untouched() bool {
	filled := func(field string) bool { return p.Form.Get(field) != "" }
	return p.Source == nil && !p.Form.Has("tombstone") && !slices.ContainsFunc([]string{"key", "value", "headers", "partition"}, filled)
}

func (p *actionPage) produce(ctx context.Context, client kmsg.Requestor) error {
	if p.untouched() {
		return errUntouched
	}
	r, err := p.typedRecord()
	if err != nil {
		return err
	}
	return p.send(ctx, client, &r, -1)
}

// send produces a record to p.Topic. The partition is the one in the form. If the form has none, it is the argument
// partition. If that is negative too, the partitioner chooses.
func (p *actionPage) send(ctx context.Context, client kmsg.Requestor, r *record.Record, partition int32) error {
	t := p.Topic
	switch typed, err := p.number("partition"); {
	case err != nil:
		return err
	case typed >= t.Partitions:
		return fmt.Errorf("partition: %d does not exist; the topic's last partition is %d", typed, t.Partitions-1)
	case typed >= 0:
		partition = typed
	case partition < 0: // by the key's hash, as in the Java client, or else at random
		partition = int32(kgo.StickyKeyPartitioner(nil).ForTopic(t.Name).Partition(&kgo.Record{Key: r.Key}, int(t.Partitions))) // #nosec G115 -- below Partitions
	}
	var batch record.Builder
	batch.Begin(nil, record.Start{BaseTimestamp: time.Now().UnixMilli()})
	batch.Add(r)
	resp, err := (&kmsg.ProduceRequest{Version: 12, Acks: -1, TimeoutMillis: requestMillis, Topics: []kmsg.ProduceRequestTopic{
		{Topic: t.Name, TopicID: t.ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch.Finish(-1)}}},
	}}).RequestWith(userclient.ToLeaderOf(ctx, backend.Partition{Topic: t.ID, Index: partition}), client)
	if err != nil {
		return err
	} else if len(resp.Topics) == 0 {
		return errNoResult
	}
	return resultOf(resp.Topics[0].Partitions, func(stored kmsg.ProduceResponseTopicPartition) (int16, *string) {
		p.noteRecord(backend.Partition{Topic: t.ID, Index: partition}, stored.BaseOffset)
		return stored.ErrorCode, stored.ErrorMessage
	})
}

// loadResend reads the record that the URL names and, for a POST, looks up the topic in the form.
func (ra recordActions) loadResend(ctx context.Context, r *http.Request, p *actionPage) (err error) {
	p.Source, err = ra.readSource(ctx, r, p.Name)
	if err != nil {
		return err
	}
	if err := p.findTopic(ctx, ra.store); err != nil {
		return err
	}
	p.Source.Shown, err = ra.show(ctx, p.Source)
	p.Problem = p.Source.NotOriginal
	if err != nil || p.Problem != nil {
		return err
	}
	if !p.Submitted {
		p.Form.Set("topic", p.Name)
		if o := p.Source.Origin; o != nil && r.URL.Query().Get("to") == "origin" {
			p.Form.Set("topic", o.Topic)
		}
		return nil
	}
	// The permission comes first, so that a denial does not reveal whether the topic exists.
	target := strings.TrimSpace(p.Form.Get("topic"))
	if p.Problem = viewer.From(ctx).Require(ctx, kmsg.Produce, write, viewer.Topic(target)); p.Problem != nil {
		return nil
	}
	p.Topic, err = ra.store.Topic(ctx, target)
	if gone(err) {
		p.Problem, err = fmt.Errorf("topic: %q does not exist", target), nil
	}
	return err
}

func (p *actionPage) resend(ctx context.Context, client kmsg.Requestor) error {
	e := p.Source.Entry
	r := record.Record{Key: e.Key.Data, Value: e.Value.Data}
	for _, h := range e.Headers {
		r.Headers.Append(h.Name.Data, h.Value.Data)
	}
	return p.send(ctx, client, &r, p.Source.partitionIn(p.Topic))
}
