//go:build stress

package main

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/internal/test/machinetest"
	"github.com/iggykafka/gateway/internal/test/processtest"
)

// BenchmarkThreeMachines measures the setup of docs/tasks/cluster.md beside three Kafka brokers, whose jars KAFKA_CLASSPATH names.
func BenchmarkThreeMachines(b *testing.B) {
	classPath := os.Getenv("KAFKA_CLASSPATH")
	if classPath == "" {
		b.Skip("no jars in KAFKA_CLASSPATH")
	}
	programs := machinetest.FindPrograms(b)
	machinetest.Run(b, machinetest.Subnet, func(n *machinetest.Network) {
		site := machinetest.StartCluster(n, programs)
		kafka := startBrokers(b, n, site.Operator, classPath)
		b.Run("throughput", func(b *testing.B) {
			require.NoError(b, run(b.Context(), []string{
				"-only=throughput", "-sizes=1024", "-acks=all", "-partitions=12", "-warmup=3", "-rounds=4",
				"-ca", site.Path("ca.crt"), "-mechanism=PLAIN", "-user=admin", "-password-file", site.Path("admin.password"),
				"sasl_ssl://" + site.Brokers[0], "sasl_ssl://" + kafka.addresses[0],
			}))
		})
		b.Run("gateways", func(b *testing.B) { measureGateways(startWriters(b, site.Operator, site.Brokers, classPath), site) })
		b.Run("Kafka", func(b *testing.B) { kafka.measure(startWriters(b, site.Operator, kafka.addresses, classPath)) })
	})
}

func measureGateways(w writers, site *machinetest.Site) {
	caughtUp := func() {
		site.AwaitCaughtUp()
		site.Await("cluster", "health")
	}
	hosts := site.Hosts
	w.measure("a node is killed", func(i int) { hosts[i].Iggy.Kill() }, func(i int) { hosts[i].Iggy.Start() }, caughtUp)
	w.measure("a gateway is killed", func(i int) { hosts[i].Gateway.Kill() }, func(i int) { hosts[i].Gateway.Start() }, caughtUp)
	w.measure("both are killed", func(i int) { hosts[i].Iggy.Kill(); hosts[i].Gateway.Kill() }, func(i int) { hosts[i].PowerOn() }, caughtUp)
	w.measure("a machine vanishes", func(i int) { hosts[i].PowerOff() }, func(i int) { hosts[i].PowerOn() }, caughtUp)
	w.measure("a gateway restarts", func(i int) { restart(hosts[i].Gateway); caughtUp() }, func(int) {}, caughtUp)
	w.measure("a node restarts", func(i int) { restart(hosts[i].Iggy); caughtUp() }, func(int) {}, caughtUp)
}

// restart ignores the exit status, which is not 0 for a Kafka broker.
func restart(p *processtest.Process) {
	p.Signal(syscall.SIGTERM)
	_ = p.Wait()
	p.Start()
}

// brokers are three Kafka brokers that are also the controllers.
type brokers struct {
	addresses []string
	machines  []*machinetest.Machine
	processes []*processtest.Process
}

// startBrokers changes Kafka's defaults only for three replicas, and for the same TLS and login as the gateways have.
func startBrokers(b *testing.B, n *machinetest.Network, o machinetest.Operator, classPath string) (k brokers) {
	o.CreateCredentials("--names broker-1 broker-2 broker-3")
	for id := 1; id <= 3; id++ {
		k.machines = append(k.machines, n.Add(fmt.Sprint("10.0.0.2", id), fmt.Sprint("broker-", id)))
	}
	for i, m := range k.machines {
		properties := strings.Join([]string{
			"process.roles=broker,controller", fmt.Sprint("node.id=", i+1), "log.dirs=data", "default.replication.factor=3",
			"controller.quorum.voters=1@broker-1:9094,2@broker-2:9094,3@broker-3:9094", "controller.listener.names=CONTROLLER",
			"listeners=SASL_SSL://:9093,CONTROLLER://:9094", "advertised.listeners=SASL_SSL://" + m.Name + ":9093",
			"listener.security.protocol.map=SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT", "inter.broker.listener.name=SASL_SSL",
			"ssl.keystore.type=PEM", "ssl.keystore.location=keys.pem", "ssl.truststore.type=PEM", "ssl.truststore.location=" + o.Path("ca.crt"),
			"sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.inter.broker.protocol=PLAIN",
			fmt.Sprintf("listener.name.sasl_ssl.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required "+
				`username="admin" password=%[1]q user_admin=%[1]q;`, o.Password()),
		}, "\n")
		require.NoError(b, os.WriteFile(m.Disk.Path+"/server.properties", []byte(properties), 0o600))
		const start = `cat "$1/tls.key" "$1/tls.crt" >keys.pem
			[ -d data ] || java kafka.tools.StorageTool format -t YmVuY2hiZW5jaGJlbmNoYg -c server.properties
			exec java -Xms1G -Xmx1G kafka.Kafka server.properties`
		k.processes = append(k.processes, m.Start([]string{"CLASSPATH=" + classPath}, "sh", "-ec", start, "sh", o.Path("broker-1")))
		k.addresses = append(k.addresses, m.Name+":9093")
	}
	admin := kadm.NewClient(newMachineClient(b, o, k.addresses))
	require.EventuallyWithT(b, func(t *assert.CollectT) {
		listed, err := admin.ListBrokers(b.Context())
		require.NoError(t, err)
		require.Len(t, listed, 3)
	}, machinetest.Timeout, time.Second)
	return k
}

func (k brokers) measure(w writers) {
	// Leaders return to a broker only after five minutes, so without this election the next fault could hit none or most.
	caughtUp := func() {
		require.EventuallyWithT(w.b, func(t *assert.CollectT) {
			_, electErr := w.admin.ElectLeaders(w.b.Context(), kadm.ElectPreferredReplica, nil)
			topics, err := w.admin.ListTopics(w.b.Context(), pausesTopic)
			require.NoError(t, errors.Join(electErr, err, topics.Error()))
			topics.EachPartition(func(p kadm.PartitionDetail) {
				require.Len(t, p.ISR, 3)
				require.Equal(t, p.Replicas[0], p.Leader)
			})
		}, machinetest.Timeout, time.Second)
	}
	start := func(i int) {
		k.machines[i].Plug()
		k.processes[i].Start()
	}
	w.measure("a broker is killed", func(i int) { k.processes[i].Kill() }, start, caughtUp)
	w.measure("a machine vanishes", func(i int) { k.machines[i].Unplug(); k.processes[i].Kill() }, start, caughtUp)
	w.measure("a broker restarts", func(i int) { restart(k.processes[i]); caughtUp() }, func(int) {}, caughtUp)
}

func newMachineClient(b *testing.B, o machinetest.Operator, addresses []string, options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(slices.Concat(o.Options(), options, []kgo.Opt{kgo.SeedBrokers(addresses...)})...)
	require.NoError(b, err)
	b.Cleanup(client.Close)
	return client
}
