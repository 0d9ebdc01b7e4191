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

// This file reads and pairs the SCRAM users, the cluster's topic defaults and the group configs of both sides.
// Observer.CompareSettings collects those, together with the ACLs and quotas (access.go). A run passes the result to
// assess.Reconcile, which decides what to change or report. Compare (compare.go) does the pairing. It takes Items,
// which have a Key to pair them by and a Content that can differ. Its argument listed says whether the source could
// list them at all, because only then does an omitted item prove that the source lacks it.

// Settings is the comparison of everything but records and commits. [Observer.CompareSettings] fills in the users,
// ACLs, quotas, defaults and group configs, and [Observer.CompareTopics] fills in Topics and TopicConfigs. A fact that
// neither has filled in is unknown.
type Settings struct {
	ACLs                                      Fact[ACLDifference]
	Quotas                                    Fact[QuotaDifference]
	Users                                     Fact[UserComparison]
	Topics                                    Fact[Comparison[TopicShape]]
	TopicDefaults, GroupConfigs, TopicConfigs Fact[Comparison[Config]]
	// Brokers is empty unless the caller sets it to the result of [Observer.ReadBrokers].
	Brokers Brokers
}

// CompareSettings compares the ACLs and quotas. If all is true, it also compares the users, the topic defaults and the
// group configs.
func (o *Observer) CompareSettings(ctx context.Context, scope pair.Scope, all bool) (s Settings, err error) {
	s.ACLs, err = o.CompareACLs(ctx, scope)
	if err != nil {
		return s, err
	}
	s.Quotas, err = o.CompareQuotas(ctx)
	if err != nil || !all {
		return s, err
	}
	users, err := o.compareUsers(ctx)
	// factOf makes the fact unknown after an error, and returns only a fatal one.
	s.Users, err = factOf(ctx, users, cluster.WithPermissionHint(err, "DESCRIBE on the cluster"))
	if err != nil {
		return s, err
	}
	s.TopicDefaults, err = o.compareConfigs(ctx, scope, topicDefaults)
	if err != nil {
		return s, err
	}
	s.GroupConfigs, err = o.compareConfigs(ctx, scope, groupConfigs)
	return s, err
}

// checkingClusterID returns the client with which to list the source's settings. A replica removes from the target
// whatever the source's list omits, so a list from another cluster at the source's address would do harm. A replica's
// client therefore checks that each response is from the cluster that the state names as the source.
func (o *Observer) checkingClusterID(source *cluster.Cluster) *cluster.Cluster {
	if !o.pair.Options.InGateway() {
		return source
	}
	return source.CheckingClusterID(o.pair.State().Claim.SourceClusterID)
}

// User is a SCRAM user. Its credentials are empty unless its side has revealed them.
type User struct {
	Name        string
	Credentials map[int8]security.ScramCredential // by mechanism
}

// Key implements Item.
func (u User) Key() string    { return UserKeyPrefix + u.Name }
func (u User) String() string { return "the user " + u.Name }

// Content implements Item.
func (u User) Content() (content string) {
	for _, mechanism := range security.ScramMechanisms {
		content += string(u.Credentials[mechanism].StoredKey) + " "
	}
	return content
}

// InUsersFile reports whether the user comes from a gateway's sasl.users_file, and so can only be changed in that file.
func (u User) InUsersFile() bool {
	// Fixed marks a credential from that file.
	return slices.ContainsFunc(security.ScramMechanisms, func(m int8) bool { return u.Credentials[m].Fixed })
}

// UserComparison pairs the users of both sides. If the source reveals credentials, two users are equal if their
// credentials are. Otherwise it is enough that they have the same SCRAM mechanisms.
type UserComparison struct {
	Comparison[User]
	// WhyNoCredentials is why the source does not reveal credentials, or empty.
	WhyNoCredentials string
	// SourceSuperUsers are the source's super users. The source names them only if it reveals credentials.
	SourceSuperUsers []string
}

// compareUsers lists and pairs the users of both sides. It asks for credentials only if it could copy them. That takes
// a replica with direct access to its gateway's store of users (replica.Users).
func (o *Observer) compareUsers(ctx context.Context) (UserComparison, error) {
	replica := o.pair.Options.Gateway
	copies := replica != nil && replica.Users != nil
	// source and target are each a mirror.Export, the form in which a gateway reveals its users to a replica. Here it
	// also holds users without credentials, and its Refusal then says why those are missing.
	source, listed, err := DescribeUsers(ctx, o.checkingClusterID(o.source), copies)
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
	return UserComparison{Comparison: comparison, WhyNoCredentials: source.Refusal, SourceSuperUsers: source.SuperUsers}, err
}

func sortedUsers(users mirror.Users) (all []User) {
	for _, name := range slices.Sorted(maps.Keys(users)) {
		all = append(all, User{name, users[name]})
	}
	return all
}

// DescribeUsers returns all SCRAM users of a cluster. listed is false if the cluster lacks that API. If credentials is
// true, it asks for the users' credentials too, by an extension of the request that gateways understand. If the result
// has no credentials, e.Refusal says why, and each user has only its mechanisms.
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
		return cluster.ResponseError(resp.ErrorCode, resp.ErrorMessage)
	})
	if cluster.Unsupported(err) {
		return mirror.Export{Refusal: "it does not list its users"}, false, nil
	}
	// If the request has succeeded, there are three cases:
	//   - The caller has not asked for credentials. The following reason stays, and mechanismsOf adds the users.
	//   - The cluster withholds them. ExportOf replaces the reason, and mechanismsOf adds the users.
	//   - The cluster reveals them. ExportOf returns the complete users, with an empty Refusal.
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

// mechanismsOf returns the users of a response, each with an empty credential for each of its mechanisms. It also
// returns the first error that the response has for a user.
func mechanismsOf(resp *kmsg.DescribeUserSCRAMCredentialsResponse) (users mirror.Users, err error) {
	users = mirror.Users{}
	for _, u := range resp.Results {
		err = cmp.Or(err, cluster.ResponseError(u.ErrorCode, u.ErrorMessage))
		users[u.User] = map[int8]security.ScramCredential{}
		for _, info := range u.CredentialInfos {
			users[u.User][info.Mechanism] = security.ScramCredential{}
		}
	}
	return users, err
}

// Config is one config as an Item. It belongs to a mirror if Topic is set, and to a group if Group is set. Otherwise it
// is one of the cluster's defaults for topics.
type Config struct {
	Topic, Group, Name, Value string
	// MirrorSource is the value of the topic's config mirror.source, which names the source topic that it mirrors.
	MirrorSource string
	// TargetKeepsLonger is true if the config is a retention limit whose value on the target keeps more than the source's.
	TargetKeepsLonger bool
}

// Key implements Item.
func (c Config) Key() string {
	switch {
	case c.Topic != "":
		return TopicConfigKeyPrefix + c.Name + " " + c.Topic
	case c.Group != "":
		return GroupConfigKeyPrefix + c.Name + " " + c.Group
	}
	return TopicDefaultKeyPrefix + c.Name
}

// Content implements Item. An empty Content means that an item has nothing that can change, so the "=" keeps it from
// being empty when the value is.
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
	source, err := list(ctx, o.checkingClusterID(o.source), scope)
	listed := !errors.Is(err, errUnlisted)
	if err == nil || !listed {
		target, err = list(ctx, o.target, scope)
	}
	if errors.Is(err, errUnlisted) {
		err = nil
	}
	comparison := Compare(source, target, listed, sameValue)
	return factOf(ctx, comparison, cluster.WithPermissionHint(err, "DESCRIBE_CONFIGS on the cluster and the groups"))
}

// catalog knows which broker configs are topic defaults.
var catalog, _ = topicconfig.NewCatalog(nil)

// topicDefaults is the configLister for the dynamic defaults that apply to all topics of a cluster.
func topicDefaults(ctx context.Context, c *cluster.Cluster, _ pair.Scope) (all []Config, _ error) {
	described, err := c.Describe(ctx, kmsg.ConfigResourceTypeBroker, []string{""}) // the empty name stands for all brokers
	for name, value := range described[""].Effective {
		_, isTopicDefault := catalog.LookupBroker(name)
		// min.insync.replicas is not copied. It depends on how many replicas a cluster's partitions have, and Kafka
		// stores a default for it even if no operator has set one.
		if isTopicDefault && name != "min.insync.replicas" {
			all = append(all, Config{Name: name, Value: value})
		}
	}
	return all, cmp.Or(err, described[""].Err)
}

// groupConfigs is the configLister for the configs that are set on the selected groups.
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
		return cluster.ResponseError(resp.ErrorCode, nil)
	})
	if err != nil {
		return nil, err
	}
	groups = slices.DeleteFunc(groups, func(name string) bool { return !scope.CoversGroup(name) })
	described, err := c.Describe(ctx, kmsg.ConfigResourceTypeGroupConfig, groups)
	for group, d := range described {
		for name, value := range d.Overrides { // those that are set on the group itself
			all = append(all, Config{Group: group, Name: name, Value: value})
		}
		err = cmp.Or(err, d.Err)
	}
	return all, err
}
