package observe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/replication/mirror"
)

// Settings is what the two sides have beside their records and commits. A kind that was not compared is unknown.
type Settings struct {
	ACLs                                 Fact[ACLDifference]
	Quotas                               Fact[QuotaDifference]
	Users                                Fact[UserComparison]
	Topics                               Fact[Comparison[TopicShape]]
	Defaults, GroupConfigs, TopicConfigs Fact[Comparison[Config]]
	// Brokers is empty unless it was read.
	Brokers Brokers
}

// Settings compares the ACLs and quotas and, if all is set, also the users and the configs.
func (o *Observer) Settings(ctx context.Context, scope pair.Scope, all bool) (s Settings, err error) {
	s.ACLs, err = o.ACLs(ctx, scope)
	if err != nil {
		return s, err
	}
	s.Quotas, err = o.Quotas(ctx)
	if err != nil || !all {
		return s, err
	}
	users, err := o.compareUsers(ctx)
	s.Users, err = factOf(ctx, users, cluster.Needing(err, "DESCRIBE on the cluster"))
	if err != nil {
		return s, err
	}
	s.Defaults, err = o.compareConfigs(ctx, scope, topicDefaults)
	if err != nil {
		return s, err
	}
	s.GroupConfigs, err = o.compareConfigs(ctx, scope, groupConfigs)
	return s, err
}

// verified returns the client with which to list the source's settings. A replica removes what a list omits, so
// its client checks that each response is from the source, and not from another cluster at the same address.
func (o *Observer) verified(source *cluster.Cluster) *cluster.Cluster {
	if o.pair.Options.Replica == nil {
		return source
	}
	return source.Identified(o.pair.State().Claim.Source)
}

// User is a SCRAM user. Its credentials are empty unless its side has revealed them.
type User struct {
	Name        string
	Credentials map[int8]security.ScramCredential
}

// Key implements Item.
func (u User) Key() string    { return UserKeys + u.Name }
func (u User) String() string { return "the user " + u.Name }

// Content implements Item.
func (u User) Content() (content string) {
	for _, mechanism := range security.ScramMechanisms {
		content += string(u.Credentials[mechanism].StoredKey) + " "
	}
	return content
}

// InFile reports whether the user is in its gateway's users file.
func (u User) InFile() bool {
	return slices.ContainsFunc(security.ScramMechanisms, func(m int8) bool { return u.Credentials[m].Fixed })
}

// UserComparison compares the users' credentials, or else their mechanisms.
type UserComparison struct {
	Comparison[User]
	// Withheld is why the source does not reveal credentials, or empty.
	Withheld string
	// SuperUsers are the source's. It names them only if it reveals credentials.
	SuperUsers []string
}

func (o *Observer) compareUsers(ctx context.Context) (UserComparison, error) {
	replica := o.pair.Options.Replica
	copies := replica != nil && replica.Users != nil
	source, listed, err := DescribeUsers(ctx, o.verified(o.source), copies)
	if err != nil {
		return UserComparison{}, err
	}
	var target mirror.Export
	if copies {
		target.Users, err = mirror.ReadUsers(ctx, replica.Users)
	} else {
		target, _, err = DescribeUsers(ctx, o.target, false)
	}
	sameCredential := func(a, b security.ScramCredential) bool {
		if source.Refusal != "" { // only the mechanisms can be compared
			return true
		}
		a.Fixed = b.Fixed // it does not matter whether a credential comes from a file
		return reflect.DeepEqual(a, b)
	}
	sameUser := func(a, b User) bool { return maps.EqualFunc(a.Credentials, b.Credentials, sameCredential) }
	comparison := Compare(sortedUsers(source.Users), sortedUsers(target.Users), listed, sameUser)
	return UserComparison{Comparison: comparison, Withheld: source.Refusal, SuperUsers: source.SuperUsers}, err
}

func sortedUsers(users mirror.Users) (all []User) {
	for _, name := range slices.Sorted(maps.Keys(users)) {
		all = append(all, User{name, users[name]})
	}
	return all
}

// DescribeUsers returns all users, and whether the cluster lists them. If credentials is true, it asks for those too.
// Without them, the export's Refusal says why, and the users have only their mechanisms.
func DescribeUsers(ctx context.Context, c *cluster.Cluster, credentials bool) (e mirror.Export, listed bool, err error) {
	req := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
	if credentials {
		mirror.AskForExport(req)
	}
	resp := new(kmsg.DescribeUserSCRAMCredentialsResponse)
	err = c.Retry(ctx, func() (err error) {
		resp, err = req.RequestWith(ctx, c.AnyBroker())
		if err != nil {
			return err
		}
		return cluster.Refusal(resp.ErrorCode, resp.ErrorMessage)
	})
	if cluster.Unsupported(err) {
		return mirror.Export{Refusal: "it does not list its users"}, false, nil
	}
	e.Refusal = "only a replica inside a gateway with a user store asks for them"
	if err == nil && credentials {
		e, err = mirror.ExportOf(resp)
	}
	if err != nil || e.Refusal == "" {
		return e, true, err
	}
	e.Users, err = mechanismsOf(resp)
	return e, true, err
}

// mechanismsOf returns the users of a response with an empty credential for each mechanism, and the first error of one.
func mechanismsOf(resp *kmsg.DescribeUserSCRAMCredentialsResponse) (users mirror.Users, err error) {
	users = mirror.Users{}
	for _, u := range resp.Results {
		err = cmp.Or(err, cluster.Refusal(u.ErrorCode, u.ErrorMessage))
		users[u.User] = map[int8]security.ScramCredential{}
		for _, info := range u.CredentialInfos {
			users[u.User][info.Mechanism] = security.ScramCredential{}
		}
	}
	return users, err
}

// Config is a config of a mirror or of a group or, with neither, a topic default of the cluster.
type Config struct {
	Topic, Group, Name, Value string
	// Mirror is the topic's mirror.source.
	Mirror string
	// Longer says that it limits a topic's retention, and that the target keeps more than the source.
	Longer bool
}

// Key implements Item.
func (c Config) Key() string {
	switch {
	case c.Topic != "":
		return ConfigKeys + c.Name + " " + c.Topic
	case c.Group != "":
		return GroupKeys + c.Name + " " + c.Group
	}
	return DefaultKeys + c.Name
}

// Content implements Item.
func (c Config) Content() string { return "=" + c.Value }

func (c Config) String() string {
	switch {
	case c.Topic != "":
		return fmt.Sprintf("%s=%s of the topic %s", c.Name, c.Value, c.Topic)
	case c.Group != "":
		return fmt.Sprintf("%s=%s of the group %s", c.Name, c.Value, c.Group)
	}
	return fmt.Sprintf("the topic default %s=%s", c.Name, c.Value)
}

func sameValue(a, b Config) bool { return a.Value == b.Value }

// errUnlisted says that a cluster cannot list a kind of configs.
var errUnlisted = errors.New("the configs cannot be listed")

// configLister returns a cluster's configs of one kind, or errUnlisted.
type configLister func(context.Context, *cluster.Cluster, pair.Scope) ([]Config, error)

// compareConfigs compares one kind of configs. A side that cannot list them counts as having none.
func (o *Observer) compareConfigs(ctx context.Context, scope pair.Scope, list configLister) (Fact[Comparison[Config]], error) {
	var target []Config
	source, err := list(ctx, o.verified(o.source), scope)
	listed := !errors.Is(err, errUnlisted)
	if err == nil || !listed {
		target, err = list(ctx, o.target, scope)
	}
	if errors.Is(err, errUnlisted) {
		err = nil
	}
	comparison := Compare(source, target, listed, sameValue)
	return factOf(ctx, comparison, cluster.Needing(err, "DESCRIBE_CONFIGS on the cluster and the groups"))
}

// catalog knows which broker configs are topic defaults.
var catalog, _ = topicconfig.NewCatalog(nil)

func topicDefaults(ctx context.Context, c *cluster.Cluster, _ pair.Scope) (all []Config, _ error) {
	described, err := c.Describe(ctx, kmsg.ConfigResourceTypeBroker, []string{""})
	for name, value := range described[""].Configs {
		_, isTopicDefault := catalog.LookupBroker(name)
		// The number of replicas belongs to one cluster, and Kafka stores this default by itself.
		if isTopicDefault && name != "min.insync.replicas" {
			all = append(all, Config{Name: name, Value: value})
		}
	}
	return all, cmp.Or(err, described[""].Err)
}

func groupConfigs(ctx context.Context, c *cluster.Cluster, scope pair.Scope) (all []Config, _ error) {
	req := kmsg.ListConfigResourcesRequest{ResourceTypes: []int8{int8(kmsg.ConfigResourceTypeGroupConfig)}}
	var groups []string
	err := c.Retry(ctx, func() error {
		resp, err := req.RequestWith(ctx, c.AnyBroker())
		switch {
		case cluster.Unsupported(err):
			return errUnlisted
		case err != nil:
			return err
		case resp.Version == 0: // that version lists only client metrics
			return errUnlisted
		}
		for _, r := range resp.ConfigResources {
			groups = append(groups, r.Name)
		}
		return cluster.Refusal(resp.ErrorCode, nil)
	})
	if err != nil {
		return nil, err
	}
	groups = slices.DeleteFunc(groups, func(name string) bool { return !scope.Group(name) })
	described, err := c.Describe(ctx, kmsg.ConfigResourceTypeGroupConfig, groups)
	for group, d := range described {
		for name, value := range d.Overrides {
			all = append(all, Config{Group: group, Name: name, Value: value})
		}
		err = cmp.Or(err, d.Err)
	}
	return all, err
}
