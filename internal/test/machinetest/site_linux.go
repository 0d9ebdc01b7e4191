package machinetest

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/test/processtest"
)

// Subnet has the addresses in the files of deploy/production.
const Subnet = "10.0.0.0/24"

// Site is a running production setup.
type Site struct {
	Operator
	Hosts []*Host
	// Brokers are the clients' bootstrap servers.
	Brokers []string

	iggyHost, rootPassword string
}

// Host is a machine with Iggy and a gateway.
type Host struct {
	*Machine
	Iggy, Gateway *processtest.Process
}

// StartCluster follows docs/tasks/cluster.md. It returns when all three machines serve.
func StartCluster(n *Network, programs Programs) *Site {
	n.t.Helper()
	s := &Site{Operator: newOperator(n.t, programs)}
	s.CreateCredentials("kafka.example.com iggy.example.com kafka-1.example.com kafka-2.example.com kafka-3.example.com")
	s.CreateCredentials("--nodes 10.0.0.11 10.0.0.12 10.0.0.13")
	for i := range 3 {
		h := &Host{Machine: n.Add(fmt.Sprint("10.0.0.", 11+i), fmt.Sprintf("kafka-%d.example.com", i+1))}
		s.startIggy(h, h.Address, s.variables("iggy-0.10-cluster.env", h.Address+"/secrets.env"), "--replica-id", strconv.Itoa(i))
	}
	_, s.rootPassword, _ = strings.Cut(s.variables("secrets.env")[0], "IGGY_ROOT_PASSWORD=")
	s.iggyHost = s.Hosts[0].Address
	s.createToken(s.iggyHost, s.rootPassword)
	for i, h := range s.Hosts {
		s.startGateway(h, "cluster.yaml", "--node_id", strconv.Itoa(i+1), "--advertise", h.Name)
	}
	s.AwaitCaughtUp()
	return s
}

// StartSingle follows docs/tasks/run-on-iggy.md with one machine, and returns when it serves. The variables are added to Iggy's.
func StartSingle(n *Network, programs Programs, variables ...string) *Site {
	n.t.Helper()
	s := &Site{Operator: newOperator(n.t, programs), iggyHost: "iggy.example.com", rootPassword: "secret"}
	s.CreateCredentials("kafka.example.com iggy.example.com kafka.example.com")
	h := &Host{Machine: n.Add("10.0.0.11", "kafka.example.com", s.iggyHost)}
	s.startIggy(h, s.iggyHost, slices.Concat(s.variables("iggy-0.10.env"), []string{"IGGY_ROOT_PASSWORD=" + s.rootPassword}, variables))
	s.createToken(s.iggyHost, s.rootPassword)
	s.startGateway(h, "standby.yaml")
	s.Await("topics", "list")
	return s
}

func (s *Site) startIggy(h *Host, certified string, variables []string, args ...string) {
	h.Install("iggy", s.filesOf(certified)...)
	h.createDataDirectory()
	h.Iggy = h.Start(append(variables, s.programs.Variable()), append(IggyEntrypoint(s.t), args...)...)
	s.Hosts = append(s.Hosts, h)
}

func (s *Site) startGateway(h *Host, config string, flags ...string) {
	h.Install("kafka-gateway", append(s.filesOf(h.Name), s.Path("iggy.token"), s.Path(config))...)
	h.Gateway = h.Start([]string{s.programs.Variable()}, append([]string{"kafka-gateway", "--config", "/etc/kafka-gateway/" + config}, flags...)...)
	s.Brokers = append(s.Brokers, h.Name+":9093")
}

// AwaitCaughtUp waits until a node may be restarted. Iggy sends an empty node only a few partitions at a time.
func (s *Site) AwaitCaughtUp() {
	s.t.Helper()
	output, err := s.command(s.Brokers, "cluster", "can-restart", "--wait", "--timeout=20m")
	require.NoError(s.t, err, output)
}

// Await repeats a command until it succeeds.
func (s *Site) Await(args ...string) {
	s.t.Helper()
	require.EventuallyWithT(s.t, func(t *assert.CollectT) {
		output, err := s.command(s.Brokers, args...)
		require.NoError(t, err, "%v: %s", args, output)
	}, Timeout, time.Second)
}

// Root returns a native client.
func (s *Site) Root() iggcon.Client { return s.logIn(s.iggyHost, "iggy", s.rootPassword) }

// MetadataLeader returns the host whose node leads Iggy's metadata. All nodes must be up.
func (s *Site) MetadataLeader() *Host {
	root := s.Root()
	defer root.Close()
	cluster, err := root.GetClusterMetadata(s.t.Context())
	require.NoError(s.t, err)
	leader := slices.IndexFunc(cluster.Nodes, func(n iggcon.ClusterNode) bool { return n.Role == iggcon.RoleLeader })
	require.NotEqual(s.t, -1, leader, "no leader among %v", cluster.Nodes)
	return s.Hosts[cluster.Nodes[leader].ReplicaID]
}

// DataDirectory returns Iggy's.
func (h *Host) DataDirectory() string { return filepath.Join(h.Disk.Path, "local_data") }

func (h *Host) createDataDirectory() {
	require.NoError(h.network.t, os.Mkdir(h.DataDirectory(), 0o700))
}

// PowerOff stops both programs at once, without closing their connections, and loses what they have not synced.
func (h *Host) PowerOff() {
	h.Unplug()
	h.Iggy.Signal(syscall.SIGSTOP) // otherwise it would see its disk fail
	h.Disk.Fail()
	h.Iggy.Kill()
	h.Gateway.Kill()
	h.Disk.Restart()
}

// ReplaceDisk gives a machine that is off an empty disk.
func (h *Host) ReplaceDisk() {
	h.Disk.Replace()
	h.createDataDirectory()
}

// PowerOn follows PowerOff, and does not wait.
func (h *Host) PowerOn() {
	h.Plug()
	h.Iggy.Start()
	h.Gateway.Start()
}
