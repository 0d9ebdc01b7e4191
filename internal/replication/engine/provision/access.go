package provision

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
)

// AddACLs creates the missing ACLs on the target, and returns how many it has created. It overwrites missing. It
// returns only a fatal error, and adds any other to f.
func (t Target) AddACLs(ctx context.Context, missing []observe.ACL, f *assess.Findings) (added int, _ error) {
	// Denials first, so that neither an interruption nor a refusal leaves more allowed than on the source.
	denials := slices.DeleteFunc(slices.Clone(missing), func(a observe.ACL) bool { return !a.Denies() })
	allowances := slices.DeleteFunc(missing, observe.ACL.Denies)
	for _, acls := range [][]observe.ACL{denials, allowances} {
		for chunk := range slices.Chunk(acls, aclsPerRequest) {
			created, err := t.createACLs(ctx, chunk, f)
			added += created
			if cluster.IsFatal(ctx, err) {
				return added, err
			} else if err != nil {
				f.Add(assess.Error, assess.ACLSubject, "they cannot be copied: %v", cluster.WithPermissionHint(err, "ALTER on the cluster"))
				return added, nil
			}
		}
		if added < len(denials) {
			f.Add(assess.Error, assess.ACLSubject, "no ALLOW ACL is copied, because a DENY ACL is refused")
			break
		}
	}
	return added, nil
}

const aclsPerRequest = 1000

// createACLs sends one request, and adds a finding for each ACL that the target refuses.
func (t Target) createACLs(ctx context.Context, acls []observe.ACL, f *assess.Findings) (created int, err error) {
	req := kmsg.NewPtrCreateACLsRequest()
	for _, a := range acls {
		req.Creations = append(req.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType: a.Resource, ResourceName: a.Name, ResourcePatternType: a.Pattern,
			Principal: a.Principal, Host: a.Host, Operation: a.Operation, PermissionType: a.Permission,
		})
	}
	err = t.Pair.Target.Retry(ctx, func() error {
		resp, err := req.RequestWith(ctx, t.Pair.Target.Client)
		if err != nil {
			return err
		}
		created = 0
		for i, r := range resp.Results[:min(len(resp.Results), len(acls))] {
			switch err := cluster.ResponseError(r.ErrorCode, r.ErrorMessage); {
			case cluster.IsTemporary(err), errors.Is(err, kerr.ClusterAuthorizationFailed):
				return err
			case err != nil:
				f.Add(assess.Error, assess.ACLSubject, "%v is refused: %v; --skip-acls leaves ACLs out", acls[i], err)
			default:
				created++
			}
		}
		return nil
	})
	return created, err
}

// MayThrottleCopy reports whether an entity's quotas on the target may apply to the run's own client. No quota applies
// to a run inside the target gateway.
func (t Target) MayThrottleCopy(entity kadm.ClientQuotaEntity) bool {
	clientID, _ := t.Pair.Target.Client.OptValue(kgo.ClientID).(string)
	// These are the run's own names, by the type of a component. Its IP address is unknown, and so matches any.
	own := map[string]string{"user": cmp.Or(t.Pair.Options.TargetUser, "ANONYMOUS"), "client-id": clientID, "ip": "*"}
	namesAnotherClient := func(c kadm.ClientQuotaEntityComponent) bool {
		return c.Name != nil && !pair.Match(own[c.Type], *c.Name) // a nil Name is the default for all clients
	}
	return !t.Pair.Options.InGateway() && !slices.ContainsFunc(entity, namesAnotherClient)
}

// AlterQuotas sets or validates quotas, and counts those that the target accepts.
func (t Target) AlterQuotas(ctx context.Context, alter quotaAlterer, quotas []kadm.AlterClientQuotaEntry, f *assess.Findings) (accepted int, err error) {
	for _, q := range quotas {
		switch err := t.alterQuota(ctx, alter, q); {
		case cluster.IsFatal(ctx, err):
			return accepted, err
		case err != nil:
			f.Add(assess.Error, assess.QuotaSubject, "%s of %v is not copied: %v; --skip-quotas leaves quotas out", q.Ops[0].Key, q.Entity, cluster.WithPermissionHint(err, "ALTER_CONFIGS on the cluster"))
		default:
			accepted++
		}
	}
	return accepted, nil
}

// BatchLimit returns the size up to which a run may build batches: at most largest, and small enough for every
// consumer's quota on either side. Kafka never delivers a batch above ten seconds' worth of the quota, so the limit is
// five seconds' worth, but at least a producer's default batch size. It also warns of the target's quotas that may slow
// the copy down.
func (t Target) BatchLimit(ctx context.Context, largest int, f *assess.Findings) (int, error) {
	const seconds, producersDefault = 5, 16 << 10
	limit := float64(largest)
	for _, c := range []*cluster.Cluster{t.Pair.Source, t.Pair.Target} {
		quotas, err := observe.DescribeQuotas(ctx, c)
		if cluster.IsFatal(ctx, err) {
			return 0, err
		}
		for _, q := range quotas {
			if q.Name == "consumer_byte_rate" {
				limit = min(limit, seconds*q.Value)
			}
			if q.Name == "producer_byte_rate" && c == t.Pair.Target && t.MayThrottleCopy(q.Entity) {
				f.Add(assess.Warning, assess.QuotaSubject, "the target's %s of %v may throttle the copy", q.Name, q.Entity)
			}
		}
	}
	return int(max(limit, producersDefault)), nil
}
