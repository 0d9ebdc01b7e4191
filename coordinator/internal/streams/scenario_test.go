package streams

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/internal/test/scenariotest"
)

// TestScenarios runs the files in testdata, with the topology wordCount. Each line of a
// block is one command:
//
//	topics NAME=PARTITIONS...     0 deletes a topic; without arguments, topics cannot be read
//	set [standbys=N] [tags=(KEY,...)] [delay=D] [interval=D] [max-members=N] [full=BOOL]
//	join ID [process=P] [instance=I] [topology=EPOCH] [host=H] [zone=Z] [stored=PARTITION]
//	beat ID EPOCH [active=(0:01,...)] [standby=(...)] [owns-nothing] [instance=I] [shutdown]
//	commit ID EPOCH TOPIC PARTITION
//	wait DURATION
//	reload                        restores the group from its snapshot
//	describe
func TestScenarios(t *testing.T) {
	scenariotest.Walk(t, "testdata", func(t *testing.T, path string) {
		if !strings.HasSuffix(path, ".txt") {
			return
		}
		s := scenario{world: newWorld(), endpointEpochs: map[string]int32{}}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			var out strings.Builder
			for line := range strings.Lines(d.Input) {
				cmd, args, err := datadriven.ParseLine(line)
				require.NoError(t, err)
				out.WriteString(s.do(t, &datadriven.TestData{Cmd: cmd, CmdArgs: args, Pos: d.Pos}))
			}
			return out.String()
		})
	})
}

type scenario struct {
	*world
	endpointEpochs map[string]int32
}

func (s scenario) do(t *testing.T, d *datadriven.TestData) string {
	word := func(i int) string { return d.CmdArgs[i].Key }
	switch d.Cmd {
	case "topics":
		for _, arg := range d.CmdArgs {
			s.topics[arg.Key] = number(t, arg.Vals[0])
		}
		if s.publish(); len(d.CmdArgs) == 0 {
			s.catalog = nil
		}
	case "set":
		d.MaybeScanArgs(t, "standbys", &s.settings.Standbys)
		d.MaybeScanArgs(t, "tags", &s.settings.Tags)
		d.MaybeScanArgs(t, "delay", &s.settings.InitialDelay)
		d.MaybeScanArgs(t, "interval", &s.settings.AssignmentInterval)
		d.MaybeScanArgs(t, "max-members", &s.cfg.MaxMembers)
		d.MaybeScanArgs(t, "full", &s.full)
	case "join":
		return s.heartbeat(t, d, joining(word(0), word(0)))
	case "beat":
		return s.heartbeat(t, d, coordinator.StreamsHeartbeatRequest{MemberID: word(0), Epoch: number(t, word(1)), RebalanceTimeout: -1})
	case "commit":
		return fmt.Sprintf("commit %s@%s %s-%s: %v\n", word(0), word(1), word(2), word(3), s.commit(word(0), number(t, word(1)), word(2), number(t, word(3))))
	case "wait":
		duration, err := time.ParseDuration(word(0))
		require.NoError(t, err)
		s.now = s.now.Add(duration)
		s.Tick(s.now)
	case "reload":
		s.reload(t)
	case "describe":
		group := s.Describe()
		out := fmt.Sprintf("%s, epoch %d, assignment epoch %d\n", group.State, group.Epoch, group.AssignmentEpoch)
		for _, m := range group.Members {
			out += fmt.Sprintf("  %s@%d has %s; target %s\n", m.MemberID, m.Epoch, showTasks(m.Assignment), showTasks(m.Target))
		}
		return out
	default:
		t.Fatalf("%s: unknown command %s", d.Pos, d.Cmd)
	}
	return ""
}

func number(t *testing.T, text string) int32 {
	n, err := strconv.ParseInt(text, 10, 32)
	require.NoError(t, err)
	return int32(n)
}

func (s scenario) heartbeat(t *testing.T, d *datadriven.TestData, r coordinator.StreamsHeartbeatRequest) string {
	r.EndpointEpoch, r.Shutdown = s.endpointEpochs[r.MemberID], d.HasArg("shutdown")
	activeTasks, hasActive := d.Arg("active")
	standbyTasks, hasStandby := d.Arg("standby")
	if hasActive || hasStandby || d.HasArg("owns-nothing") {
		r.Owned = owning(activeTasks.Vals, standbyTasks.Vals)
	}
	for _, arg := range d.CmdArgs {
		switch arg.Key {
		case "process":
			r.ProcessID = &arg.Vals[0]
		case "instance":
			r.InstanceID = &arg.Vals[0]
		case "topology":
			r.Topology.Epoch = number(t, arg.Vals[0])
		case "host":
			r.Endpoint = &coordinator.Endpoint{Host: arg.Vals[0], Port: 80}
		case "zone":
			r.Tags = []coordinator.KeyValue{{Key: "zone", Value: arg.Vals[0]}}
		case "stored":
			r.TaskOffsets = []coordinator.TaskOffset{{Subtopology: "1", Partition: number(t, arg.Vals[0])}}
		}
	}
	result, outcome := s.send(r)
	if outcome.Code != coordinator.None {
		return fmt.Sprintf("%s: %v: %s\n", r.MemberID, outcome.Code, outcome.Message)
	}
	s.endpointEpochs[r.MemberID] = result.EndpointEpoch
	out := fmt.Sprintf("%s@%d", result.MemberID, result.Epoch)
	if result.Assignment != nil {
		out += " gets " + showTasks(*result.Assignment)
	}
	for _, status := range result.Statuses {
		out += fmt.Sprintf("\n  status %d: %s", status.Code, status.Detail)
	}
	for _, topic := range result.MissingTopics {
		out += fmt.Sprintf("\n  create %v", topic)
	}
	for _, e := range result.Endpoints {
		out += "\n  endpoint " + e.Endpoint.Host + showPartitions(" active", e.Active) + showPartitions(" standby", e.Standby)
	}
	return out + "\n"
}

func showPartitions(role string, topics []coordinator.TopicPartitions) (out string) {
	for _, topic := range topics {
		out += fmt.Sprintf("%s %s%v", role, topic.Name, topic.Partitions)
		role = ""
	}
	return out
}

func showTasks(a coordinator.TaskAssignment) string {
	show := func(lists []coordinator.Tasks) string {
		var texts []string
		for _, list := range lists {
			texts = append(texts, list.Subtopology+":"+strings.NewReplacer("[", "", "]", "", " ", "").Replace(fmt.Sprint(list.Partitions)))
		}
		return strings.Join(texts, ",")
	}
	if a.Standby == nil {
		return "active=(" + show(a.Active) + ")"
	}
	return "active=(" + show(a.Active) + ") standby=(" + show(a.Standby) + ")"
}
