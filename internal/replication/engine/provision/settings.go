package provision

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/mirror"
)

// Apply makes the changes that assess.Reconcile has returned. It adds each config that the target rejects to refused,
// and any other failure to f. progress is true if a change has succeeded or a config was added to refused, so that
// another comparison is worthwhile.
func (t Target) Apply(ctx context.Context, c assess.Changes, refused map[observe.Config]error, f *assess.Findings) (progress bool, fatal error) {
	// note records the outcome of one change.
	note := func(subject string, what any, err error) {
		progress = progress || err == nil
		if cluster.IsFatal(ctx, err) {
			fatal = err
		} else if err != nil {
			f.Add(assess.Error, subject, "%v cannot be changed: %v", what, err)
		}
	}
	var added []observe.ACL
	for _, s := range c.ACLs {
		if s.Source != nil {
			added = append(added, *s.Source)
		} else if fatal == nil {
			note(assess.ACLSubject, s.Either(), t.deleteACL(ctx, *s.Target))
		}
	}
	for chunk := range slices.Chunk(added, aclsPerRequest) {
		if created, err := t.createACLs(ctx, chunk, f); created > 0 || err != nil {
			note(assess.ACLSubject, "they", err)
		}
	}
	for _, s := range c.Users {
		note(assess.UserSubject, s.Either(), t.changeUser(ctx, s))
	}
	for _, s := range c.Quotas {
		note(assess.QuotaSubject, s.Either(), t.alterQuota(ctx, t.Pair.Target.Admin.AlterClientQuotas, s.Either().Change(s.Source == nil)))
	}
	for _, s := range c.Configs {
		err := t.changeConfig(ctx, s)
		if topic := s.Either().Topic; topic != "" && err == nil { // one config can limit another, so the topic's refused ones may be valid now
			maps.DeleteFunc(refused, func(c observe.Config, _ error) bool { return c.Topic == topic })
		}
		if s.Source != nil && (errors.Is(err, kerr.InvalidConfig) || errors.Is(err, kerr.InvalidRequest)) {
			refused[*s.Source], err = err, nil
		}
		note(cmp.Or(s.Either().Topic, assess.ConfigSubject), s.Either(), err)
	}
	return progress, fatal
}

func (t Target) deleteACL(ctx context.Context, a observe.ACL) error {
	req := kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{
		ResourceType: a.Resource, ResourceName: &a.Name, ResourcePatternType: a.Pattern,
		Principal: &a.Principal, Host: &a.Host, Operation: a.Operation, PermissionType: a.Permission,
	}}}
	return t.Pair.Target.Retry(ctx, func() error {
		resp, err := req.RequestWith(ctx, t.Pair.Target.Client)
		if err != nil {
			return err
		}
		for _, r := range resp.Results {
			err = cmp.Or(err, cluster.ResponseError(r.ErrorCode, r.ErrorMessage))
			for _, match := range r.MatchingACLs {
				err = cmp.Or(err, cluster.ResponseError(match.ErrorCode, match.ErrorMessage))
			}
		}
		return err
	})
}

// changeUser replaces all credentials of a user at once.
func (t Target) changeUser(ctx context.Context, s observe.ItemPair[observe.User]) error {
	replica, user := t.Pair.Options.Gateway, s.Either()
	audited := security.Change{ResourceType: "USER", Resource: user.Name, Outcome: security.ChangeMade}
	var changes []security.ScramChange
	for _, mechanism := range security.ScramMechanisms {
		change, action := security.ScramChange{User: user.Name, Mechanism: mechanism}, "delete "
		if c, exists := user.Credentials[mechanism]; exists && s.Source != nil {
			c.Fixed = false // the source may have it in its users file, but on the target it must stay changeable
			change.Credential, action = &c, "copy "
		}
		changes, audited.Details = append(changes, change), append(audited.Details, action+security.ScramName(mechanism))
	}
	err := replica.Users.AlterScramCredentials(ctx, changes)
	if err != nil {
		audited.Outcome = security.ChangeUnknown
	}
	if replica.Audit != nil {
		replica.Audit(audited)
	}
	return err
}

func (t Target) changeConfig(ctx context.Context, s observe.ItemPair[observe.Config]) error {
	c := s.Either()
	if c.Topic != "" {
		changes := Setting(cluster.Configs{mirror.SourceConfig: c.MirrorSource})
		if s.Source == nil {
			return t.AlterTopic(ctx, c.Topic, append(changes, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: c.Name}))
		}
		return t.AlterTopic(ctx, c.Topic, append(changes, Setting(cluster.Configs{c.Name: c.Value})...))
	}
	resource := kmsg.IncrementalAlterConfigsRequestResource{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: c.Group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: c.Name, Value: &c.Value}},
	}
	if c.Group == "" {
		resource.ResourceType = kmsg.ConfigResourceTypeBroker
	}
	if s.Source == nil {
		resource.Configs[0].Op = kmsg.IncrementalAlterConfigOpDelete
	}
	return t.Pair.Target.Retry(ctx, func() error { return t.Pair.Target.AlterConfigs(ctx, resource) })
}

// alterQuota sets, removes or validates one quota.
func (t Target) alterQuota(ctx context.Context, alter quotaAlterer, q kadm.AlterClientQuotaEntry) error {
	return t.Pair.Target.Retry(ctx, func() error {
		altered, err := alter(ctx, []kadm.AlterClientQuotaEntry{q})
		if err != nil || len(altered) == 0 {
			return err
		}
		return cluster.Explained(altered[0].Err, altered[0].ErrMessage)
	})
}

type quotaAlterer = func(context.Context, []kadm.AlterClientQuotaEntry) (kadm.AlteredClientQuotas, error)
