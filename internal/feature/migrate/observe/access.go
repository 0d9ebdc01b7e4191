package observe

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/feature/migrate/cluster"
	"github.com/iggykafka/gateway/internal/feature/migrate/pair"
)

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

// ACLDifference is how the selected ACLs of the two sides differ.
type ACLDifference struct {
	// Missing are those that the target lacks. Extra are those that only the target has.
	Missing, Extra []ACL
	// Unenforced counts the source's if the target has no authorizer.
	Unenforced int
}

// ExtraNames describes the extra ACLs, in order.
func (d ACLDifference) ExtraNames() (names []string) {
	for _, a := range d.Extra {
		names = append(names, a.String())
	}
	slices.Sort(names)
	return names
}

// factOf returns the fact of one reading. Its error is fatal.
func factOf[T any](ctx context.Context, value T, err error) (Fact[T], error) {
	switch {
	case cluster.Fatal(ctx, err):
		return Fact[T]{}, err
	case err != nil:
		return Fact[T]{Certainty: Certainty{Since: time.Now(), Reason: err}}, nil
	}
	return Found(value, time.Now()), nil
}

// ACLs compares the ACLs, unless the options leave them out.
func (o *Observer) ACLs(ctx context.Context, scope pair.Scope) (Fact[ACLDifference], error) {
	if o.pair.Options.SkipACLs {
		return Fact[ACLDifference]{Certainty: absent(time.Now())}, nil
	}
	d, err := o.compareACLs(ctx, scope)
	return factOf(ctx, d, cluster.Needing(err, "DESCRIBE on the cluster"))
}

func (o *Observer) compareACLs(ctx context.Context, scope pair.Scope) (d ACLDifference, _ error) {
	excluded := func(a ACL) bool { // it names exactly one topic or group, which is not selected
		return a.Pattern == kmsg.ACLResourcePatternTypeLiteral && a.Name != "*" &&
			(a.Resource == kmsg.ACLResourceTypeTopic && !scope.Names(a.Name) || a.Resource == kmsg.ACLResourceTypeGroup && !scope.Group(a.Name))
	}
	wanted, err := describeACLs(ctx, o.pair.Source)
	if errors.Is(err, kerr.SecurityDisabled) {
		return d, nil
	}
	if wanted = slices.DeleteFunc(wanted, excluded); err != nil || len(wanted) == 0 && !o.pair.Same() {
		return d, err
	}
	present, err := describeACLs(ctx, o.pair.Target)
	if errors.Is(err, kerr.SecurityDisabled) {
		return ACLDifference{Unenforced: len(wanted)}, nil
	}
	present = slices.DeleteFunc(present, excluded)
	return ACLDifference{Missing: without(wanted, present), Extra: without(present, wanted)}, err
}

func without(all, others []ACL) []ACL {
	set := map[ACL]bool{}
	for _, a := range others {
		set[a] = true
	}
	return slices.DeleteFunc(slices.Clone(all), func(a ACL) bool { return set[a] })
}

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
		return cluster.Refusal(resp.ErrorCode, resp.ErrorMessage)
	})
	return all, err
}

// QuotaDifference is how the quotas of the two sides differ. Each entry has one value, so that a refusal concerns one.
type QuotaDifference struct {
	// Missing sets those that the target lacks, or has with another value. Extra removes those that only the target has.
	Missing, Extra []kadm.AlterClientQuotaEntry
}

// Quotas compares the quotas, unless the options leave them out.
func (o *Observer) Quotas(ctx context.Context) (Fact[QuotaDifference], error) {
	if o.pair.Options.SkipQuotas {
		return Fact[QuotaDifference]{Certainty: absent(time.Now())}, nil
	}
	d, err := o.compareQuotas(ctx)
	return factOf(ctx, d, cluster.Needing(err, "DESCRIBE_CONFIGS on the cluster"))
}

func (o *Observer) compareQuotas(ctx context.Context) (d QuotaDifference, _ error) {
	wanted, err := DescribeQuotas(ctx, o.pair.Source)
	if cluster.Unsupported(err) {
		return d, nil
	}
	if err != nil {
		return d, err
	}
	present, err := DescribeQuotas(ctx, o.pair.Target)
	if err != nil && (len(wanted) > 0 || cluster.Fatal(ctx, err)) {
		return d, err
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
				d.Missing = append(d.Missing, kadm.AlterClientQuotaEntry{Entity: q.Entity, Ops: []kadm.AlterClientQuotaOp{{Key: v.Key, Value: v.Value}}})
			}
			delete(only, k)
		}
	}
	for _, q := range present {
		for _, v := range q.Values {
			if _, extra := only[key{q.Entity.String(), v.Key}]; extra {
				d.Extra = append(d.Extra, kadm.AlterClientQuotaEntry{Entity: q.Entity, Ops: []kadm.AlterClientQuotaOp{{Key: v.Key, Remove: true}}})
			}
		}
	}
	return d, nil
}

// DescribeQuotas returns all quotas of a cluster, with the parts of each entity in order. It retries.
func DescribeQuotas(ctx context.Context, c *cluster.Cluster) (all kadm.DescribedClientQuotas, err error) {
	err = c.Retry(ctx, func() (err error) {
		all, err = c.Admin.DescribeClientQuotas(ctx, false, nil)
		return err
	})
	for _, q := range all {
		slices.SortFunc(q.Entity, func(a, b kadm.ClientQuotaEntityComponent) int { return strings.Compare(a.Type, b.Type) })
	}
	return all, err
}
