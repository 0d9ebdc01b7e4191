package share

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/internal/codec"
	"github.com/iggykafka/gateway/coordinator/internal/group"
	"github.com/iggykafka/gateway/coordinator/internal/machine"
	"github.com/iggykafka/gateway/internal/test/scenariotest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var start = time.Unix(1_700_000_000, 0)

// world does for one persistent group what the host does.
type world struct {
	cfg      coordinator.Config
	g        *Group
	now      time.Time
	catalog  *coordinator.Catalog
	interval time.Duration
	used     group.Usage // as the host would count it
	topicIDs byte
}

func newWorld() *world {
	w := &world{cfg: coordinator.DefaultConfig(), now: start, catalog: &coordinator.Catalog{Version: 1}}
	w.g = New("g", machine.Env{Config: &w.cfg, Persistent: true, Reserve: func(u group.Usage) bool {
		if w.used.Bytes+u.Bytes > w.cfg.MemoryBudget {
			return false
		}
		w.used = machine.AddUsage(w.used, u)
		return true
	}})
	w.g.Create(w.now)
	w.used = w.g.Usage()
	return w
}

// setTopic creates or resizes a topic, or deletes it if it has no partitions.
func (w *world) setTopic(name string, partitions int32) {
	t, found := w.catalog.Find(name)
	if !found {
		w.topicIDs++
		t = coordinator.Topic{Name: name, ID: uuid.UUID{w.topicIDs}}
	}
	topics := slices.DeleteFunc(slices.Clone(w.catalog.Topics), func(t coordinator.Topic) bool { return t.Name == name })
	if t.Partitions = partitions; partitions > 0 {
		topics = append(topics, t)
	}
	slices.SortFunc(topics, func(a, b coordinator.Topic) int { return strings.Compare(a.Name, b.Name) })
	w.catalog = &coordinator.Catalog{Version: w.catalog.Version + 1, Topics: topics}
}

func (w *world) heartbeat(t require.TestingT, r coordinator.ShareHeartbeatRequest) Response {
	if refusal := Check(&w.cfg, r); refusal.Code != coordinator.None {
		return Response{Outcome: refusal}
	}
	w.g.Tick(w.now)
	response := w.g.Heartbeat(w.now, Heartbeat{Request: r, SessionTimeout: 45 * time.Second, AssignmentInterval: w.interval})
	if w.g.MarkSaved(w.g.Revision()); !w.g.Idle() {
		require.LessOrEqual(t, w.g.Usage().Bytes, w.used.Bytes, "the group grew without a reservation")
	}
	w.used = w.g.Usage()
	return response
}

func (w *world) restore(snapshot []byte) (*Group, error) {
	r := codec.NewReader(snapshot[1:])
	r.Text()
	g := Restore("g", w.g.Env, r, w.now)
	return g, r.Err()
}

// verify compares the group with one that is restored from its snapshot.
func (w *world) verify(t require.TestingT) *Group {
	snapshot := w.g.Snapshot()
	restored, err := w.restore(snapshot)
	require.NoError(t, err)
	require.Equal(t, snapshot, restored.Snapshot())
	require.Equal(t, w.g.Describe(), restored.Describe())
	require.Equal(t, w.g.Usage(), restored.Usage())
	require.Equal(t, w.g.State(), restored.State())
	require.Less(t, int64(len(snapshot)), w.g.Usage().Bytes)
	return restored
}

// TestScenarios runs the files in testdata. "config" starts a new group. "run" takes one
// event per line, and prints the responses and then the group:
//
//	<time> <member ID> heartbeat epoch=N [topics=a,b] [rack=R] [no-catalog]
//	<time> - topics <name>=<partitions>...    0 deletes the topic
//	<time> - tick
//	<time> - restart
func TestScenarios(t *testing.T) {
	scenariotest.Walk(t, "testdata", func(t *testing.T, path string) {
		w := newWorld()
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			if d.Cmd == "config" {
				w = newWorld()
				d.MaybeScanArgs(t, "max-members", &w.cfg.MaxMembers)
				d.MaybeScanArgs(t, "max-member-bytes", &w.cfg.MaxMemberBytes)
				d.MaybeScanArgs(t, "memory-budget", &w.cfg.MemoryBudget)
				d.MaybeScanArgs(t, "assignment-interval", &w.interval)
				return ""
			}
			var out strings.Builder
			for line := range strings.Lines(d.Input) {
				out.WriteString(w.run(t, strings.Fields(line)))
				w.verify(t)
			}
			g := w.g.Describe()
			fmt.Fprintf(&out, "%s epoch=%d assignment-epoch=%d\n", g.State, g.Epoch, g.AssignmentEpoch)
			for _, m := range w.g.Members {
				fmt.Fprintf(&out, "  %s epoch=%d assigned=%s target=%s\n", m.ID, m.Epoch, show(m.assigned), show(m.target))
			}
			return out.String()
		})
	})
}

func (w *world) run(t *testing.T, fields []string) string {
	at, err := time.ParseDuration(fields[0])
	require.NoError(t, err)
	w.now = start.Add(at)
	number := func(text string) int32 {
		n, err := strconv.ParseInt(text, 10, 32)
		require.NoError(t, err)
		return int32(n)
	}
	r := coordinator.ShareHeartbeatRequest{Group: "g", MemberID: strings.TrimPrefix(fields[1], "-"), Catalog: w.catalog}
	for _, field := range fields[3:] {
		switch key, value, _ := strings.Cut(field, "="); {
		case fields[2] == "topics":
			w.setTopic(key, number(value))
		case key == "epoch":
			r.Epoch = number(value)
		case key == "topics":
			r.Topics = strings.Split(value, ",")
		case key == "rack":
			r.RackID = &value
		default:
			require.Equal(t, "no-catalog", key)
			r.Catalog = nil
		}
	}
	switch fields[2] {
	case "tick":
		w.g.Tick(w.now)
	case "restart":
		w.g = w.verify(t)
	case "heartbeat":
		response := w.heartbeat(t, r)
		text := fmt.Sprintf("epoch=%d", response.Epoch)
		if response.Code != coordinator.None {
			text = response.Code.String() + ": " + response.Message
		} else if response.Assignment != nil {
			text += " assigned=" + show(response.Assignment)
		}
		if response.AwaitSave {
			text += " (after a save)"
		}
		return fmt.Sprintf("%v %s: %s\n", at, fields[1], text)
	}
	return ""
}

func show(a assignment) string {
	var topics []string
	for _, t := range a {
		topics = append(topics, t.Name+fmt.Sprint(t.Partitions))
	}
	return cmp.Or(strings.Join(topics, "+"), "-")
}

func FuzzRestore(f *testing.F) {
	w := newWorld()
	w.setTopic("t", 3)
	for _, id := range []string{"a", "b"} {
		w.heartbeat(f, coordinator.ShareHeartbeatRequest{Group: "g", MemberID: id, Topics: []string{"t"}, Catalog: w.catalog})
		f.Add(w.g.Snapshot())
	}
	f.Fuzz(func(t *testing.T, snapshot []byte) {
		w := newWorld()
		if len(snapshot) == 0 {
			return
		}
		if g, err := w.restore(snapshot); err == nil {
			w.g, w.used = g, g.Usage()
			w.heartbeat(t, coordinator.ShareHeartbeatRequest{Group: "g", MemberID: "c", Topics: []string{"t"}, Catalog: w.catalog})
			w.verify(t)
		}
	})
}
