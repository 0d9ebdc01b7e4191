package console

import (
	"context"
	"fmt"
	"hash/crc32"
	"maps"
	"math/big"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/iggykafka/gateway/admin/internal/viewer"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
)

// An action that has succeeded redirects to its own page, with its outcome in the URL, so that the browser has no POST
// to repeat. This file turns such a URL into a message. The message has only numbers and the names of topics and configs
// that exist, so no record gets into the browser's history. The breadcrumb does show the URL's name parameter, escaped.

// redirect is the URL that a builder returns in place of a page's data.
type redirect string

func (r redirect) response() response {
	return response{status: http.StatusSeeOther, header: http.Header{"Location": {string(r)}}}
}

// These parameters hold an outcome.
const (
	// outcomeDone marks the URL of an outcome. For an action on partitions, it is their number.
	outcomeDone      = "done"
	outcomeRepeated  = "repeated"
	outcomeChecksum  = "sum"
	outcomeConfig    = "config"
	outcomeTopic     = "at-topic"
	outcomePartition = "at-partition"
	outcomeOffset    = "at-offset"
)

// outcomeURL returns the URL that shows the outcome of the action at a path.
func outcomeURL(path string, outcome url.Values) string {
	return Root + path + "?" + outcome.Encode() + "&" + outcomeChecksum + "=" + checksum(path, outcome)
}

// isOutcome reports whether a query comes from outcomeURL, so that a URL that was typed or edited reports no success.
func isOutcome(path string, query url.Values) bool {
	return query.Get(outcomeChecksum) == checksum(path, query)
}

// checksum has no secret key, because another gateway behind the same proxy must be able to show the outcome.
func checksum(path string, outcome url.Values) string {
	outcome = maps.Clone(outcome)
	outcome.Del(outcomeChecksum)
	outcome.Del(outcomeRepeated)
	return fmt.Sprint(crc32.ChecksumIEEE([]byte(path + "?" + outcome.Encode())))
}

// reporter sets p.Done and p.Next from the URL of an outcome.
type reporter func(ctx context.Context, outcome url.Values, p *actionPage)

// doneCount returns the number that an outcome is marked with.
func doneCount(outcome url.Values) int {
	n, _ := strconv.Atoi(outcome.Get(outcomeDone))
	return n
}

func backTo(view, name string) choice {
	return choice{Label: "Back to the " + view, Link: link(view, name)}
}

func (ta topicActions) reportDeleted(ctx context.Context, outcome url.Values, p *actionPage) {
	t, err := ta.store.Topic(ctx, p.Name)
	// One of several gateways can still know the deleted topic for a moment.
	p.reportDeleted(err == nil && topicNumber(t.ID) != outcome.Get(outcomeTopic))
}

func (ga groupActions) reportDeleted(ctx context.Context, _ url.Values, p *actionPage) {
	all, _ := ga.groups.allGroups(ctx) // a failure must not hide the success
	p.reportDeleted(slices.ContainsFunc(all, func(l coordinator.Listing) bool { return l.Group == p.Name }))
}

// reportDeleted describes a deletion. The browser's history can show it long afterwards, when the name is in use again.
func (p *actionPage) reportDeleted(nameInUse bool) {
	if nameInUse {
		p.Done = "This " + p.On + " exists. It was created after the deletion of an earlier one with the same name."
		p.Next = backTo(p.On, p.Name)
		return
	}
	p.Done = "The " + p.On + " was deleted."
	p.Next = choice{Label: "Back to the " + p.On + "s", Link: Root + p.On + "s"}
}

func reportEmptied(_ context.Context, _ url.Values, p *actionPage) {
	p.Done = "The topic was emptied."
	p.Next = backTo("topic", p.Name)
}

func reportPartitions(_ context.Context, outcome url.Values, p *actionPage) {
	p.Done = "The topic now has " + plural(doneCount(outcome), "partition", "partitions") + "."
	p.Next = backTo("topic", p.Name)
}

func reportReset(_ context.Context, outcome url.Values, p *actionPage) {
	p.Done = "The offsets of " + plural(doneCount(outcome), "partition", "partitions") + " were reset."
	p.Next = backTo("group", p.Name)
}

func (ta topicActions) reportCreated(ctx context.Context, outcome url.Values, p *actionPage) {
	p.Done = "The topic was created."
	p.Next = choice{Label: "Open the topic", Link: link("topic", p.Name)}
	p.Saved = ta.savedConfigs(ctx, p.Name, outcome[outcomeConfig])
}

func (ta topicActions) reportConfigs(ctx context.Context, outcome url.Values, p *actionPage) {
	p.Done = plural(len(outcome[outcomeConfig]), "config was", "configs were") + " changed."
	p.Next = backTo("topic", p.Name)
	p.Saved = ta.savedConfigs(ctx, p.Name, outcome[outcomeConfig])
}

// savedConfigs returns the named configs as the topic has them now, if the user may see them.
func (ta topicActions) savedConfigs(ctx context.Context, topic string, names []string) []configRow {
	if len(names) == 0 || !viewer.May(ctx, describeConfigs, viewer.Topic(topic)) {
		return nil
	}
	t, err := ta.store.Topic(ctx, topic)
	if err != nil { // that must not hide the success
		return nil
	}
	return slices.DeleteFunc(configsOf(ta.catalog, t).all(), func(row configRow) bool { return !slices.Contains(names, row.Name) })
}

func (ra recordActions) reportStored(ctx context.Context, outcome url.Values, p *actionPage) {
	at, ok := recordIn(ctx, ra.store, outcome)
	if !ok {
		return
	}
	p.Done = fmt.Sprintf("The record was stored in partition %d at offset %d", at.partition, at.offset)
	if at.topic != "" {
		p.Done += " of the topic " + at.topic
	}
	p.Done += "."
	p.Next = at.linkOr(ctx, "Open the record", backTo("topic", p.Name))
}

func (ga groupActions) reportSkipped(ctx context.Context, outcome url.Values, p *actionPage) {
	at, ok := recordIn(ctx, ga.store, outcome)
	if !ok {
		return
	}
	p.Done = fmt.Sprintf("The record was skipped. When you start the group's members, they continue at offset %d of partition %d.", at.offset+1, at.partition)
	p.Next = at.linkOr(ctx, "Open the skipped record", backTo("group", p.Name))
}

// topicNumber returns a topic's ID as a decimal number. The URL of an outcome identifies the topic of a record by that,
// and the message gets the name from the topics that exist.
func topicNumber(id [16]byte) string { return new(big.Int).SetBytes(id[:]).String() }

// noteRecord adds the record that an action has stored or skipped to its outcome.
func (p *actionPage) noteRecord(in backend.Partition, offset int64) {
	p.outcome.Set(outcomeTopic, topicNumber(in.Topic))
	p.outcome.Set(outcomePartition, fmt.Sprint(in.Index))
	p.outcome.Set(outcomeOffset, fmt.Sprint(offset))
}

// recordAt is the record of an outcome.
type recordAt struct {
	topic     string // "" if it is unknown
	partition int32
	offset    int64
}

// recordIn reads what noteRecord has added to an outcome.
func recordIn(ctx context.Context, store Store, outcome url.Values) (_ recordAt, ok bool) {
	partition, partitionErr := strconv.ParseInt(outcome.Get(outcomePartition), 10, 32)
	offset, offsetErr := strconv.ParseInt(outcome.Get(outcomeOffset), 10, 64)
	if partitionErr != nil || offsetErr != nil {
		return recordAt{}, false
	}
	at := recordAt{partition: int32(partition), offset: offset}
	all, _ := store.AllTopics(ctx) // a failure only costs the name, and must not hide the success
	i := slices.IndexFunc(all, func(t backend.Topic) bool { return topicNumber(t.ID) == outcome.Get(outcomeTopic) })
	if i >= 0 && viewer.May(ctx, describe, viewer.Topic(all[i].Name)) {
		at.topic = all[i].Name
	}
	return at, true
}

// linkOr returns a link to the record if the user may open it, and otherwise the fallback.
func (at recordAt) linkOr(ctx context.Context, label string, fallback choice) choice {
	if at.topic == "" || !viewer.May(ctx, read, viewer.Topic(at.topic)) {
		return fallback
	}
	return choice{Label: label, Link: linkWith("message", recordQuery(at.topic, at.partition, at.offset))}
}
