package loss

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/logend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/rewrite"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// TestScenarios has a command for each kind of facts:
//
//	poll       reached= end= [from-start] LINEAGE LOG
//	reuse      first= end= LINEAGE LOG
//	recreation
//	shortfall  from= end= cut= [recreated] LOG
//	bases      [cut=] [unusable] head= tail= [start=] [deleted=] [compacted=] [settled=] [guessed] [listed] [pads] [expires] LOG BASES
//	journal    [cut=] LINEAGE BASES
//
// LINEAGE is what the gateway remembers: [began=] [last=] [lost-from=] [noticed=]. LOG is the messages in Iggy,
// log=(...). A message is a letter for its ID, its position and optionally its time, as in a0 or b7@90. The
// letter p is padding. BASES is the bases in Iggy, complete=(...) and incomplete=(...), each as serial:cut.
// The base in the journal has serial number 1, and the server's time is 100.
//
// A command prints each question, which would be a request, and then the verdict.
func TestScenarios(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		datadriven.RunTest(t, path, func(t *testing.T, td *datadriven.TestData) string {
			s := &scenario{T: t, td: td, unused: map[string]bool{}}
			for _, arg := range td.CmdArgs {
				s.unused[arg.Key] = true
			}
			s.log, s.complete, s.incomplete = s.values("log"), s.values("complete"), s.values("incomplete")
			v, err := Inquire(s.facts(), s.answer)
			require.NoError(t, err)
			require.Empty(t, s.unused, "unknown arguments at %s", td.Pos)
			return s.out.String() + describe(v)
		})
	})
}

func TestQuestionWithoutAnAnswerIsNoVerdict(t *testing.T) {
	unreachable := errors.New("unreachable")
	_, err := Inquire(BaseFacts{}, func(Question) (Answer, error) { return Answer{}, unreachable })
	require.ErrorIs(t, err, unreachable)
}

// scenario is one command, and stands for the server.
type scenario struct {
	*testing.T
	td                        *datadriven.TestData
	unused                    map[string]bool
	log, complete, incomplete []string
	out                       strings.Builder
}

func (s *scenario) flag(key string) bool {
	delete(s.unused, key)
	return s.td.HasArg(key)
}

func (s *scenario) values(key string) []string {
	s.flag(key)
	arg, _ := s.td.Arg(key)
	return arg.Vals
}

func (s *scenario) number(key string) (n int64) {
	if s.flag(key) {
		s.td.ScanArgs(s.T, key, &n)
	}
	return n
}

func (s *scenario) position(key string) message.Position { return message.Position(s.number(key)) }

// next returns the first of some messages from a position on.
func (s *scenario) next(messages []string, from message.Position) Answer {
	for _, text := range messages {
		m := logend.Landmark{ID: uuid.UUID{text[0]}}
		n, _ := fmt.Sscanf(text[1:], "%d@%d", &m.Position, &m.Appended)
		require.Positive(s, n, text)
		if m.Position >= from {
			return Answer{Message: m, IsPadding: text[0] == 'p'}
		}
	}
	return Answer{}
}

func (s *scenario) before() logend.PollStart {
	return logend.PollStart{Floor: s.position("reached"), Lineage: logend.Lineage{
		First: s.next(s.values("began"), 0).Message, Last: s.next(s.values("last"), 0).Message,
		Lost: s.flag("lost-from"), FirstLost: s.position("lost-from"), NoticedAt: uint64(s.number("noticed")),
	}}
}

func (s *scenario) base() rewrite.Base {
	if cut := s.number("cut"); cut > 0 {
		return rewrite.Base{Name: rewrite.Name{Serial: 1, Cut: cut}, Cut: cut}
	}
	return rewrite.Base{}
}

func (s *scenario) facts() Facts {
	switch s.td.Cmd {
	case "poll":
		p := Poll{BeforeRequest: s.before(), End: s.position("end")}
		if s.flag("from-start") {
			p.First = s.next(s.log, 0).Message
		}
		return p
	case "reuse":
		return ReusedPosition{BeforeRequest: s.before(), First: s.position("first"), End: s.position("end")}
	case "recreation":
		return Recreation{}
	case "shortfall":
		return Shortfall{FirstLost: s.position("from"), LogEnd: s.position("end"), Cut: s.number("cut"), Recreated: s.flag("recreated")}
	case "journal":
		return Journal{Lineage: s.before().Lineage, Base: s.base()}
	}
	require.Equal(s, "bases", s.td.Cmd)
	b := BaseFacts{
		Base: s.base(), Positions: bounds.Extent{Start: s.position("head"), End: s.position("tail")}, HeadOffset: s.number("head"), TailOffset: s.number("tail"),
		VisibleStart: s.number("start"), DeletedBefore: s.number("deleted"), CompactionReached: s.number("compacted"), NoBaseNeededBefore: s.number("settled"),
		StartsAfterHole: s.flag("guessed"), BasesListed: s.flag("listed"), CanPad: s.flag("pads"), IggyMayDelete: s.flag("expires"),
	}
	if s.flag("unusable") {
		b.UnusableErr = errors.New("missing")
	}
	return b
}

// names returns the bases in Iggy, the latest first.
func (s *scenario) names(lists ...[]string) (names []rewrite.Name) {
	for _, text := range slices.Concat(lists...) {
		var name rewrite.Name
		_, err := fmt.Sscanf(text, "%d:%d", &name.Serial, &name.Cut)
		require.NoError(s, err)
		names = append(names, name)
	}
	slices.SortFunc(names, func(a, b rewrite.Name) int { return cmp.Compare(b.Serial, a.Serial) })
	return names
}

func (s *scenario) answer(q Question) (a Answer, _ error) {
	var what string
	switch q.About {
	case FirstMessage:
		what, a = "the first message", s.next(s.log, 0)
	case MessageFrom:
		what, a = fmt.Sprint("the message from ", q.Position), s.next(s.log, q.Position)
	case ServerTime:
		what, a.Time = "the time", 100
	case CachedBaseNames:
		what, a.Names = "the bases", s.names(s.complete, s.incomplete)
	case FreshBaseNames:
		what, a.Names = "the bases as of now", s.names(s.complete, s.incomplete)
	case BaseDescription:
		what, a.Base = fmt.Sprintf("base %d:%d", q.Name.Serial, q.Name.Cut), rewrite.Base{Name: q.Name, Cut: q.Name.Cut}
		if slices.Contains(s.names(s.incomplete), q.Name) {
			a = Answer{UnusableErr: errors.New("incomplete")}
		}
	}
	if q.Optional {
		what += ", if Iggy gives it"
	}
	fmt.Fprintln(&s.out, "ask for", what)
	return a, nil
}

func describe(v Verdict) string {
	next := fmt.Sprintf("base %d with cut %d", v.NextBase.Name.Serial, v.NextBase.Cut)
	if !v.NextBase.Exists() {
		next = fmt.Sprint("no base after serial ", v.NextBase.Name.Serial)
	}
	switch s := v.Shortfall; {
	case v.Step == PadLog:
		return fmt.Sprint("pad to ", v.PadTo)
	case v.Step != ReportLoss:
		return map[Step]string{NothingLost: "serve", EndRefusal: "restore", NoBaseNeeded: "settle", AdoptBase: "adopt: " + next, AdvanceCut: "bridge: " + next, DropBase: "drop: " + next}[v.Step]
	case v.Cause != Truncated:
		return fmt.Sprintf("lost [%d, %d): %s\nif accepted: %s", v.From, v.To, v.Cause, next)
	case s.PartlyRestored:
		return fmt.Sprintf("truncated at %d, partly restored", s.FirstLost)
	case s.NoticedAt > 0:
		return fmt.Sprintf("truncated at %d, noticed at time %d", s.FirstLost, s.NoticedAt)
	case s.FirstLost < s.LogEnd:
		return fmt.Sprintf("truncated at %d, refilled to %d", s.FirstLost, s.LogEnd)
	default:
		return fmt.Sprint("truncated at ", s.FirstLost)
	}
}
