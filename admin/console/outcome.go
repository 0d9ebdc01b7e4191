package console

import (
	"context"
	"fmt"
	"math/big"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/iggykafka/gateway/admin/internal/viewer"
	"github.com/iggykafka/gateway/core/backend"
)

// A browser that reloads the response to a POST repeats that POST. That would store a record twice, or
// delete the records that have arrived since a topic was emptied. Such actions therefore redirect to their
// own page, with their outcome in its URL. The outcome has only numbers, so no record gets into the
// browser's history, and no link can put its own text on the page.

// redirect is the URL that a builder returns in place of a page's data.
type redirect string

func (r redirect) response() response {
	return response{status: http.StatusSeeOther, header: http.Header{"Location": {string(r)}}}
}

// These parameters hold an outcome.
const (
	emptied         = "emptied"
	storedTopic     = "stored-topic"
	storedPartition = "stored-partition"
	storedOffset    = "stored-offset"
)

// topicNumber returns a topic's ID as a decimal number.
func topicNumber(t backend.Topic) string { return new(big.Int).SetBytes(t.ID[:]).String() }

// storedAt returns the outcome of sending a record to p.Topic, which need not be the topic of the page.
func (p *actionPage) storedAt(partition int32, offset int64) url.Values {
	outcome := url.Values{storedPartition: {fmt.Sprint(partition)}, storedOffset: {fmt.Sprint(offset)}}
	if p.Topic.Name != p.Name {
		outcome.Set(storedTopic, topicNumber(p.Topic))
	}
	return outcome
}

// showStored sets p.Done and p.Next if the URL has the outcome of sending a record.
func (p *actionPage) showStored(ctx context.Context, store Store, query url.Values) {
	partition, partitionErr := strconv.ParseInt(query.Get(storedPartition), 10, 32)
	offset, offsetErr := strconv.ParseInt(query.Get(storedOffset), 10, 64)
	if p.Submitted || partitionErr != nil || offsetErr != nil {
		return
	}
	p.Done = fmt.Sprintf("The record was stored in partition %d at offset %d.", partition, offset)
	p.Next = choice{Label: "Back to the topic", Link: link("topic", p.Name)}
	topic := p.Name
	if number := query.Get(storedTopic); number != "" {
		all, _ := store.AllTopics(ctx) // a failure only costs the link, and must not hide the success
		i := slices.IndexFunc(all, func(t backend.Topic) bool { return topicNumber(t) == number })
		if i < 0 {
			return
		}
		topic = all[i].Name
	}
	if viewer.May(ctx, read, viewer.Topic(topic)) {
		p.Next = choice{Label: "Open the record", Link: linkWith("message", recordQuery(topic, int32(partition), offset))}
	}
}
