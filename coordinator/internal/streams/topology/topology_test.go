package topology

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"pgregory.net/rapid"

	"github.com/iggykafka/gateway/coordinator"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

type (
	sub    = coordinator.Subtopology
	topics = []coordinator.InternalTopic
	names  = []string
)

func TestInvalid(t *testing.T) {
	reads := sub{Sources: names{"a"}}
	for message, subtopologies := range map[string][]sub{
		"defined more than once":         {reads, reads},
		"No source topics":               {{}},
		"undefined partition count":      {{Sources: names{"a"}, Changelogs: topics{{Name: "c", Partitions: 1}}}},
		"negative partition count":       {{RepartitionSources: topics{{Name: "r", Partitions: -1}}}},
		"does not read":                  {{Sources: names{"a"}, Copartitioned: []names{{"a", ""}}}},
		"loops in the topology":          {{RepartitionSources: topics{{Name: "r"}}, RepartitionSinks: names{"r"}}},
		"is never used as a sink topic.": {{Sources: names{"a"}, RepartitionSources: topics{{Name: "r"}}}},
	} {
		_, err := New(coordinator.Topology{Subtopologies: subtopologies})
		require.ErrorContains(t, err, message)
	}
}

func TestEqualIgnoresOrder(t *testing.T) {
	build := func(x, y string) *Topology {
		topology, err := New(coordinator.Topology{Subtopologies: []sub{
			{ID: x, Sources: names{x, y}, Copartitioned: []names{{x}, {y}}},
			{ID: y, Sources: names{y, x}, Copartitioned: []names{{y}, {x}}},
		}})
		require.NoError(t, err)
		return topology
	}
	require.True(t, build("a", "b").Equal(build("b", "a")))
	require.False(t, build("a", "b").Equal(build("a", "c")))
}

func TestLayout(t *testing.T) {
	existing := counts{"two": 2, "three": 3}
	writes := func(sinks ...string) sub { return sub{ID: "w", Sources: names{"three"}, RepartitionSinks: sinks} }
	joins := func(sources names, repartition ...coordinator.InternalTopic) sub {
		s := sub{Sources: sources, RepartitionSources: repartition}
		s.Copartitioned = []names{Inputs(s)}
		return s
	}
	r, fixed := coordinator.InternalTopic{Name: "r"}, coordinator.InternalTopic{Name: "f", Partitions: 5}
	for _, c := range []struct {
		want          string // the topics to create, or the problem
		subtopologies []sub
	}{
		{"c=3 ", []sub{{Sources: names{"two", "three"}, Changelogs: topics{{Name: "c"}}}}},
		{"c=3 q=3 r=3 ", []sub{ // against the order of IDs
			{ID: "0", RepartitionSources: topics{{Name: "q"}}, Changelogs: topics{{Name: "c"}}},
			{ID: "1", Sources: names{"two"}, RepartitionSources: topics{r}, RepartitionSinks: names{"q"}}, writes("r"),
		}},
		{"r=2 ", []sub{{Sources: names{"two"}, RepartitionSources: topics{r}, RepartitionSinks: names{"r"}}}}, // a loop with a way in
		{"r=2 ", []sub{writes("r"), joins(names{"two"}, r)}},
		{"f=5 r=5 ", []sub{writes("r", "f"), joins(nil, r, fixed)}},
		{"q=3 r=3 ", []sub{writes("r"), {ID: "v", Sources: names{"two"}, RepartitionSinks: names{"q"}}, joins(nil, r, coordinator.InternalTopic{Name: "q"})}},
		{"", []sub{{Sources: names{"two"}, Changelogs: topics{{Name: "two"}}}}}, // the source is its own changelog
		{"Source topics a, b, c and 1 additional topics are missing.", []sub{{Sources: names{"d", "c", "b", "a", "two"}}}},
		{"Following topics do not have the same number of partitions: [{three=3, two=2}]", []sub{joins(names{"two", "three"})}},
		{"Following topics do not have the same number of partitions: [{f=5, g=6}]", []sub{joins(nil, fixed, coordinator.InternalTopic{Name: "g", Partitions: 6})}},
		{"Number of partitions [5] of repartition topic [f] doesn't match number of partitions [2] of the source topic.", []sub{joins(names{"two"}, fixed)}},
		{"Existing topic two has different number of partitions: expected 3, found 2", []sub{{Sources: names{"three"}, Changelogs: topics{{Name: "two"}}}}},
	} {
		topology, err := New(coordinator.Topology{Subtopologies: c.subtopologies})
		require.NoError(t, err)
		layout, got := topology.Layout(func(name string) int32 { return existing[name] }), ""
		for _, topic := range layout.Missing {
			got += fmt.Sprintf("%s=%d ", topic.Name, topic.Partitions)
		}
		if layout.Problem != nil && layout.Missing == nil {
			got = layout.Problem.Detail
		}
		require.Equal(t, c.want, got)
	}
}

// Whatever a client sends, creating the missing topics makes its topology ready.
func TestCreationIsEnough(t *testing.T) {
	list := func(of ...string) *rapid.Generator[[]string] { return rapid.SliceOfN(rapid.SampledFrom(of), 0, 2) }
	rapid.Check(t, func(t *rapid.T) {
		var spec coordinator.Topology
		for i := range rapid.IntRange(1, 4).Draw(t, "subtopologies") {
			s := sub{ID: fmt.Sprint(i), Sources: list("two", "three").Draw(t, "sources"), RepartitionSinks: list("q", "r", "s").Draw(t, "sinks")}
			for _, name := range list("q", "r", "s").Draw(t, "repartition") {
				s.RepartitionSources = append(s.RepartitionSources, coordinator.InternalTopic{Name: name, Partitions: rapid.Int32Range(0, 2).Draw(t, "fixed")})
			}
			for _, name := range list("c", "two", "r").Draw(t, "changelogs") {
				s.Changelogs = append(s.Changelogs, coordinator.InternalTopic{Name: name})
			}
			if rapid.Bool().Draw(t, "copartitioned") {
				s.Copartitioned = []names{Inputs(s)}
			}
			spec.Subtopologies = append(spec.Subtopologies, s)
		}
		topology, err := New(spec)
		if err != nil {
			return
		}
		existing := counts{"two": 2, "three": 3}
		count := func(name string) int32 { return existing[name] }
		missing := topology.Layout(count).Missing
		for _, topic := range missing {
			require.Positive(t, topic.Partitions)
			existing[topic.Name] = topic.Partitions
		}
		if missing != nil {
			require.Nil(t, topology.Layout(count).Problem)
			require.NotContains(t, topology.Layout(count).Tasks, int32(0))
		}
	})
}
