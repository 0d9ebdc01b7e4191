//go:build clients

package containers

import (
	"cmp"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/test/repository"
)

var servicesFile = flag.String("services", "internal/test/containers/testdata/services.json", "the `file` of services, from the root of the repository")

// service is a broker in a Compose file or a CI workflow.
type service struct {
	Family, Service, Hostname, Alias, User string
	Environment                            map[string]string
	Ports, Volumes                         []string
	Healthcheck                            struct{ Form, Command string }
	// Init runs in a second container of the image.
	Init struct {
		Shell string
		Calls []toolCall
	}
	// RunInside runs in the broker's container. If it has a start script, it is the container's command.
	RunInside []toolCall `json:"run_inside"`
	Clients   struct{ Containers, Host []string }
}

// toolCall is a command line without the values of its flags.
type toolCall struct {
	Tool  string
	Flags []string
}

func readServices(t *testing.T) (all []service) {
	require.NoError(t, json.Unmarshal([]byte(repository.Read(t, *servicesFile)), &all))
	require.NotEmpty(t, all)
	for _, s := range all {
		for _, volume := range s.Volumes {
			require.Regexp(t, `^/[\w./-]+$`, volume, "a volume is only a path in the container")
		}
	}
	return all
}

func (c toolCall) startsBroker() bool {
	return slices.Contains([]string{"run", "run.sh", "launch", "start-kafka.sh"}, path.Base(c.Tool))
}

// script returns a shell script that makes the calls. The topics that it creates are named topic1, topic2 and so on.
func script(calls []toolCall, bootstrap, topic string) (text string, created []string) {
	values := map[string]string{
		"--bootstrap-server": bootstrap, "--broker-list": bootstrap, "-b": bootstrap, "kafka-ready": "1 60", "--topic": topic,
		"--partitions": "2", "--replication-factor": "1", "--config": "retention.ms=60000", "--timeout-ms": "5000", "--max-messages": "1",
	}
	for _, call := range calls {
		if slices.Contains(call.Flags, "--create") {
			values["--topic"] = fmt.Sprint(topic, len(created)+1)
			created = append(created, values["--topic"])
		}
		line := call.Tool
		for _, flag := range call.Flags {
			line += " " + flag + " " + values[flag]
		}
		switch {
		case call.startsBroker():
			line += " &"
		case len(call.Flags) == 0:
			line = "command -v " + line
		case strings.Contains(call.Tool, "console-producer"):
			line = "echo teapot | " + line
		case strings.Contains(call.Tool, "console-consumer") && strings.Contains(text, "teapot"):
			line = "records=$(" + line + `); test "$records" = teapot`
		}
		text += line + "\n"
	}
	return text, created
}

// variable returns the value of the first of Kafka's variables that the service has.
func (s service) variable(names ...string) (value string) {
	for _, name := range names {
		value = cmp.Or(value, s.Environment["KAFKA_"+name], s.Environment["KAFKA_CFG_"+name], s.Environment[name])
	}
	return value
}

// inNetwork returns the addresses for other containers: those that clients use, and any others that have the service's name.
func (s service) inNetwork() []string {
	addresses := slices.Clone(s.Clients.Containers)
	for item := range strings.SplitSeq(s.variable("ADVERTISED_LISTENERS")+",://"+s.variable("ADVERTISED_HOST_NAME")+":9092", ",") {
		name, address, _ := strings.Cut(strings.TrimSpace(item), "://")
		if strings.HasPrefix(address, s.Service+":") && name != "CONTROLLER" && !slices.Contains(addresses, address) {
			addresses = append(addresses, address)
		}
	}
	return addresses
}

func portOf(address string) string { return address[strings.LastIndex(address, ":")+1:] }

// published returns the container's port behind an address on the host.
func (s service) published(t *testing.T, address string) string {
	i := slices.IndexFunc(s.Ports, func(mapping string) bool { return strings.Contains(":"+mapping, ":"+portOf(address)+":") })
	require.NotEqual(t, -1, i, "%s is not published", address)
	return portOf(s.Ports[i])
}

func (s service) spec() spec {
	described := spec{hostname: s.Hostname, user: s.User, aliases: strings.Fields(s.Service + " " + s.Alias), volumes: s.Volumes}
	for name, value := range s.Environment {
		described.environ = append(described.environ, name+"="+value)
	}
	return described
}

func (s service) test(t *testing.T, e engine) {
	t.Parallel()
	described := s.spec()
	described.network = e.create(t, "network", "--internal")
	bootstrap := append(s.inNetwork(), "localhost:9092")[0]
	inside, topics := script(s.RunInside, bootstrap, "inside")
	if slices.ContainsFunc(s.RunInside, toolCall.startsBroker) {
		described.command = []string{"bash", "-ec", inside + "echo the calls have ended; wait"}
	}
	broker := e.start(t, described)
	broker.awaitLog(t, "Kafka Server started")
	broker.awaitHealth(t)
	switch check := s.Healthcheck; {
	case check.Form == "CMD":
		broker.run(t, "sh", "-c", "exec "+check.Command)
	case check.Command != "":
		broker.run(t, "sh", "-c", check.Command)
	}
	if described.command != nil {
		broker.awaitLog(t, "the calls have ended")
	} else {
		broker.run(t, "sh", "-ec", inside)
	}
	if calls, created := script(s.Init.Calls, bootstrap, "init"); calls != "" {
		second := e.start(t, spec{network: described.network, command: []string{strings.Fields(cmp.Or(s.Init.Shell, "sh"))[0], "-ec", calls}})
		require.Equal(t, "0", second.awaitExit(t))
		topics = append(topics, created...)
	}
	s.requireDataOnVolume(t, broker)

	target := net.JoinHostPort(broker.ip, "9092")
	for _, address := range s.inNetwork() {
		target = net.JoinHostPort(broker.ip, portOf(address))
		requireRoundTrip(t, address, target)
	}
	for _, address := range s.Clients.Host {
		target = net.JoinHostPort(broker.ip, s.published(t, address))
		requireRoundTrip(t, address, target)
	}
	client := connect(t, bootstrap, target)
	s.requireTopics(t, kadm.NewClient(client), topics)
	s.requireBrokerDefaults(t, client)
	s.requireTopicDefaults(t, kadm.NewClient(client))
}

func (s service) requireDataOnVolume(t *testing.T, broker *container) {
	dirs := slices.DeleteFunc(slices.Clone(s.Volumes), func(volume string) bool { return path.Ext(volume) != "" })
	if asked := s.variable("LOG_DIRS"); asked != "" {
		dirs = []string{asked}
	}
	if len(dirs) > 0 {
		require.Equal(t, "700", broker.run(t, slices.Concat([]string{"find"}, dirs, []string{"-name", "topics", "-printf", "%m"})...))
	}
}

func (s service) requireTopics(t *testing.T, admin *kadm.Client, created []string) {
	topics, err := admin.ListTopics(t.Context())
	require.NoError(t, err)
	require.Subset(t, topics.Names(), created)
	for item := range strings.SplitSeq(s.variable("CREATE_TOPICS"), ",") {
		if parts := strings.Split(strings.TrimSpace(item), ":"); len(parts) > 1 {
			require.Equal(t, parts[1], fmt.Sprint(len(topics[parts[0]].Partitions)), item)
		}
	}
}

func (s service) requireBrokerDefaults(t *testing.T, client *kgo.Client) {
	req := kmsg.NewPtrMetadataRequest()
	req.AllowAutoTopicCreation = true
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: kmsg.StringPtr("automatic")}}
	cluster, err := req.RequestWith(t.Context(), client)
	require.NoError(t, err)
	require.Equal(t, cmp.Or(s.variable("NODE_ID", "BROKER_ID"), "1"), fmt.Sprint(cluster.Brokers[0].NodeID))
	if id := s.variable("CLUSTER_ID", "KRAFT_CLUSTER_ID"); id != "" {
		require.Equal(t, id, *cluster.ClusterID)
	}
	admin := kadm.NewClient(client)
	_, err = admin.CreateTopic(t.Context(), 1, 1, nil, "automatic")
	require.Equal(t, s.variable("AUTO_CREATE_TOPICS_ENABLE") != "false", errors.Is(err, kerr.TopicAlreadyExists), "automatic creation: %v", err)
	_, err = admin.CreateTopic(t.Context(), 1, 3, nil, "replicated")
	require.ErrorIs(t, err, kerr.InvalidReplicationFactor)

	described, err := admin.DescribeBrokerConfigs(t.Context(), cluster.Brokers[0].NodeID)
	require.NoError(t, err)
	configs := map[string]string{}
	for _, c := range described[0].Configs {
		configs[c.Key] = c.MaybeValue()
	}
	require.Equal(t, cmp.Or(s.variable("GROUP_INITIAL_REBALANCE_DELAY_MS"), "3000"), configs["group.initial.rebalance.delay.ms"])
	acls, err := admin.DescribeACLs(t.Context(), kadm.NewACLs().Topics().Allow().AllowHosts().Operations().ResourcePatternType(kadm.ACLPatternAny))
	require.NoError(t, err)
	require.Equal(t, s.variable("AUTHORIZER_CLASS_NAME") == "", errors.Is(acls[0].Err, kerr.SecurityDisabled))
}

func (s service) requireTopicDefaults(t *testing.T, admin *kadm.Client) {
	topic, err := admin.CreateTopic(t.Context(), -1, -1, nil, "defaults")
	require.NoError(t, err)
	require.Equal(t, cmp.Or(s.variable("NUM_PARTITIONS"), "1"), fmt.Sprint(topic.NumPartitions))
	hours, err := strconv.Atoi(cmp.Or(s.variable("LOG_RETENTION_HOURS"), "168"))
	require.NoError(t, err)
	for name, want := range map[string]string{
		"retention.ms":      cmp.Or(s.variable("LOG_RETENTION_MS"), fmt.Sprint(max(hours*3_600_000, -1))),
		"retention.bytes":   cmp.Or(s.variable("LOG_RETENTION_BYTES"), "-1"),
		"segment.bytes":     cmp.Or(s.variable("LOG_SEGMENT_BYTES"), "1073741824"),
		"max.message.bytes": cmp.Or(s.variable("MESSAGE_MAX_BYTES"), "1048588"),
		"compression.type":  cmp.Or(s.variable("COMPRESSION_TYPE"), "producer"),
	} {
		require.Equal(t, &want, topic.Configs[name].Value, name)
	}
}
