//go:build synctests

package simulation

import (
	"context"
	"crypto/pbkdf2"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/core/security"
)

// This file is the oracle for ACLs, quotas and users, and the administrator who changes them on the source.

// settingStores are those of a gateway's process.
type settingStores struct {
	fx.In
	ACLs   security.ACLs
	Quotas security.QuotaList
	Users  security.ScramCredentials
}

// setting is an ACL, a quota or a user. The name of an ACL is its resource's.
type setting struct{ kind, name, value string }

func aclsOf(kind kmsg.ACLResourceType, name *string) security.ACLFilter {
	return security.ACLFilter{Type: kind, Name: name, Pattern: kmsg.ACLResourcePatternTypeAny, Operation: kmsg.ACLOperationAny, Permission: kmsg.ACLPermissionTypeAny}
}

func (s *settingStores) read(ctx context.Context) (all []setting, _ error) {
	acls, err := s.ACLs.DescribeACLs(ctx, aclsOf(kmsg.ACLResourceTypeAny, nil))
	if err != nil {
		return nil, err
	}
	for _, a := range acls {
		all = append(all, setting{"ACL", a.Name, fmt.Sprint(a.Permission, " ", a.Principal, " ", a.Host, " ", a.Operation)})
	}
	quotas, err := s.Quotas.DescribeQuotas(ctx, nil, false)
	for _, q := range quotas {
		all = append(all, setting{"quota", *q.Entity["user"], fmt.Sprint(q.Values)})
	}
	for _, user := range replicaUsers {
		if c, exists := s.Users.ScramCredential(user, security.ScramSHA256); exists {
			all = append(all, setting{"user", user, fmt.Sprintf("%x %x %x", c.Salt, c.StoredKey, c.ServerKey)})
		}
	}
	return all, err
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

// notOn names a setting that this side has had since asOf, and the other side at no moment since had.
func (h *settingHistory) notOn(other *settingHistory, asOf, had time.Time, users bool) string {
	for s, since := range h.since {
		if (users || s.kind != "user") && !since.After(asOf) && other.since[s].IsZero() && !other.until[s].After(had) {
			return fmt.Sprintf("%v, since %s", s, clockTime(since))
		}
	}
	return ""
}

// differing is missing and surplus for the settings. A run that only adds claims no more than that it has added.
func (j *replicaJudge) differing(asOf, had time.Time, exact bool) string {
	if what := j.sourceSettings.notOn(j.replicaSettings, asOf, had, exact); what != "" {
		return "the replica lacks the source's " + what
	}
	if what := j.replicaSettings.notOn(j.sourceSettings, asOf, asOf, true); exact && what != "" {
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
		if !slices.ContainsFunc(acls, func(a security.ACL) bool { return a.Name == allow.Name && a.Permission == kmsg.ACLPermissionTypeDeny }) {
			s.t.Errorf("exposed: the %s lets %s use %s, which the source never did", s.name, intruder, allow.Name)
		}
	}
}

// administer changes an ACL, a quota or a user on the source.
func (a *sourceApplications) administer() {
	a.serial++
	user, remove := pick(a.random, replicaUsers...), a.random.IntN(3) == 0
	switch a.random.IntN(3) {
	case 0:
		for _, name := range a.source.secrets() {
			if a.random.IntN(2) == 0 {
				a.source.remove(setting{kind: "ACL", name: name})
			}
		}
		allow := security.ACL{
			Type: kmsg.ACLResourceTypeTransactionalId, Name: fmt.Sprint(secretPrefix, a.serial), Pattern: kmsg.ACLResourcePatternTypeLiteral,
			Principal: pick(a.random, intruder, "User:*"), Host: "*", Operation: kmsg.ACLOperationWrite, Permission: kmsg.ACLPermissionTypeAllow,
		}
		deny := allow
		deny.Principal, deny.Permission = pick(a.random, intruder, "User:*"), kmsg.ACLPermissionTypeDeny
		for _, err := range a.source.stores.Load().ACLs.CreateACLs(a.t.Context(), []security.ACL{allow, deny}) {
			require.NoError(a.t, err)
		}
	case 1:
		a.source.setQuota(user, float64(a.serial), remove)
	default:
		a.source.setUser(user, fmt.Sprint("password ", a.serial), remove)
	}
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

// remove deletes a user, a quota, or all ACLs of a resource.
func (s *replicaSide) remove(what setting) {
	switch what.kind {
	case "ACL":
		s.stores.Load().ACLs.DeleteACLs(s.t.Context(), []security.ACLFilter{aclsOf(kmsg.ACLResourceTypeAny, &what.name)})
	case "user":
		s.setUser(what.name, "", true)
	case "quota":
		s.setQuota(what.name, 0, true)
	}
}

// removeRevived deletes what a power failure has brought back after the replica has given it up, as the manual
// says: a user at once, and anything else after five minutes. before is the history up to the failure.
func (s *replicaSide) removeRevived(before settingHistory) {
	for _, what := range slices.Collect(maps.Keys(s.settings.since)) {
		if until := before.until[what]; !until.IsZero() && before.since[what].IsZero() && (what.kind == "user" || time.Since(until) > 5*time.Minute) {
			s.remove(what)
		}
	}
}
