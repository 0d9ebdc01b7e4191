package observe

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// This file compares the client quotas of both sides. A run copies what the target lacks, and package assess reports the
// differences that remain.

// Quota is one limit, such as producer_byte_rate, of one entity, such as a user. The entity's components are sorted by
// type, so that both sides have the same Key.
type Quota struct {
	Entity kadm.ClientQuotaEntity
	Name   string
	Value  float64
}

// Key implements Item.
func (q Quota) Key() string {
	key := QuotaKeyPrefix + q.Name
	for _, part := range q.Entity {
		key += " " + part.Type
		if part.Name != nil {
			key += "=" + strconv.Quote(*part.Name)
		}
	}
	return key
}

// Content implements Item.
func (q Quota) Content() string { return fmt.Sprint(q.Value) }

func (q Quota) String() string {
	return fmt.Sprintf("%s=%s of %v", q.Name, strconv.FormatFloat(q.Value, 'f', -1, 64), q.Entity)
}

// Change returns the change that sets or removes the quota.
func (q Quota) Change(remove bool) kadm.AlterClientQuotaEntry {
	op := kadm.AlterClientQuotaOp{Key: q.Name, Value: q.Value, Remove: remove}
	return kadm.AlterClientQuotaEntry{Entity: q.Entity, Ops: []kadm.AlterClientQuotaOp{op}}
}

// QuotaDifference is how the quotas of the two sides differ.
type QuotaDifference struct {
	Comparison[Quota] // has Pairs, in which Source or Target is nil if that side lacks the quota
	// MissingOnTarget are the changes that set the quotas which the target lacks, or has with another value. Each
	// change sets a single value, so that the target's refusal of one does not affect the others.
	MissingOnTarget []kadm.AlterClientQuotaEntry
	// OnlyOnTargetCount is the number of quotas that only the target has.
	OnlyOnTargetCount int
}

// CompareQuotas compares the quotas. The fact is absent if the operator has chosen not to copy them.
func (o *Observer) CompareQuotas(ctx context.Context) (Fact[QuotaDifference], error) {
	if o.pair.Options.SkipQuotas {
		return Fact[QuotaDifference]{Certainty: absent(time.Now())}, nil
	}
	difference, err := o.pairQuotas(ctx)
	return factOrFatal(ctx, difference, cluster.WithPermissionHint(err, "DESCRIBE_CONFIGS on the cluster"))
}

// pairQuotas lists and pairs the quotas of both sides. It is not an error if the source lacks that API, but no quota
// of the target then counts as extra.
func (o *Observer) pairQuotas(ctx context.Context) (difference QuotaDifference, _ error) {
	// A replica removes from the target the quotas that the source's list omits. It checks the cluster ID in case
	// another cluster has taken over the source's address.
	source, sourceErr := DescribeQuotas(ctx, o.checkingClusterID(o.pair.Source))
	sourceListed := sourceErr == nil
	if !sourceListed && !cluster.Unsupported(sourceErr) {
		return difference, sourceErr
	}
	target, targetErr := DescribeQuotas(ctx, o.pair.Target)
	// If there is nothing to copy, it does not matter that the target's quotas cannot be read.
	if targetErr != nil && (len(source) > 0 || cluster.IsFatal(ctx, targetErr)) {
		return difference, targetErr
	}
	bothListed := sourceListed && targetErr == nil // only then can the comparison show that a quota is extra
	difference.Comparison = Compare(source, target, bothListed, func(a, b Quota) bool { return a.Value == b.Value })
	for _, quota := range difference.Pairs {
		switch {
		case quota.Source != nil && !quota.Equal:
			difference.MissingOnTarget = append(difference.MissingOnTarget, quota.Source.Change(false)) // sets it
		case quota.Source == nil && sourceListed:
			difference.OnlyOnTargetCount++
		}
	}
	return difference, nil
}

// DescribeQuotas returns all quotas of a cluster. It retries.
func DescribeQuotas(ctx context.Context, side *cluster.Cluster) (all []Quota, err error) {
	err = side.Retry(ctx, func() error {
		resp, err := kmsg.NewPtrDescribeClientQuotasRequest().RequestWith(ctx, side.AnyBroker())
		if err != nil {
			return err
		}
		for _, entry := range resp.Entries {
			var entity kadm.ClientQuotaEntity
			for _, part := range entry.Entity {
				entity = append(entity, kadm.ClientQuotaEntityComponent{Type: part.Type, Name: part.Name})
			}
			slices.SortFunc(entity, func(a, b kadm.ClientQuotaEntityComponent) int { return strings.Compare(a.Type, b.Type) })
			for _, limit := range entry.Values {
				all = append(all, Quota{entity, limit.Key, limit.Value})
			}
		}
		return cluster.ResponseError(resp.ErrorCode, resp.ErrorMessage)
	})
	return all, err
}
