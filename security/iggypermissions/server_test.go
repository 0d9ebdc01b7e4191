package iggypermissions

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	ierror "github.com/apache/iggy/foreign/go/errors"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/test/sdktest"
)

func TestMain(m *testing.M) { iggytest.Main(m) }

const (
	soon = time.Minute
	tick = 5 * time.Millisecond
)

// store starts a store on a server, with the stream "kafka" and the settings of
// change.
func store(t *testing.T, address string, change func(*iggy.Config)) *iggy.Store {
	t.Helper()
	cfg := iggy.DefaultConfig()
	cfg.Address, cfg.Username, cfg.Password = address, iggytest.Username, iggytest.Password
	cfg.RequestTimeout, cfg.ConnectTimeout = soon, soon
	if change != nil {
		change(&cfg)
	}
	catalog, err := topicconfig.NewCatalog(nil)
	require.NoError(t, err)
	s := iggy.New(cfg, catalog, iggy.Options{})
	require.NoError(t, s.Start(t.Context()))
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return s
}

func id[T uint32 | string](t *testing.T, value T) iggcon.Identifier {
	t.Helper()
	made, err := iggcon.NewIdentifier(value)
	require.NoError(t, err)
	return made
}

// open returns an authorizer whose cached permissions are never stale.
func open(t *testing.T, s Server) *Authorizer {
	a := New(s, Config{CacheTime: 2 * time.Nanosecond, StaleTime: time.Hour, MaxACLs: 10_000}, zap.NewNop())
	t.Cleanup(a.Close)
	return a
}

func (a *Authorizer) may(t *testing.T, user string, op kmsg.ACLOperation, kind kmsg.ACLResourceType, name string) bool {
	return a.Authorize(t.Context(), security.Requester{Principal: security.User(user), Host: "127.0.0.1"}, op, security.Resource{Type: kind, Name: name})
}

// flags returns one value for each flag, with only that flag set, by name.
func flags[T any](prefix string) map[string]T {
	all := map[string]T{}
	for i := range reflect.TypeFor[T]().NumField() {
		if reflect.TypeFor[T]().Field(i).Type.Kind() != reflect.Bool {
			continue
		}
		var one T
		reflect.ValueOf(&one).Elem().Field(i).SetBool(true)
		all[prefix+reflect.TypeFor[T]().Field(i).Name] = one
	}
	return all
}

// permissionsOf returns each single permission, and some combinations.
func permissionsOf(stream, topic int) map[string]*iggcon.Permissions {
	all := map[string]*iggcon.Permissions{"none": nil, "empty": {}}
	for name, p := range flags[iggcon.GlobalPermissions]("global ") {
		all[name] = &iggcon.Permissions{Global: p}
	}
	for name, p := range flags[iggcon.StreamPermissions]("stream ") {
		all[name] = &iggcon.Permissions{Streams: map[int]*iggcon.StreamPermissions{stream: &p}}
	}
	for name, p := range flags[iggcon.TopicPermissions]("topic ") {
		all[name] = &iggcon.Permissions{Streams: map[int]*iggcon.StreamPermissions{
			stream: {Topics: map[int]*iggcon.TopicPermissions{topic: &p}},
		}}
	}
	global, streams, topics := flags[iggcon.GlobalPermissions](""), flags[iggcon.StreamPermissions](""), flags[iggcon.TopicPermissions]("")
	random := rand.New(rand.NewPCG(1, 2))
	for i := range 8 {
		stream1, topic1 := pick(random, streams), pick(random, topics)
		stream1.Topics = map[int]*iggcon.TopicPermissions{topic: &topic1}
		all[fmt.Sprint("mixed ", i)] = &iggcon.Permissions{
			Global: pick(random, global), Streams: map[int]*iggcon.StreamPermissions{stream: &stream1},
		}
	}
	return all
}

func pick[T any](random *rand.Rand, from map[string]T) T {
	names := slices.Sorted(maps.Keys(from))
	return from[names[random.IntN(len(names))]]
}

var topicOperations = []kmsg.ACLOperation{
	kmsg.ACLOperationRead, kmsg.ACLOperationWrite, kmsg.ACLOperationDescribe, kmsg.ACLOperationDescribeConfigs,
	kmsg.ACLOperationAlter, kmsg.ACLOperationAlterConfigs, kmsg.ACLOperationDelete, kmsg.ACLOperationCreate,
}

// The mapping agrees with the real server: for each permission, the authorizer
// allows over Kafka's protocol what the server allows over Iggy's.
func TestTheServerDecidesTheSame(t *testing.T) {
	t.Parallel()
	server := iggytest.Real(t, iggytest.NoFsync())
	s := store(t, server.Address(), nil)
	for _, name := range []string{"other", "t"} {
		_, err := s.CreateTopic(t.Context(), backend.NewTopic{Name: name, Partitions: 1})
		require.NoError(t, err)
	}
	at, err := s.Places(t.Context())
	require.NoError(t, err)
	var stream, topic int
	for place, name := range at.Topics {
		if name == "t" {
			stream, topic = int(place.Stream), int(place.Topic)
		}
	}
	root, a := sdktest.Root(t, server), open(t, fixedPlaces{s, at})
	n := 0
	for name, permissions := range permissionsOf(stream, topic) {
		n++
		user := fmt.Sprint("user", n)
		_, err := root.CreateUser(t.Context(), user, "secret", iggcon.Active, permissions, nil)
		require.NoError(t, err)
		u := native{t, sdktest.Connect(t, server, user, "secret"), root, user}
		for _, topic := range []string{"t", "other"} {
			// The authorizer decides first, because Iggy 0.10 drops the permissions on a topic that the user deletes.
			allowed := map[kmsg.ACLOperation]bool{}
			for _, op := range topicOperations {
				allowed[op] = a.may(t, user, op, kmsg.ACLResourceTypeTopic, topic)
			}
			require.Equal(t, u.topic(topic), allowed, "%s: %s", name, topic)
		}
		for op, may := range u.servers() {
			require.Equal(t, may, a.may(t, user, op, kmsg.ACLResourceTypeCluster, security.ClusterName), "%s: %s cluster", name, op)
		}
	}
}

// fixedPlaces keeps the places that a store has reported once. A list of topics that the store
// reads in the middle of mayDelete lacks that topic, and is cached for a second.
type fixedPlaces struct {
	*iggy.Store
	at iggy.Places
}

func (s fixedPlaces) Places(context.Context) (iggy.Places, error) { return s.at, nil }

// native is a user that makes requests with Iggy's own protocol.
type native struct {
	*testing.T
	sdktest.Client
	root sdktest.Client
	user string
}

// may reports whether the server allowed the request that returned err.
func (u native) may(err error) bool {
	u.Helper()
	var refused ierror.IggyError
	if errors.As(err, &refused) && refused.Code() == ierror.UnauthorizedCode {
		return false
	}
	require.NoError(u, err)
	return true
}

func (u native) topic(name string) map[kmsg.ACLOperation]bool {
	u.Helper()
	stream, topic := id(u.T, "kafka"), id(u.T, name)
	_, polled := u.PollMessages(u.Context(), stream, topic, 0, iggcon.DefaultConsumer(), iggcon.FirstPollingStrategy(), sdktest.UpTo(1))
	message, err := iggcon.NewIggyMessage([]byte("x"))
	require.NoError(u, err)
	_, sent := u.SendMessages(u.Context(), stream, topic, iggcon.PartitionId(0), []iggcon.IggyMessage{message})
	_, shown := u.GetTopic(u.Context(), stream, topic)
	updated := u.UpdateTopic(u.Context(), stream, topic, iggcon.TopicUpdate{Name: &name, MaxTopicSize: new(uint64(1 << 62))})
	grown := u.CreatePartitions(u.Context(), stream, topic, 1)
	require.Equal(u, u.may(updated), u.may(grown))
	_, made := u.CreateTopic(u.Context(), stream, u.user+name, sdktest.Durable(1))
	return map[kmsg.ACLOperation]bool{
		kmsg.ACLOperationRead:            u.may(polled),
		kmsg.ACLOperationWrite:           u.may(sent),
		kmsg.ACLOperationDescribe:        u.may(polled) || u.may(sent) || u.may(shown),
		kmsg.ACLOperationDescribeConfigs: u.may(shown),
		kmsg.ACLOperationAlter:           u.may(grown),
		kmsg.ACLOperationAlterConfigs:    u.may(updated),
		kmsg.ACLOperationDelete:          u.mayDelete(stream, topic, name),
		kmsg.ACLOperationCreate:          u.may(made),
	}
}

// mayDelete deletes a topic and recreates it, which gives it the same ID.
func (u native) mayDelete(stream, topic iggcon.Identifier, name string) bool {
	u.Helper()
	if !u.may(u.DeleteTopic(u.Context(), stream, topic)) {
		return false
	}
	_, err := u.root.CreateTopic(u.Context(), stream, name, sdktest.Durable(1))
	require.NoError(u, err)
	return true
}

func (u native) servers() map[kmsg.ACLOperation]bool {
	_, err := u.GetStats(u.Context())
	reads := u.may(err)
	return map[kmsg.ACLOperation]bool{kmsg.ACLOperationDescribe: reads, kmsg.ACLOperationDescribeConfigs: reads}
}

// A gateway that may not read users fails at startup.
func TestReadUsers(t *testing.T) {
	t.Parallel()
	iggytest.Each(t, func(t *testing.T, start iggytest.Start) {
		server := start(t, iggytest.NoFsync())
		root := sdktest.Root(t, server)
		permissions := &iggcon.Permissions{Global: iggcon.GlobalPermissions{ManageStreams: true}}
		_, err := root.CreateUser(t.Context(), "gateway", "secret", iggcon.Active, permissions, nil)
		require.NoError(t, err)
		s := store(t, server.Address(), func(c *iggy.Config) { c.Username, c.Password = "gateway", "secret" })
		a := open(t, s)
		require.ErrorContains(t, a.Check(t.Context()), "read_users")
		require.False(t, a.may(t, iggytest.Username, kmsg.ACLOperationRead, kmsg.ACLResourceTypeTopic, "t"))
		_, err = a.DescribeACLs(t.Context(), everyACL)
		require.ErrorContains(t, err, "rejected the gateway's request for user permissions")

		permissions.Global.ReadUsers = true
		require.NoError(t, root.UpdatePermissions(t.Context(), id(t, "gateway"), permissions))
		require.NoError(t, a.Check(t.Context()))
		require.Eventually(t, func() bool {
			return a.may(t, iggytest.Username, kmsg.ACLOperationRead, kmsg.ACLResourceTypeTopic, "t")
		}, soon, tick)
	})
}

// The authorizer follows as permissions are granted and revoked, and as users
// are created, deleted and deactivated.
func TestUsersChange(t *testing.T) {
	t.Parallel()
	iggytest.Each(t, func(t *testing.T, start iggytest.Start) {
		server := start(t, iggytest.NoFsync())
		s := store(t, server.Address(), func(c *iggy.Config) { c.TopicMap = "mapped=elsewhere/native" })
		for _, name := range []string{"mine", "mapped"} {
			_, err := s.CreateTopic(t.Context(), backend.NewTopic{Name: name, Partitions: 1})
			require.NoError(t, err)
		}
		at, err := s.Places(t.Context())
		require.NoError(t, err)
		require.False(t, at.Missing)
		elsewhere := 0
		for number, name := range at.Streams {
			if name == "elsewhere" {
				elsewhere = int(number)
			}
		}
		root, a := sdktest.Root(t, server), open(t, s)
		reads := func(topic string) bool {
			return a.may(t, "alice", kmsg.ACLOperationRead, kmsg.ACLResourceTypeTopic, topic)
		}
		require.False(t, reads("mine"))
		_, err = root.CreateUser(t.Context(), "alice", "secret", iggcon.Active, nil, nil)
		require.NoError(t, err)
		require.False(t, reads("mine"))
		streams := map[int]*iggcon.StreamPermissions{elsewhere: {PollMessages: true}}
		require.NoError(t, root.UpdatePermissions(t.Context(), id(t, "alice"), &iggcon.Permissions{Streams: streams}))
		require.True(t, reads("mapped"), "the map counts")
		require.False(t, reads("mine"))
		require.NoError(t, root.UpdatePermissions(t.Context(), id(t, "alice"), &iggcon.Permissions{Global: iggcon.GlobalPermissions{PollMessages: true}}))
		require.True(t, reads("mine"))
		inactive, active := iggcon.Inactive, iggcon.Active
		require.NoError(t, root.UpdateUser(t.Context(), id(t, "alice"), iggcon.UserUpdate{Status: &inactive}))
		require.False(t, reads("mine"))
		require.NoError(t, root.UpdateUser(t.Context(), id(t, "alice"), iggcon.UserUpdate{Status: &active}))
		require.True(t, reads("mine"))
		require.NoError(t, root.DeleteUser(t.Context(), id(t, "alice")))
		require.False(t, reads("mine"))
		_, err = s.User(t.Context(), "alice")
		require.ErrorIs(t, err, iggy.ErrNoUser)
	})
}

// While the server is unreachable, only cached permissions are valid. Lookups
// resume when it returns.
func TestServerAway(t *testing.T) {
	t.Parallel()
	iggytest.Each(t, func(t *testing.T, start iggytest.Start) {
		server := start(t, iggytest.NoFsync())
		s := store(t, server.Address(), nil)
		a := open(t, s)
		reads := func(user string) bool {
			return a.may(t, user, kmsg.ACLOperationRead, kmsg.ACLResourceTypeTopic, "t")
		}
		require.True(t, reads(iggytest.Username))
		server.Kill()
		require.Eventually(t, func() bool { return s.Healthy(t.Context()) != nil }, soon, tick)
		require.True(t, reads(iggytest.Username))
		require.True(t, reads(iggytest.Username))
		require.False(t, reads("nobody"))
		server.Start()
		root := sdktest.Root(t, server)
		_, err := root.CreateUser(t.Context(), "alice", "secret", iggcon.Active, &iggcon.Permissions{Global: iggcon.GlobalPermissions{PollMessages: true}}, nil)
		require.NoError(t, err)
		require.Eventually(t, func() bool { return reads("alice") }, soon, tick)
	})
}

// The permissions of the stream that a pattern maps to apply, also to topics
// that do not exist yet.
func TestPermissionsFollowPatterns(t *testing.T) {
	t.Parallel()
	iggytest.Each(t, func(t *testing.T, start iggytest.Start) {
		server := start(t, iggytest.NoFsync())
		s := store(t, server.Address(), func(c *iggy.Config) { c.TopicMap = "shop.*=shop/*, shop.salaries=kafka/salaries" })
		for _, name := range []string{"shop.orders", "shop.salaries", "orders"} {
			_, err := s.CreateTopic(t.Context(), backend.NewTopic{Name: name, Partitions: 1})
			require.NoError(t, err)
		}
		root, a := sdktest.Root(t, server), open(t, s)
		for stream, readable := range map[string][]string{"shop": {"shop.orders", "shop.later"}, "kafka": {"shop.salaries", "orders"}} {
			found, err := root.GetStream(t.Context(), id(t, stream))
			require.NoError(t, err)
			_, err = root.CreateUser(t.Context(), stream, "secret", iggcon.Active, &iggcon.Permissions{Streams: map[int]*iggcon.StreamPermissions{int(found.Id): {PollMessages: true}}}, nil)
			require.NoError(t, err)
			for _, topic := range []string{"shop.orders", "shop.later", "shop.salaries", "orders"} {
				require.Equal(t, slices.Contains(readable, topic), a.may(t, stream, kmsg.ACLOperationRead, kmsg.ACLResourceTypeTopic, topic), "%s reads %s", stream, topic)
			}
		}
	})
}
