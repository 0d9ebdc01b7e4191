package observe

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
)

// This file reads the ACLs and the client quotas of both sides, and pairs them with Compare (compare.go). A run copies
// what the target lacks, and package assess reports the differences that remain. In each pair, Source or Target is nil
// if that side lacks the item.

// ACL is one access control entry with its resource.
type ACL struct {
	Resource        kmsg.ACLResourceType
	Name            string
	Pattern         kmsg.ACLResourcePatternType
	Principal, Host string
	Operation       kmsg.ACLOperation
	Permission      kmsg.ACLPermissionType
}

func (a ACL) String() string {
	return fmt.Sprintf("%v %s from %s to %v %v %v %s", a.Permission, a.Principal, a.Host, a.Operation, a.Pattern, a.Resource, a.Name)
}

// Key implements Item.
func (a ACL) Key() string {
	return fmt.Sprintf("%s%d %d %q %q %q %d %d", ACLKeyPrefix, a.Resource, a.Pattern, a.Name, a.Principal, a.Host, a.Operation, a.Permission)
}

// Content implements Item. It is empty, because all of an ACL is in its key.
func (ACL) Content() string { return "" }

// Denies reports whether it is a DENY ACL.
func (a ACL) Denies() bool { return a.Permission == kmsg.ACLPermissionTypeDeny }

// ACLDifference is how the selected ACLs of the two sides differ.
type ACLDifference struct {
	Comparison[ACL]
	MissingOnTarget, OnlyOnTarget []ACL
	// UnenforcedCount is the number of the source's ACLs that cannot be copied, because the target has no authorizer.
	UnenforcedCount int
}

// DescribeOnlyOnTarget describes the ACLs that only the target has, in order.
func (d ACLDifference) DescribeOnlyOnTarget() (names []string) {
	for _, a := range d.OnlyOnTarget {
		names = append(names, a.String())
	}
	slices.Sort(names)
	return names
}

// factOf turns the result of a request into a fact, which is unknown after an error. It returns only a fatal error.
func factOf[T any](ctx context.Context, value T, err error) (Fact[T], error) {
	switch {
	case cluster.IsFatal(ctx, err):
		return Fact[T]{}, err
	case err != nil:
		return Fact[T]{Certainty: Certainty{Since: time.Now(), Err: err}}, nil
	}
	return PresentFact(value, time.Now()), nil
}

// CompareACLs compares the ACLs. The fact is absent if the operator has chosen not to copy them.
func (o *Observer) CompareACLs(ctx context.Context, scope pair.Scope) (Fact[ACLDifference], error) {
	if o.pair.Options.SkipACLs {
		return Fact[ACLDifference]{Certainty: absent(time.Now())}, nil
	}
	d, err := o.pairACLs(ctx, scope)
	return factOf(ctx, d, cluster.WithPermissionHint(err, "DESCRIBE on the cluster"))
}

// outOfScope reports whether the ACL is about a single topic or group that is not selected for copying. An ACL with a
// prefix or a wildcard is always in scope.
func (a ACL) outOfScope(scope pair.Scope) bool {
	if a.Pattern != kmsg.ACLResourcePatternTypeLiteral || a.Name == "*" {
		return false
	}
	switch a.Resource {
	case kmsg.ACLResourceTypeTopic:
		return !scope.CoversTopicName(a.Name)
	case kmsg.ACLResourceTypeGroup:
		return !scope.CoversGroup(a.Name)
	}
	return false
}

// pairACLs lists and pairs the selected ACLs of both sides. Kafka responds with SECURITY_DISABLED if it has no
// authorizer, which is not an error here.
func (o *Observer) pairACLs(ctx context.Context, scope pair.Scope) (d ACLDifference, _ error) {
	excluded := func(a ACL) bool { return a.outOfScope(scope) }
	// A replica removes the ACLs that the source's list omits. checkingClusterID therefore makes it reject a list from
	// another cluster that has taken over the source's address.
	wanted, err := describeACLs(ctx, o.checkingClusterID(o.pair.Source))
	listed := !errors.Is(err, kerr.SecurityDisabled) // the source has an authorizer
	if listed && err != nil {
		return d, err
	}
	// A source without an authorizer has no ACLs to copy. A replica still goes on, to report the ACLs that it has
	// copied earlier and that the target still has.
	if !listed && !o.pair.Options.InGateway() {
		return d, nil
	}
	wanted = slices.DeleteFunc(wanted, excluded)
	// If there is no ACL to copy, a migration with translated offsets is done, and err is nil. With mirrors, the
	// comparison goes on, to report the ACLs that only the target has.
	if len(wanted) == 0 && !o.pair.SameOffsets() {
		return d, err
	}
	present, err := describeACLs(ctx, o.pair.Target)
	if errors.Is(err, kerr.SecurityDisabled) {
		return ACLDifference{UnenforcedCount: len(wanted)}, nil
	}
	present = slices.DeleteFunc(present, excluded)
	// Without a list from the source, it is unknown whether an ACL of the target is extra. So the result of Compare
	// records whether there was one. Identical compares two ACLs with ==.
	d.Comparison = Compare(wanted, present, listed, Identical)
	for _, s := range d.Pairs {
		if s.Target == nil {
			d.MissingOnTarget = append(d.MissingOnTarget, *s.Source)
		} else if s.Source == nil && listed {
			d.OnlyOnTarget = append(d.OnlyOnTarget, *s.Target)
		}
	}
	return d, err // err is set if the target's ACLs could not be listed
}

// describeACLs returns all ACLs of a cluster. A cluster without that API is treated like one without an authorizer.
func describeACLs(ctx context.Context, c *cluster.Cluster) (all []ACL, err error) {
	req := kmsg.NewPtrDescribeACLsRequest()
	req.ResourceType, req.ResourcePatternType = kmsg.ACLResourceTypeAny, kmsg.ACLResourcePatternTypeAny
	req.Operation, req.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	err = c.Retry(ctx, func() error {
		resp, err := req.RequestWith(ctx, c.AnyBroker())
		if cluster.Unsupported(err) {
			return kerr.SecurityDisabled
		}
		if err != nil {
			return err
		}
		for _, r := range resp.Resources {
			for _, a := range r.ACLs {
				all = append(all, ACL{r.ResourceType, r.ResourceName, r.ResourcePatternType, a.Principal, a.Host, a.Operation, a.PermissionType})
			}
		}
		return cluster.ResponseError(resp.ErrorCode, resp.ErrorMessage)
	})
	return all, err
}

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
	return kadm.AlterClientQuotaEntry{Entity: q.Entity, Ops: []kadm.AlterClientQuotaOp{{Key: q.Name, Value: q.Value, Remove: remove}}}
}

// QuotaDifference is how the quotas of the two sides differ.
type QuotaDifference struct {
	Comparison[Quota]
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
	d, err := o.pairQuotas(ctx)
	return factOf(ctx, d, cluster.WithPermissionHint(err, "DESCRIBE_CONFIGS on the cluster"))
}

// pairQuotas lists and pairs the quotas of both sides. It is not an error if the source lacks that API, but no quota
// of the target then counts as extra.
func (o *Observer) pairQuotas(ctx context.Context) (d QuotaDifference, _ error) {
	wanted, err := DescribeQuotas(ctx, o.checkingClusterID(o.pair.Source))
	listed := !cluster.Unsupported(err)
	if listed && err != nil {
		return d, err
	}
	present, err := DescribeQuotas(ctx, o.pair.Target)
	// If there is nothing to copy, it does not matter that the target's quotas cannot be read.
	if err != nil && (len(wanted) > 0 || cluster.IsFatal(ctx, err)) {
		return d, err
	}
	bothListed := listed && err == nil
	d.Comparison = Compare(wanted, present, bothListed, func(a, b Quota) bool { return a.Value == b.Value })
	for _, s := range d.Pairs {
		if s.Source != nil && !s.Equal {
			d.MissingOnTarget = append(d.MissingOnTarget, s.Source.Change(false))
		} else if s.Source == nil && listed {
			d.OnlyOnTargetCount++
		}
	}
	return d, nil
}

// DescribeQuotas returns all quotas of a cluster. It retries.
func DescribeQuotas(ctx context.Context, c *cluster.Cluster) (all []Quota, err error) {
	err = c.Retry(ctx, func() error {
		resp, err := kmsg.NewPtrDescribeClientQuotasRequest().RequestWith(ctx, c.AnyBroker())
		if err != nil {
			return err
		}
		for _, e := range resp.Entries {
			var entity kadm.ClientQuotaEntity
			for _, part := range e.Entity {
				entity = append(entity, kadm.ClientQuotaEntityComponent{Type: part.Type, Name: part.Name})
			}
			slices.SortFunc(entity, func(a, b kadm.ClientQuotaEntityComponent) int { return strings.Compare(a.Type, b.Type) })
			for _, v := range e.Values {
				all = append(all, Quota{entity, v.Key, v.Value})
			}
		}
		return cluster.ResponseError(resp.ErrorCode, resp.ErrorMessage)
	})
	return all, err
}
