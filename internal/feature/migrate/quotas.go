package migrate

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/internal/feature/migrate/cluster"
)

const quotaSubject = "quotas"

// missingQuotas returns the quotas that the target lacks, one in each entry, so that a refusal concerns one.
func (m *Migration) missingQuotas(ctx context.Context, f *findings) ([]kadm.AlterClientQuotaEntry, error) {
	if m.options.SkipQuotas {
		return nil, nil
	}
	missing, err := m.compareQuotas(ctx, f)
	if err != nil && !fatal(ctx, err) {
		f.add(Error, quotaSubject, "they cannot be copied: %v; --skip-quotas leaves them out", needing(err, "DESCRIBE_CONFIGS on the cluster"))
		return nil, nil
	}
	return missing, err
}

func (m *Migration) compareQuotas(ctx context.Context, f *findings) (missing []kadm.AlterClientQuotaEntry, err error) {
	wanted, err := describeQuotas(ctx, m.source)
	if unsupported(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	present, err := describeQuotas(ctx, m.target)
	if err != nil && (len(wanted) > 0 || fatal(ctx, err)) {
		return nil, err
	}
	type key struct{ entity, name string }
	only := map[key]float64{} // on the target
	for _, q := range present {
		for _, v := range q.Values {
			only[key{q.Entity.String(), v.Key}] = v.Value
		}
	}
	for _, q := range wanted {
		for _, v := range q.Values {
			k := key{q.Entity.String(), v.Key}
			if value, exists := only[k]; !exists || value != v.Value {
				missing = append(missing, kadm.AlterClientQuotaEntry{Entity: q.Entity, Ops: []kadm.AlterClientQuotaOp{{Key: v.Key, Value: v.Value}}})
			}
			delete(only, k)
		}
	}
	if len(only) > 0 {
		f.add(Warning, quotaSubject, "the target keeps %d that the source does not have", len(only))
	}
	return missing, nil
}

func describeQuotas(ctx context.Context, c *cluster.Cluster) (all kadm.DescribedClientQuotas, err error) {
	err = c.Retry(ctx, func() (err error) {
		all, err = c.Admin.DescribeClientQuotas(ctx, false, nil)
		return err
	})
	for _, q := range all {
		slices.SortFunc(q.Entity, func(a, b kadm.ClientQuotaEntityComponent) int { return strings.Compare(a.Type, b.Type) })
	}
	return all, err
}

// limitsCopy reports whether an entity's quotas may apply to the migration on the target.
func (m *Migration) limitsCopy(entity kadm.ClientQuotaEntity) bool {
	clientID, _ := m.target.Client.OptValue(kgo.ClientID).(string)
	own := map[string]string{"user": cmp.Or(m.options.TargetUser, "ANONYMOUS"), "client-id": clientID, "ip": "*"}
	return !slices.ContainsFunc(entity, func(c kadm.ClientQuotaEntityComponent) bool {
		return c.Name != nil && !match(own[c.Type], *c.Name)
	})
}

// unfinished reports whether a topic that a cluster has is still being copied.
func (m *Migration) unfinished(on cluster.Metadata) bool {
	for name, t := range m.state().Topics {
		if _, exists := on.Topics[name]; exists && !t.Applied {
			return true
		}
	}
	return false
}

// copyQuotas sets the quotas that the target lacks. While a topic is unfinished, it leaves out those
// that would throttle the copy.
func (m *Migration) copyQuotas(ctx context.Context, source cluster.Metadata, f *findings) (accepted int, err error) {
	quotas, err := m.missingQuotas(ctx, f)
	if err != nil {
		return 0, err
	}
	all := len(quotas)
	if m.unfinished(source) {
		quotas = slices.DeleteFunc(quotas, func(q kadm.AlterClientQuotaEntry) bool { return m.limitsCopy(q.Entity) })
	}
	if len(quotas) < all {
		f.add(Warning, quotaSubject, "%d could throttle the migration, so finish sets them once every topic is finished", all-len(quotas))
	}
	return m.alterQuotas(ctx, m.target.Admin.AlterClientQuotas, quotas, f)
}

// alterQuotas sets or validates quotas, and counts those that the target accepts.
func (m *Migration) alterQuotas(ctx context.Context,
	alter func(context.Context, []kadm.AlterClientQuotaEntry) (kadm.AlteredClientQuotas, error), quotas []kadm.AlterClientQuotaEntry, f *findings,
) (accepted int, err error) {
	for _, q := range quotas {
		switch err := m.target.Retry(ctx, func() error {
			altered, err := alter(ctx, []kadm.AlterClientQuotaEntry{q})
			if err != nil || len(altered) == 0 {
				return err
			}
			return refusal(altered[0].Err, altered[0].ErrMessage)
		}); {
		case fatal(ctx, err):
			return accepted, err
		case err != nil:
			f.add(Error, quotaSubject, "%s of %v is not copied: %v; --skip-quotas leaves quotas out", q.Ops[0].Key, q.Entity, needing(err, "ALTER_CONFIGS on the cluster"))
		default:
			accepted++
		}
	}
	return accepted, nil
}

// batchLimit returns a size of batches that every consumer's quota admits. Kafka never delivers a batch
// above ten seconds' worth. It also reports the target's quotas that may slow the copy down.
func (m *Migration) batchLimit(ctx context.Context, f *findings) (int, error) {
	const seconds, producersDefault = 5, 16 << 10
	limit := float64(maxBatchBytes)
	for _, c := range []*cluster.Cluster{m.source, m.target} {
		quotas, err := describeQuotas(ctx, c)
		if fatal(ctx, err) {
			return 0, err
		}
		for _, q := range quotas {
			for _, v := range q.Values {
				if v.Key == "consumer_byte_rate" {
					limit = min(limit, seconds*v.Value)
				}
				if v.Key == "producer_byte_rate" && c == m.target && m.limitsCopy(q.Entity) {
					f.add(Warning, quotaSubject, "the target's %s of %v may throttle the copy", v.Key, q.Entity)
				}
			}
		}
	}
	return int(max(limit, producersDefault)), nil
}
