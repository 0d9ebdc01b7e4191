package partition

import (
	"context"
	"slices"
	"time"

	"github.com/iggykafka/gateway/core/backend"
)

// This file runs the audits (audit.go) of all partitions. An audit needs a poll that shows the log's start, and nobody
// polls a partition without consumers. So the topic statistics are checked for removed messages, and only the partitions
// that have some are polled.

// surveyInterval is the least time between two requests for the statistics of a topic whose number of messages has
// changed. Growth counts as a change too, because new messages can conceal in the total that others are gone.
const surveyInterval = 30 * time.Second

// survey is what AuditStarts remembers of a topic's last statistics.
type survey struct {
	at time.Time
	// messages is the topic's total number of messages, or -1 if the statistics have to be requested again.
	messages int64
	// removed has, for each partition that has been polled, the number of positions that had no message at that time.
	removed map[uint32]uint64
}

// AuditStarts looks for records that are lost at the start of a log. It sends no request for an idle topic. After an
// error, the next call tries again. Calls must not overlap.
func (l *Logs) AuditStarts(ctx context.Context) {
	for t := range l.Topics() {
		l.pollMoved(ctx, t)
		for _, p := range t.Partitions {
			if !p.Maintainable() {
				continue
			}
			// The topic's limits have been raised. After a new poll, the audit can stop allowing for the former ones.
			if audit := p.bounds.Audits.Get(); audit.Begun && audit.Outdated(time.Now()) {
				_ = p.loss.PollBounds(ctx)
			}
			_ = p.auditor.check(ctx)
		}
	}
}

// UnauditedStarts returns the partitions whose known start may have a loss that Outages does not report yet. It
// sends no request.
func (l *Logs) UnauditedStarts() (ids []backend.Partition) {
	for p := range l.all() {
		if !p.auditor.settled() {
			ids = append(ids, p.ID)
		}
	}
	return ids
}

// pollMoved polls the partitions of a topic whose statistics show that messages have been removed.
func (l *Logs) pollMoved(ctx context.Context, t *Topic) {
	last := &t.stats.survey
	if last.removed == nil {
		*last = survey{at: time.Now(), messages: -1, removed: map[uint32]uint64{}}
	}
	messages, _ := t.Totals()
	audited := func(p *Partition) bool { return p != nil && p.Maintainable() && p.bounds.Audits.Get().Begun }
	if messages == last.messages || time.Since(last.at) < surveyInterval || !slices.ContainsFunc(t.Partitions, audited) {
		return
	}
	last.at = time.Now()
	details, err := l.env.Server.Topic(ctx, t.At)
	if err != nil {
		return
	}
	last.messages = messages
	for _, d := range details.Partitions {
		p := find(t.Partitions, int64(d.Id))
		removed := d.CurrentOffset + 1 - d.MessagesCount
		// Skip a partition whose audit has not begun, that has had at most one message, or that has lost no further
		// messages since its last poll.
		if !audited(p) || d.CurrentOffset == 0 || removed == last.removed[d.Id] {
			continue
		}
		if p.loss.PollBounds(ctx) != nil {
			last.messages = -1
			continue
		}
		last.removed[d.Id] = removed
	}
}
