//go:build synctests

package simulation

import (
	"cmp"
	"context"
	"crypto/pbkdf2"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/core/topicadmin"
)

// This file is the oracle for everything but records and the values of commits, and the administrator who changes that.

// settingStores are those of a gateway's process.
type settingStores struct {
	fx.In
	ACLs    security.ACLs
	Quotas  security.QuotaList
	Users   security.ScramCredentials
	Configs topicadmin.StoredConfigs
}

// setting is an item of one of the kinds below. The name of an ACL is its resource's.
type setting struct {
	kind, name, value string
	acl               security.ACL
}

const (
	aclKind, quotaKind, userKind             = "ACL", "quota", "user"
	topicKind, configKind                    = "topic", "topic config"
	defaultKind, groupConfigKind, commitKind = "topic default", "group config", "commit"
)

func (s setting) String() string { return s.kind + " " + s.name + " " + s.value }

func (s setting) isAccess() bool {
	return s.kind == aclKind || s.kind == quotaKind || s.kind == userKind
}

func aclSetting(a security.ACL) setting { return setting{aclKind, a.Name, fmt.Sprintf("%+v", a), a} }

func aclsOf(kind kmsg.ACLResourceType, name *string) security.ACLFilter {
	return security.ACLFilter{Type: kind, Name: name, Pattern: kmsg.ACLResourcePatternTypeAny, Operation: kmsg.ACLOperationAny, Permission: kmsg.ACLPermissionTypeAny}
}

func (s *settingStores) read(ctx context.Context, b backend.Backend) (all []setting, _ error) {
	add := func(kind, name string, value any) {
		all = append(all, setting{kind: kind, name: name, value: fmt.Sprint(value)})
	}
	acls, aclErr := s.ACLs.DescribeACLs(ctx, aclsOf(kmsg.ACLResourceTypeAny, nil))
	for _, a := range acls {
		all = append(all, aclSetting(a))
	}
	quotas, quotaErr := s.Quotas.DescribeQuotas(ctx, nil, false)
	for _, q := range quotas {
		add(quotaKind, *q.Entity["user"], q.Values)
	}
	for _, user := range append(replicaUsers, local) {
		if c, exists := s.Users.ScramCredential(user, security.ScramSHA256); exists {
			add(userKind, user, fmt.Sprintf("%x %x %x", c.Salt, c.StoredKey, c.ServerKey))
		}
	}
	for kind, resources := range map[string][]string{defaultKind: {""}, groupConfigKind: s.Configs.Names(kmsg.ConfigResourceTypeGroupConfig)} {
		for _, name := range resources {
			entries, _ := s.Configs.Describe(configResources[kind], name)
			for _, e := range entries {
				if e.Source == kmsg.ConfigSourceGroupConfig || e.Source == kmsg.ConfigSourceDynamicDefaultBrokerConfig {
					add(kind, name+"/"+e.Name, e.Value)
				}
			}
		}
	}
	topics, topicErr := b.AllTopics(ctx)
	names := map[uuid.UUID]string{}
	for _, t := range topics {
		if names[t.ID] = t.Name; !t.Internal && t.Name != "__kafka_gateway_migration" {
			add(topicKind, t.Name, t.Partitions)
			// A mirror may override a default, so what counts is the effect.
			add(configKind, t.Name+"/retention.ms", t.Config.RetentionMs)
			add(configKind, t.Name+"/max.message.bytes", t.Config.MaxMessageBytes)
		}
	}
	groups, groupErr := b.OffsetGroups(ctx)
	for _, group := range groups {
		commits, err := b.FetchOffsets(ctx, group, nil)
		for p := range commits {
			add(commitKind, group+"/"+names[p.Topic], p.Index)
		}
		groupErr = cmp.Or(groupErr, err)
	}
	return all, errors.Join(aclErr, quotaErr, topicErr, groupErr)
}

// settingHistory says since when a side has had each of its settings, and until when it had the others.
type settingHistory struct{ since, until map[setting]time.Time }

func (h *settingHistory) update(now []setting) {
	if h.since == nil {
		h.since, h.until = map[setting]time.Time{}, map[setting]time.Time{}
	}
	for s := range h.since {
		if !slices.Contains(now, s) {
			h.until[s] = time.Now()
			delete(h.since, s)
		}
	}
	for _, s := range now {
		if h.since[s].IsZero() {
			h.since[s] = time.Now()
		}
	}
}

// notOn names a setting that counts, that this side has had since asOf, and the other side at no moment since had.
func (h *settingHistory) notOn(other *settingHistory, asOf, had time.Time, counts func(setting) bool) string {
	for s, since := range h.since {
		if counts(s) && !since.After(asOf) && other.since[s].IsZero() && !other.until[s].After(had) {
			return fmt.Sprintf("%v, since %s", s, clockTime(since))
		}
	}
	return ""
}

// differing is missing and surplus for the settings. A run that only adds claims no more than that it has added.
func (j *replicaJudge) differing(asOf, had time.Time, exact bool) string {
	if what := j.sourceSettings.notOn(j.replicaSettings, asOf, had, func(s setting) bool {
		return s.kind == aclKind || s.kind == quotaKind || exact && s.kind != commitKind // uncommitted judges those
	}); what != "" {
		return "the replica lacks the source's " + what
	}
	if what := j.replicaSettings.notOn(j.sourceSettings, asOf, asOf, func(setting) bool { return exact }); what != "" {
		return "only the replica has the " + what
	}
	return ""
}

// leftover names a group's commit that the source has not had since a time, and that the replica has had ever since.
func (j *replicaJudge) leftover(group string, p place, asOf time.Time) string {
	commit := setting{kind: commitKind, name: group + "/" + p.topic, value: fmt.Sprint(p.index)}
	if what := j.replicaSettings.notOn(j.sourceSettings, asOf, asOf, func(s setting) bool { return s == commit }); what != "" && j.source.of(p).exists(asOf) {
		return "only the replica has the " + what
	}
	return ""
}

// The administrator gives each new transactional ID an ALLOW and a DENY that both match the intruder, and
// later removes them together. So no state of the source has ever let the intruder in.
const (
	intruder     = "User:mallory"
	secretPrefix = "secret-"
)

var replicaUsers = []string{"alice", "bob"}

// requireNoIntruder may be called from any goroutine, between any two requests.
func (s *replicaSide) requireNoIntruder(ctx context.Context) {
	acls, _ := s.stores.Load().ACLs.DescribeACLs(ctx, aclsOf(kmsg.ACLResourceTypeTransactionalId, nil))
	for _, allow := range acls {
		if strings.HasPrefix(allow.Name, secretPrefix) && !slices.ContainsFunc(acls, func(a security.ACL) bool { return a.Name == allow.Name && a.Permission == kmsg.ACLPermissionTypeDeny }) {
			s.t.Errorf("exposed: the %s lets %s use %s, which the source never did", s.name, intruder, allow.Name)
		}
	}
}

// administer changes an ACL, a quota, a user or a config on the source.
func (a *sourceApplications) administer() {
	a.serial++
	user, remove := pick(a.random, replicaUsers...), a.random.IntN(3) == 0
	switch a.random.IntN(7) {
	case 0:
		for _, name := range a.source.secrets() {
			if a.random.IntN(2) == 0 {
				a.source.stores.Load().ACLs.DeleteACLs(a.t.Context(), []security.ACLFilter{aclsOf(kmsg.ACLResourceTypeAny, &name)})
			}
		}
		allow := security.ACL{
			Type: kmsg.ACLResourceTypeTransactionalId, Name: fmt.Sprint(secretPrefix, a.serial), Pattern: kmsg.ACLResourcePatternTypeLiteral,
			Principal: pick(a.random, intruder, "User:*"), Host: "*", Operation: kmsg.ACLOperationWrite, Permission: kmsg.ACLPermissionTypeAllow,
		}
		deny := allow
		deny.Principal, deny.Permission = pick(a.random, intruder, "User:*"), kmsg.ACLPermissionTypeDeny
		a.source.createACLs(allow, deny)
	case 1:
		a.source.setQuota(user, float64(a.serial), remove)
	case 2:
		a.source.setUser(user, fmt.Sprint("password ", a.serial), remove)
	case 3:
		if places := a.source.history.places(); len(places) > 0 {
			a.source.setConfig(configKind, pick(a.random, places...).topic+"/"+pick(a.random, "retention.ms", "max.message.bytes"), 90_000_000+a.random.IntN(1000), remove)
		}
	case 4:
		if !a.inside { // a separate run copies neither
		} else if a.random.IntN(2) == 0 {
			a.source.setConfig(defaultKind, "/message.max.bytes", 2_000_000+a.serial, remove)
		} else {
			a.source.setConfig(groupConfigKind, "configured/consumer.session.timeout.ms", 45_000+a.serial%1000, remove)
		}
	default:
		a.varyACL()
	}
}

// varyACL adds an ACL that differs from the last in one field, and removes older ones.
func (a *sourceApplications) varyACL() {
	for _, s := range a.source.settings.sorted() {
		if strings.HasPrefix(s.name, "varied") && a.random.IntN(3) == 0 {
			a.source.remove(s)
		}
	}
	v, all := &a.varied, a.varied == security.ACL{}
	for field, change := range []func(){
		func() {
			v.Type = pick(a.random, kmsg.ACLResourceTypeTopic, kmsg.ACLResourceTypeGroup, kmsg.ACLResourceTypeTransactionalId)
		},
		func() { v.Name = pick(a.random, "varied", "varied-1", `varied "2"`) },
		func() {
			v.Pattern = pick(a.random, kmsg.ACLResourcePatternTypeLiteral, kmsg.ACLResourcePatternTypePrefixed)
		},
		func() { v.Principal = pick(a.random, "User:alice", "User:bob", "Group:alice") },
		func() { v.Host = pick(a.random, "*", "192.0.2.1", "192.0.2.2") },
		func() {
			v.Operation = pick(a.random, kmsg.ACLOperationAll, kmsg.ACLOperationRead, kmsg.ACLOperationDescribe)
		},
		func() { v.Permission = pick(a.random, kmsg.ACLPermissionTypeAllow, kmsg.ACLPermissionTypeDeny) },
	} {
		if all || field == a.serial%7 {
			change()
		}
	}
	a.source.createACLs(*v)
}

func (h *settingHistory) sorted() []setting {
	return slices.SortedFunc(maps.Keys(h.since), func(a, b setting) int { return strings.Compare(a.String(), b.String()) })
}

func (s *replicaSide) createACLs(acls ...security.ACL) {
	for _, err := range s.stores.Load().ACLs.CreateACLs(s.t.Context(), acls) {
		require.NoError(s.t, err)
	}
}

var configResources = map[string]kmsg.ConfigResourceType{
	configKind: kmsg.ConfigResourceTypeTopic, defaultKind: kmsg.ConfigResourceTypeBroker, groupConfigKind: kmsg.ConfigResourceTypeGroupConfig,
}

// setConfig takes the resource and the config as one name, with a slash between them.
func (s *replicaSide) setConfig(kind, name string, value int, remove bool) {
	resource, config, _ := strings.Cut(name, "/")
	change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: config, Value: new(fmt.Sprint(value))}
	if remove {
		change.Op = kmsg.IncrementalAlterConfigOpDelete
	}
	resp := ask[*kmsg.IncrementalAlterConfigsResponse](s, 1, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{
		{ResourceType: configResources[kind], ResourceName: resource, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{change}},
	}})
	require.Zero(s.t, resp.Resources[0].ErrorCode, name)
}

func (s *replicaSide) secrets() (names []string) {
	for setting := range s.settings.since {
		if strings.HasPrefix(setting.name, secretPrefix) {
			names = append(names, setting.name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (s *replicaSide) setQuota(user string, value float64, remove bool) {
	resp := ask[*kmsg.AlterClientQuotasResponse](s, 0, &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: &user}},
		Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: value, Remove: remove}},
	}}})
	require.Zero(s.t, resp.Entries[0].ErrorCode)
}

func (s *replicaSide) setUser(user, password string, remove bool) {
	change := security.ScramChange{User: user, Mechanism: security.ScramSHA256}
	if !remove {
		salt := []byte("the salt of " + password)
		salted, err := pbkdf2.Key(sha256.New, password, salt, security.MinScramIterations, sha256.Size)
		require.NoError(s.t, err)
		change.Credential = new(security.NewScramCredential(security.ScramSHA256, salted, salt, security.MinScramIterations))
	}
	require.NoError(s.t, s.stores.Load().Users.AlterScramCredentials(s.t.Context(), []security.ScramChange{change}))
}

// remove deletes a setting. For a commit, it deletes all of the group's in the topic.
func (s *replicaSide) remove(what setting) {
	switch a := what.acl; what.kind {
	case aclKind:
		s.stores.Load().ACLs.DeleteACLs(s.t.Context(), []security.ACLFilter{
			{Type: a.Type, Pattern: a.Pattern, Name: &a.Name, Principal: &a.Principal, Host: &a.Host, Operation: a.Operation, Permission: a.Permission},
		})
	case userKind:
		s.setUser(what.name, "", true)
	case quotaKind:
		s.setQuota(what.name, 0, true)
	case topicKind:
		s.deleteTopic(what.name)
	case commitKind:
		group, topic, _ := strings.Cut(what.name, "/")
		ask[*kmsg.OffsetDeleteResponse](s, 0, &kmsg.OffsetDeleteRequest{Group: group, Topics: []kmsg.OffsetDeleteRequestTopic{
			{Topic: topic, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{Partition: 0}, {Partition: 1}, {Partition: 2}}},
		}})
	default:
		s.setConfig(what.kind, what.name, 0, true)
	}
}

// removeRevived deletes what a power failure has brought back after the replica has given it up, as the manual
// says: an ACL after five minutes, and anything else at once. before is the history up to the failure.
func (s *replicaSide) removeRevived(before settingHistory) {
	for _, what := range s.settings.sorted() {
		if until := before.until[what]; !until.IsZero() && before.since[what].IsZero() && what.kind != topicKind && (what.kind != aclKind || time.Since(until) > 5*time.Minute) {
			s.remove(what)
		}
	}
	s.observe()
}
