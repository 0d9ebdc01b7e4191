package watchdog

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/health/problem"
	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

// askTimeout limits a question to the backend or to another gateway.
const askTimeout = 2 * time.Second

// watchdog joins the sources of problems, and drives their clock.
type watchdog struct {
	*conditions
	*clientMonitor
	calls    *callMonitor
	tracker  *tracker
	prober   *prober
	gateways *gateways
	topics   *topics
	tasks    *tasks.Group
}

var (
	_ problem.Lister             = (*watchdog)(nil)
	_ problem.RequestObserver    = (*watchdog)(nil)
	_ problem.ConnectionObserver = (*watchdog)(nil)
)

func newWatchdog(store backend.Backend, decorated bool, self int32, ask askPeer) *watchdog {
	source, _ := backend.As[problem.Source](store)
	meter, _ := backend.As[problem.Meter](store)
	w := &watchdog{
		conditions: &conditions{store: store, source: source, meter: meter, certificates: map[string]problem.Certificates{}},
		gateways:   &gateways{self: self, roles: scaleout.RolesOf(store), ask: ask, addresses: map[int32]string{}},
		topics:     &topics{store: store, source: source},
		tasks:      tasks.New(),
	}
	w.tracker = newTracker(w.serves)
	w.calls = &callMonitor{tracker: w.tracker, decorated: decorated, log: zap.NewNop(), limitWarnings: rate.Sometimes{Interval: time.Minute}}
	w.clientMonitor = newClientMonitor(w.tracker, w.topics)
	w.prober = newProber(store, decorated, w.tracker)
	return w
}

// start is called once the backend is open.
func (w *watchdog) start() {
	w.tasks.Repeat(tick, w.advance)
	w.tasks.Repeat(sampleInterval, w.sample)
}

// advance counts a tick, notes what is overdue, and starts the probes that are due.
func (w *watchdog) advance(context.Context) {
	now := w.tracker.now.Add(1)
	w.calls.recordOverdue(now)
	w.clientMonitor.recordOverdue(now)
	for _, due := range w.tracker.review() {
		w.tasks.Go(func(ctx context.Context) { w.prober.run(ctx, due) })
	}
}

func (w *watchdog) sample(ctx context.Context) {
	ofGateways := w.gateways.sample(ctx, w.topics)
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	w.conditions.sample(ctx, ofGateways)
	w.topics.refresh(ctx)
	w.findings() // notes when conditions begin, and suppresses their symptoms
}

// serves reports whether clients are right to come to this gateway for a subject.
func (w *watchdog) serves(s subject) bool {
	switch {
	case s.op == opGroups, s.op == opTransactions:
		return w.gateways.coordinates()
	case s.partition == wholeGateway:
		return true
	case s.op.ofClients(): // no probe finds out that its topic has been deleted
		if _, exists := w.topics.find("", s.partition.Topic, s.partition.Index); !exists {
			return false
		}
	}
	return w.gateways.leads(s.partition)
}

// findings asks the sources in the order in which they explain each other.
func (w *watchdog) findings() []finding {
	const ofBackend, ofClients = false, true
	found, down := w.conditions.list()
	found = w.tracker.appendFiring(found, ofBackend, down)
	return w.tracker.appendFiring(found, ofClients, down)
}

// Problems implements problem.Lister.
func (w *watchdog) Problems(context.Context) []problem.Problem { return w.present(w.findings()) }

// present returns one problem for each cause of some findings.
func (w *watchdog) present(found []finding) (problems []problem.Problem) {
	if len(found) == 0 {
		return nil
	}
	index := indexTopics(w.topics.all())
	overloaded := w.conditions.overloaded()
	for _, group := range byCause(found) {
		oldest := slices.MinFunc(group, func(a, b finding) int { return a.since.Compare(b.since) })
		p := problem.Problem{
			Cause: describe(group, overloaded), Partitions: w.partitionsOf(group, index),
			Gateway: w.gateways.self, Since: oldest.since.UTC().Truncate(time.Second),
		}
		if p.Kind == problem.GatewayDown {
			p.Gateway = oldest.gateway
		}
		problems = append(problems, p)
	}
	slices.SortFunc(problems, oldestFirst)
	return problems
}

// partitionsOf names the partitions of some findings.
func (w *watchdog) partitionsOf(group []finding, index *topicIndex) (named []problem.Partition) {
	var ids []backend.Partition
	for _, f := range group {
		if f.everywhere {
			ids = append(ids, w.topics.partitions(w.gateways.leads)...)
		} else if f.partition != wholeGateway {
			ids = append(ids, f.partition)
		}
	}
	for _, id := range ids {
		p := problem.Partition{Topic: id.Topic.String(), Index: id.Index}
		if topic := index.byID[id.Topic]; topic != nil {
			p.Topic = topic.Name
		}
		named = append(named, p)
	}
	slices.SortFunc(named, func(a, b problem.Partition) int {
		return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Index, b.Index))
	})
	return slices.Compact(named)
}

// ClusterProblems implements problem.Lister.
func (w *watchdog) ClusterProblems(ctx context.Context) []problem.Problem {
	problems := append(w.Problems(ctx), w.gateways.problemsOfOthers(ctx)...)
	slices.SortFunc(problems, oldestFirst)
	return problems
}
