package console

import (
	"context"
	"fmt"
	"net/http"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/admin/internal/browse"
	"github.com/iggykafka/gateway/admin/internal/payload"
	"github.com/iggykafka/gateway/admin/internal/viewer"
	"github.com/iggykafka/gateway/core/backend"
)

type messagePage struct {
	Name string
	// Group is set if the user has come from a group's page.
	Group     string
	Row       messageRow
	Origin    *origin // nil unless the record is a dead letter
	Formats   []choice
	Plugins   []string
	Context   string // link to the list that starts with this record
	Downloads []choice
	Actions   []choice
}

// message shows one record, with higher limits than the list has.
func (c *Console) message(ctx context.Context, r *http.Request) (any, error) {
	q, err := c.messageRequest(ctx, r.URL.Query())
	if err == nil && q.values.Has("next") {
		err = c.seekRecord(ctx, &q)
	}
	if err != nil {
		return nil, err
	}
	decode, cancel := c.decoder(ctx)
	defer cancel()
	e, err := c.entry(ctx, q, browse.Query{Limits: recordLimits, Decode: decode})
	if err != nil {
		return nil, err
	}
	p := messagePage{
		Name: q.topic.Name, Group: q.values.Get("group"), Row: newMessageRow(q, e), Origin: originOf(ctx, e),
		Formats: q.formatChoices("message"), Plugins: c.Sensitive.FetchPlugins, Context: linkWith("messages", q.values),
	}
	if q.format == payload.Auto && p.Row.Value.Format == payload.Text {
		p.Row.Value = newField(e.Value, payload.JSON)
	}
	offer := func(label, part string, exists bool) {
		if exists {
			p.Downloads = append(p.Downloads, choice{Label: label, Link: linkWith("download", q.values, "part", part, "format", "", "group", "")})
		}
	}
	offer("Record as JSON", "", e.Kind == browse.Record)
	offer("Raw key", "key", e.Kind == browse.Record && e.Key.Data != nil)
	offer("Raw value", "value", e.Kind == browse.Record && e.Value.Data != nil)
	if len(c.Actions.reasonsOff()) == 0 && !q.topic.Internal {
		p.linkActions(ctx, e)
	}
	return p, nil
}

// linkActions offers what the user may do with the record.
func (p *messagePage) linkActions(ctx context.Context, e browse.Entry) {
	offer := func(label, page string, changes ...string) {
		p.Actions = append(p.Actions, choice{Label: label, Link: linkWith(page, recordQuery(p.Name, e.Partition, e.Offset), changes...)})
	}
	if p.Group != "" && viewer.May(ctx, read, viewer.Group(p.Group)) {
		offer("Skip this record", "skip-record", "name", p.Group, "topic", p.Name)
	}
	if e.Kind != browse.Record {
		return
	}
	if viewer.MayAny(ctx, write, kmsg.ACLResourceTypeTopic) {
		offer("Send again", "send-again")
	}
	if viewer.May(ctx, write, viewer.Topic(p.Name)) {
		offer("Edit and send", "produce", "source", p.Name)
	}
	if o := p.Origin; o != nil && o.Copied && viewer.May(ctx, write, viewer.Topic(o.Topic)) {
		offer("Send to "+o.Topic, "send-again", "to", "origin")
		offer("Edit and send to "+o.Topic, "produce", "source", p.Name, "name", o.Topic)
	}
}

// seekRecord moves a request on to the record that a consumer reads next from its offset. A committed
// offset is often that of a transaction marker, or of a record that compaction has removed.
func (c *Console) seekRecord(ctx context.Context, q *messageRequest) error {
	if err := q.namesRecord(); err != nil {
		return err
	}
	_, page, err := c.browse(ctx, q.topic, func() (browse.Query, error) {
		query, err := c.pageQuery(ctx, *q, nil)
		query.Limits = browse.Limits{}
		return query, err
	})
	at := slices.IndexFunc(page.Entries, func(e browse.Entry) bool { return e.Kind == browse.Record || e.Kind == browse.Unreadable })
	if len(page.Entries) > 0 { // if all are markers, the first is shown
		q.offset = page.Entries[max(at, 0)].Offset
	}
	q.values.Set("offset", fmt.Sprint(q.offset))
	q.values.Del("next")
	return err
}

func (q messageRequest) namesRecord() error {
	if q.invalid != nil || len(q.partitions) != 1 || q.start != atOffset {
		return &missing{"The URL does not name a valid partition, offset and format."}
	}
	return nil
}

// entry reads the one entry that a request names. query has its limits and its decoder.
func (c *Console) entry(ctx context.Context, q messageRequest, query browse.Query) (browse.Entry, error) {
	if err := q.namesRecord(); err != nil {
		return browse.Entry{}, err
	}
	_, page, err := c.browse(ctx, q.topic, func() (browse.Query, error) {
		stable, err := c.stable(ctx, backend.Partition{Topic: q.topic.ID, Index: q.partitions[0]})
		query.Entries, query.Partitions = 1, nil
		if stable.Start <= q.offset && q.offset < stable.End {
			stable.End = q.offset + 1
			query.Partitions = []browse.Partition{{Index: q.partitions[0], Stable: stable, Position: q.offset}}
		}
		return query, err
	})
	if err != nil {
		return browse.Entry{}, err
	}
	if len(page.Entries) == 0 {
		return browse.Entry{}, &missing{fmt.Sprintf("Partition %d has no record at offset %d. It may have been deleted, compacted or filtered out.", q.partitions[0], q.offset)}
	}
	return page.Entries[0], nil
}
