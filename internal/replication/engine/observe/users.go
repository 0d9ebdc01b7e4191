package observe

import (
	"cmp"
	"context"
	"maps"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/mirror"
)

// This file compares the SCRAM users of both sides. Kafka reveals only each user's name and mechanisms. A gateway can
// also reveal the credentials, so that a replica can copy them. Either result is held in a mirror.Export, whose Refusal
// says why it has no credentials, and is empty if it has them.

// User is a SCRAM user. Its credentials are empty unless its side has revealed them.
type User struct {
	Name        string
	Credentials map[int8]security.ScramCredential // by mechanism
}

// Key implements Item.
func (u User) Key() string    { return UserKeyPrefix + u.Name }
func (u User) String() string { return "the user " + u.Name }

// Content implements Item. It returns the user's stored keys, which change with the password.
func (u User) Content() (content string) {
	for _, mechanism := range security.ScramMechanisms {
		content += string(u.Credentials[mechanism].StoredKey) + " "
	}
	return content
}

// InUsersFile reports whether the user comes from a gateway's sasl.users_file, and so can only be changed in that file.
func (u User) InUsersFile() bool {
	fromFile := func(mechanism int8) bool { return u.Credentials[mechanism].Fixed }
	return slices.ContainsFunc(security.ScramMechanisms, fromFile)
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

// compareUsers lists and pairs the users of both sides. It asks for credentials only if it could copy them, which takes
// a replica with access to its gateway's user store.
func (o *Observer) compareUsers(ctx context.Context) (UserComparison, error) {
	gateway := o.pair.Options.Gateway
	withCredentials := gateway != nil && gateway.Users != nil
	verifiedSource := o.checkingClusterID(o.source) // a replica must not copy the users of another cluster at that address
	source, sourceListed, err := DescribeUsers(ctx, verifiedSource, withCredentials)
	if err != nil {
		return UserComparison{}, err
	}
	var target mirror.Export
	var targetErr error
	if withCredentials {
		target.Users, targetErr = mirror.ReadUsers(ctx, gateway.Users)
	} else {
		target, _, targetErr = DescribeUsers(ctx, o.target, withCredentials)
	}
	sameCredential := func(a, b security.ScramCredential) bool {
		if source.Refusal != "" { // only the mechanisms can be compared
			return true
		}
		a.Fixed = b.Fixed // it does not matter whether a credential comes from a file
		return reflect.DeepEqual(a, b)
	}
	sameUser := func(a, b User) bool { return maps.EqualFunc(a.Credentials, b.Credentials, sameCredential) }
	comparison := Compare(sortedUsers(source.Users), sortedUsers(target.Users), sourceListed, sameUser)
	result := UserComparison{Comparison: comparison, WhyNoCredentials: source.Refusal, SourceSuperUsers: source.SuperUsers}
	return result, targetErr
}

func sortedUsers(users mirror.Users) (all []User) {
	for _, name := range slices.Sorted(maps.Keys(users)) {
		all = append(all, User{name, users[name]})
	}
	return all
}

// DescribeUsers returns all SCRAM users of a cluster. listed is false if the cluster lacks that API. withCredentials
// asks for the credentials too, by an extension of the request that gateways understand.
func DescribeUsers(ctx context.Context, c *cluster.Cluster, withCredentials bool) (export mirror.Export, listed bool, err error) {
	req := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
	if withCredentials {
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
	export.Refusal = "only a replica inside a gateway with a user store asks for them"
	if err != nil {
		return export, true, err
	}
	if withCredentials {
		// The Refusal above applies only if we have not asked. This export has the credentials, or a Refusal of its own.
		export, err = mirror.ExportOf(resp)
	}
	lacksCredentials := export.Refusal != ""
	if err == nil && lacksCredentials {
		export.Users, err = mechanismsOf(resp)
	}
	return export, true, err
}

// mechanismsOf returns the users of a response, each with an empty credential for each of its mechanisms. It also
// returns the first error that the response has for a user.
func mechanismsOf(resp *kmsg.DescribeUserSCRAMCredentialsResponse) (users mirror.Users, err error) {
	users = mirror.Users{}
	for _, user := range resp.Results {
		err = cmp.Or(err, cluster.ResponseError(user.ErrorCode, user.ErrorMessage))
		users[user.User] = map[int8]security.ScramCredential{}
		for _, info := range user.CredentialInfos {
			users[user.User][info.Mechanism] = security.ScramCredential{}
		}
	}
	return users, err
}
