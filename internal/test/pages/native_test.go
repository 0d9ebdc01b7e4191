package pages_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/test/pagetest"
	"github.com/iggykafka/gateway/internal/test/repository"
)

// These tests follow the recipes for topics that native Iggy clients use.

// newNativeSession starts a gateway on an Iggy server, and returns a native client of that server too.
func newNativeSession(t *testing.T, binary string, server iggytest.Server, flags ...string) (session, *iggytest.Native) {
	native := iggytest.NewNative(server, nil)
	t.Cleanup(native.Close)
	return newSessionOn(t, binary, server, flags...), native
}

func (s session) awaitValues(topic string, want ...string) {
	s.await(fmt.Sprint(want, " in ", topic), func() bool {
		got, err := s.try("kafka-gateway consume -o :end " + topic)
		return err == nil && got == strings.Join(want, "\n")+"\n"
	})
}

func checkSharedRestore(t *testing.T, binary string) {
	// The recipe must not rely on the default format.
	s, native := newNativeSession(t, binary, iggytest.StandIn(t, iggytest.At(iggytest.V010)), "--iggy.format=batch")
	s.must(`kafka-gateway topics create orders -p 3 --set cleanup.policy=compact --set iggy.format=record
		echo '{"key": "k", "value": "kafka"}' | kafka-gateway produce orders -f json -p 0 --registry ''`)
	require.NoError(t, native.Send("kafka", "orders", 0, "native"))
	s.must("kafka-gateway groups reset billing --topic orders:0 --to-offset 1 --execute")

	replica := newSession(t, binary, "--replica.source="+s.addr)
	replica.awaitValues("orders", "kafka", "native")
	replica.await("the commit", func() bool { return len(replica.unread("billing", "orders")) == 1 })
	temporary := shortTerminal(t, binary)
	replica.must("kafka-gateway storage backup - --storage.dir data | kafka-gateway storage restore - --storage.dir " + temporary.dir + "/temporary")
	temporary.serveStore("temporary")
	s.must("kafka-gateway topics delete orders")

	recipe := taskSection(t, "back-up", "Restore a topic that native clients use").Block(t, "migrate run")
	s.must(strings.NewReplacer("127.0.0.1:19092", temporary.addr, "127.0.0.1:9092", s.addr).Replace(recipe))
	polled, err := native.Poll("kafka", "orders", 0, 0, 10)
	require.NoError(t, err)
	require.Len(t, polled.Messages, 2)
	require.EqualValues(t, "native", polled.Messages[1].Payload)
	require.NoError(t, native.Send("kafka", "orders", 0, "later"))
	s.awaitValues("orders", "kafka", "native", "later")
	require.Len(t, s.unread("billing", "orders"), 2)
}

func checkReplicaAfterCrash(t *testing.T, binary string) {
	server := iggytest.StandIn(t, iggytest.At(iggytest.V010), iggytest.Lossy(0)) // its native topics are not durable
	s, native := newNativeSession(t, binary, server, "--iggy.topic_map=*=shop/*")
	require.NoError(t, native.CreateStream("shop"))
	require.NoError(t, native.CreateTopic("shop", "orders", 1))
	send := func(value string) {
		client := iggytest.NewNative(server, nil)
		defer client.Close()
		require.NoError(t, client.Send("shop", "orders", 0, value))
	}
	send("saved")
	server.Stop()
	server.Start()
	send("lost")
	replica := newSession(t, binary, "--replica.source="+s.addr)
	replica.awaitValues("orders", "saved", "lost")
	server.Kill()
	server.Start()
	// Nothing is sent meanwhile, because a replica that has copied a later record first may notice nothing.
	replica.await("the replica's report", func() bool {
		report, _ := replica.try("kafka-gateway doctor -b " + replica.addr)
		return strings.Contains(report, "the target may have the only copy")
	})
	send("later")
	s.awaitValues("orders", "saved", "later")

	recipe := pagetest.Read(t, repository.Path("docs/troubleshooting/recovery.md")).Block(t, "migrate accept")
	replica.must(replace(t, recipe, "replica:9092", replica.addr))
	require.Contains(t, replica.must("cat orders.jsonl"), `"value":"lost"`)
	replica.awaitValues("orders", "saved", "later")
}

func checkDurableReplacement(t *testing.T, binary string) {
	command := os.Getenv("IGGY_CLI_0_10")
	if command == "" {
		t.Skip("IGGY_CLI_0_10 does not name Iggy's command")
	}
	server := iggytest.Real(t, iggytest.At(iggytest.V010))
	s, native := newNativeSession(t, binary, server, "--iggy.topic_map=shop.*=shop/*")
	s.must(fmt.Sprintf(`iggy() { %q -u %s -p %s --tcp-server-address %s "$@"; }`, command, iggytest.Username, iggytest.Password, server.Address()))
	s.must("iggy stream create shop || iggy stream get shop; iggy topic create shop orders 3 none; iggy consumer-group create shop orders billing")
	require.NoError(t, native.Send("shop", "orders", 0, "old"))
	s.must("iggy message poll --next --auto-commit --consumer audit shop orders 0")
	s.awaitValues("shop.orders", "old")
	s.must("kafka-gateway groups reset reports --topic shop.orders --to-latest --execute")
	const produce = "echo new | kafka-gateway produce shop.orders -p 0 --registry ''"
	_, err := s.try(produce)
	require.ErrorContains(t, err, "INVALID_REQUIRED_ACKS")

	for _, step := range taskSection(t, "native-clients", "Replace a topic by a durable one").Blocks() {
		s.must(step)
	}
	s.must(produce)
	server.Kill()
	server.Start()
	s.awaitValues("shop.orders", "new")
	require.Len(t, s.unread("reports", "shop.orders"), 1)
	require.Regexp(t, `\| new +\|`, s.must("iggy message poll --next --consumer audit shop orders 0"))
	require.Contains(t, s.must("iggy consumer-group list shop orders"), "billing")
}
