package console

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/topics/recordage"
)

// This file finds out whether a change of configs would delete stored records, so that the form can ask first.

// expiringSoon is how long before its expiry a record already counts as deleted by a shorter retention.
const expiringSoon = time.Minute

// lossQuestion is the problem of a form whose changes need the user's consent.
type lossQuestion struct {
	// Reasons says for each config what it would delete.
	Reasons []string
	// Consent is the value of the field that agrees. It differs for other changes, so that those are asked about again.
	Consent string
}

func (q *lossQuestion) Error() string { return strings.Join(q.Reasons, " ") }

// Question returns what the form asks before it saves, or nil.
func (p *actionPage) Question() *lossQuestion {
	q, _ := errors.AsType[*lossQuestion](p.Problem)
	return q
}

// cleanupConfigs has the configs by which a topic loses records.
type cleanupConfigs struct{ policy, age, size configRow }

func (ta topicActions) cleanupOf(t backend.Topic) cleanupConfigs {
	rows := map[string]configRow{}
	for _, row := range configsOf(ta.catalog, t).all() {
		rows[row.Name] = row
	}
	return cleanupConfigs{policy: rows["cleanup.policy"], age: rows["retention.ms"], size: rows["retention.bytes"]}
}

func (c cleanupConfigs) compacts() bool { return strings.Contains(c.policy.Value, "compact") }

// limit returns the value of c.age or c.size, if it limits what the topic keeps.
func (c cleanupConfigs) limit(row configRow) (_ int64, ok bool) {
	n, err := strconv.ParseInt(row.Value, 10, 64)
	return n, err == nil && n >= 0 && strings.Contains(c.policy.Value, "delete")
}

// withChanges returns a topic as it would be after a change of its configs.
func withChanges(t backend.Topic, changes []configChange) backend.Topic {
	overrides := map[string]string{}
	maps.Copy(overrides, t.Overrides)
	for _, change := range changes {
		if change.Op == kmsg.IncrementalAlterConfigOpDelete {
			delete(overrides, change.Name)
		} else {
			overrides[change.Name] = *change.Value
		}
	}
	t.Overrides = overrides
	return t
}

// askAboutLoss returns a *lossQuestion if the changes would delete stored records, and the form does not consent yet.
// Where it cannot find out, it asks too.
func (ta topicActions) askAboutLoss(ctx context.Context, p *actionPage, changes []configChange) error {
	before, after := ta.cleanupOf(p.Topic), ta.cleanupOf(withChanges(p.Topic, changes))
	q := &lossQuestion{Consent: fmt.Sprint(after.policy.Value, " ", after.age.Value, " ", after.size.Value)}
	if p.Form.Get("consent") == q.Consent {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, pageTimeout)
	defer cancel()
	check := func(row configRow, what string, deletes bool, err error) {
		if err != nil {
			q.Reasons = append(q.Reasons, fmt.Sprintf("With a %s of %s, the topic may lose %s. The console cannot tell whether it has any.", row.Name, row.Shown(), what))
		} else if deletes {
			q.Reasons = append(q.Reasons, fmt.Sprintf("With a %s of %s, the topic loses %s.", row.Name, row.Shown(), what))
		}
	}
	age, limited := after.limit(after.age)
	if old, wasLimited := before.limit(before.age); limited && (!wasLimited || age < old) {
		deletes, err := ta.hasRecordsBefore(ctx, p.Topic, time.Now().Add(expiringSoon).UnixMilli()-age)
		_, onIggy := backend.As[backend.TopicFormats](ta.store) // Iggy counts from a record's append
		what := "its records whose timestamps are older than that"
		switch {
		case onIggy:
			what = "its records that were written longer ago than that"
		case recordage.KeepsForAWeek(age):
			what += ", once they have been stored for a week"
		}
		if onIggy && deletes && age > expiringSoon.Milliseconds() {
			err = errAppendTimeUnknown
		}
		check(after.age, what, deletes, err)
	}
	size, limited := after.limit(after.size)
	if old, wasLimited := before.limit(before.size); limited && (!wasLimited || size < old) {
		sizes, err := ta.store.Sizes(ctx, p.Topic.ID)
		exceeds := slices.ContainsFunc(sizes, func(stored int64) bool { return stored > size || stored < 0 })
		check(after.size, "the oldest records of each partition that is larger", exceeds, err)
	}
	if after.compacts() && !before.compacts() {
		deletes, err := ta.anyPartition(ctx, p.Topic, func(context.Context, backend.Partition, backend.Bounds) (bool, error) { return true, nil })
		check(after.policy, "all but the last record of each key", deletes, err)
	}
	if len(q.Reasons) == 0 {
		return nil
	}
	return q
}

// errAppendTimeUnknown is for records with old timestamps, which may have been written at any time since.
var errAppendTimeUnknown = errors.New("the time of the append is unknown")

// hasRecordsBefore reports whether a partition of the topic begins with a record from before a time.
func (ta topicActions) hasRecordsBefore(ctx context.Context, t backend.Topic, ms int64) (bool, error) {
	return ta.anyPartition(ctx, t, func(ctx context.Context, p backend.Partition, bounds backend.Bounds) (bool, error) {
		firstKept, err := offsetAt(ctx, ta.store, p, ms, bounds.End)
		return firstKept > bounds.Start, err
	})
}

// errFound ends a search of partitions. It is not a failure.
var errFound = errors.New("found")

// anyPartition reports whether a condition holds for one of the topic's partitions that have records.
func (ta topicActions) anyPartition(ctx context.Context, t backend.Topic, holds func(context.Context, backend.Partition, backend.Bounds) (bool, error)) (bool, error) {
	err := each(ctx, int(t.Partitions), func(ctx context.Context, i int) error {
		p := backend.Partition{Topic: t.ID, Index: int32(i)} // #nosec G115 -- below Partitions
		bounds, err := ta.store.Bounds(ctx, p)
		if err != nil || bounds.Start == bounds.End {
			return err
		}
		found, err := holds(ctx, p, bounds)
		if found && err == nil {
			return errFound
		}
		return err
	})
	if errors.Is(err, errFound) {
		return true, nil
	}
	return false, err
}
