package console

import (
	"context"
	"net/http"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/admin/internal/browse"
	"github.com/iggykafka/gateway/admin/internal/viewer"
)

type messagePage struct {
	Name string
	// Group is set if the user has come from a group's page.
	Group  string
	Row    messageRow
	Origin *origin // nil unless the record is a dead letter
	// NotOriginal is set if the user has come from a dead letter that is about another record.
	NotOriginal error
	Formats     []choice
	Plugins     []string
	Context     string // link to the list that starts with this record
	Downloads   []choice
	Actions     []actionLink
	// RetryLink leads to the retry of the job, if the record is a share group's dead letter.
	RetryLink string
}

// message shows one record, with higher limits than the list has.
func (mp messagePages) message(ctx context.Context, r *http.Request) (any, error) {
	q, err := mp.records.messageRequest(ctx, r.URL.Query())
	if err == nil && q.values.Has("next") {
		err = mp.records.seekRecord(ctx, &q)
	}
	if err != nil {
		return nil, err
	}
	decode, cancel := mp.records.decoder(ctx, q.topic.Name)
	defer cancel()
	e, err := mp.records.entry(ctx, q, browse.Query{Limits: recordLimits, Decode: decode})
	if err != nil {
		return nil, err
	}
	p := messagePage{
		Name: q.topic.Name, Group: q.values.Get("group"), Row: newMessageRow(q, e), Origin: originOf(ctx, e), NotOriginal: checkOriginal(q.values, e),
		Formats: q.formatChoices("message"), Plugins: mp.plugins, Context: linkWith("messages", q.values),
	}
	offer := func(label, part string, exists bool) {
		if exists {
			p.Downloads = append(p.Downloads, choice{Label: label, Link: linkWith("download", q.values, "part", part, "format", "", "group", "")})
		}
	}
	offer("Record as JSON", "", e.Kind == browse.Record)
	offer("Raw key", "key", e.Kind == browse.Record && e.Key.Data != nil)
	offer("Raw value", "value", e.Kind == browse.Record && e.Value.Data != nil)
	if mp.menu.on() && !q.topic.Internal {
		p.linkActions(ctx, e, mp.menu.isProtected(q.topic))
	}
	return p, nil
}

// linkActions offers what the user may do with the record. A protected topic accepts no records.
func (p *messagePage) linkActions(ctx context.Context, e browse.Entry, protected bool) {
	offer := func(label, page string, changes ...string) {
		p.Actions = append(p.Actions, actionLink{Label: label, Link: linkWith(page, recordQuery(p.Name, e.Partition, e.Offset), changes...)})
	}
	if p.Group != "" && viewer.May(ctx, read, viewer.Group(p.Group)) {
		offer("Skip this record", "skip-record", "name", p.Group, "topic", p.Name)
	}
	if e.Kind != browse.Record {
		return
	}
	resend, edit := "Send again", "Edit and send"
	if o := p.Origin; o != nil && o.Topic != p.Name {
		p.Actions = append(p.Actions, o.retries(ctx, recordQuery(p.Name, e.Partition, e.Offset))...)
		p.RetryLink = o.retryLink(ctx)
		resend, edit = "Copy this dead letter", "Edit a copy of this dead letter"
	}
	if viewer.MayAny(ctx, write, kmsg.ACLResourceTypeTopic) {
		offer(resend, "send-again")
	}
	if !protected && viewer.May(ctx, write, viewer.Topic(p.Name)) {
		offer(edit, "produce", "source", p.Name)
	}
}

// namesRecord returns an error unless the request is valid, and names one partition and an offset.
func (q messageRequest) namesRecord() error {
	if q.invalid != nil || len(q.partitions) != 1 || q.start != atOffset {
		return &missing{"The URL does not name a valid partition, offset and format."}
	}
	return nil
}
