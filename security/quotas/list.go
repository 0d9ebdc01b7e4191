package quotas

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/core/security"
)

// This file implements DescribeClientQuotas and AlterClientQuotas. An entity says whom a quota
// applies to. It maps entity types (user, client-id, ip) to names, where a nil name means the
// default.

// DescribeQuotas implements security.QuotaList. The returned entries share their maps with q, so
// the caller must not modify them.
func (q *Quotas) DescribeQuotas(ctx context.Context, filters []security.QuotaFilter, strict bool) ([]security.QuotaEntry, error) {
	// Wait for any reload of changes that were made through another gateway.
	if err := q.reloader.Await(ctx); err != nil {
		return nil, err
	}
	var matched []security.QuotaEntry
	q.mu.RLock()
	for _, e := range q.list {
		if matches(e.Entity, filters, strict) {
			matched = append(matched, e)
		}
	}
	q.mu.RUnlock()
	slices.SortFunc(matched, func(a, b security.QuotaEntry) int { return compare(a.Entity, b.Entity) })
	return matched, nil
}

// matches reports whether an entity matches every filter. If strict is set, the
// entity must also have no entity types besides those in the filters.
func matches(e security.QuotaEntity, filters []security.QuotaFilter, strict bool) bool {
	if strict && len(e) != len(filters) {
		return false
	}
	for _, f := range filters {
		value, has := e[f.Type]
		if !has || !f.Any && compareNames(value, f.Value) != 0 {
			return false
		}
	}
	return true
}

// compareNames orders the names of entities, the default first.
func compareNames(a, b *string) int {
	switch {
	case a == b:
		return 0
	case a == nil:
		return -1
	case b == nil:
		return 1
	}
	return strings.Compare(*a, *b)
}

// compare orders entities: by their types, then by their names, defaults first.
func compare(a, b security.QuotaEntity) int {
	types := slices.Sorted(maps.Keys(a))
	order := slices.Compare(types, slices.Sorted(maps.Keys(b)))
	for _, entityType := range types {
		order = cmp.Or(order, compareNames(a[entityType], b[entityType]))
	}
	return order
}

// AlterQuotas implements security.QuotaList. The valid changes are stored
// atomically. Changes to the same entity apply in order. A change that would
// exceed quotas.max_quotas is rejected. If the outcome of the write is unknown,
// the changes take effect once a reload shows that they were stored.
func (q *Quotas) AlterQuotas(ctx context.Context, changes []security.QuotaChange, validateOnly bool) []error {
	// Lock brings q.list up to date, and keeps reloads from changing it until Unlock.
	if err := q.reloader.Lock(ctx); err != nil {
		return slices.Repeat([]error{err}, len(changes))
	}
	defer q.reloader.Unlock()
	errs := make([]error, len(changes))
	list := map[string]security.QuotaEntry{}
	maps.Copy(list, q.list)
	writes := map[string][]byte{} // the backend entries to write; a nil value deletes one
	for i, c := range changes {
		if errs[i] = Check(c); errs[i] != nil {
			continue
		}
		name := nameOf(c.Entity) // the name of the entity's backend entry
		before := list[name]
		after := withChange(before, c)
		switch {
		case maps.Equal(before.Values, after.Values): // nothing changes
		case len(after.Values) == 0:
			delete(list, name)
			writes[name] = nil
		case len(before.Values) == 0 && q.config.MaxQuotas > 0 && len(list) >= q.config.MaxQuotas:
			errs[i] = security.Refuse(kerr.PolicyViolation, "Quotas are already set for %d entities; quotas.max_quotas is %d.", len(list), q.config.MaxQuotas)
		default:
			list[name], writes[name] = after, mustJSON(after.Values)
		}
	}
	if validateOnly || len(writes) == 0 {
		return errs
	}
	if err := q.entries.ChangeEntries(ctx, kind, writes); err != nil {
		// If the outcome of the write is unknown, this starts a reload.
		q.reloader.Ended(err)
		for i := range errs {
			if errs[i] == nil {
				errs[i] = fmt.Errorf("store the quotas: %w", err)
			}
		}
		return errs
	}
	q.publish(list) // puts the quotas into effect
	return errs
}

// withChange returns a copy of an entry with a change applied.
func withChange(e security.QuotaEntry, c security.QuotaChange) security.QuotaEntry {
	after := security.QuotaEntry{Entity: maps.Clone(c.Entity), Values: security.QuotaValues{}}
	maps.Copy(after.Values, e.Values)
	for key, value := range c.Values {
		if value == nil {
			delete(after.Values, key)
		} else {
			after.Values[key] = *value
		}
	}
	return after
}
