package loss

import (
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logend"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// maxPadding is the most messages that are added to a log.
const maxPadding = 4 << 20

// Poll is what a response shows of a log. Its length does not prove that it is still the same log: see
// logend.Lineage.
type Poll struct {
	BeforeRequest logend.PollStart
	End           message.Position
	// First is the log's first message, if the response has it. It does not count once a loss is known.
	First logend.Landmark
}

func (p Poll) diagnose(q *inquiry) Verdict {
	known, s := p.BeforeRequest.Lineage, Shortfall{BeforeRequest: p.BeforeRequest, LogEnd: p.End}
	switch {
	case p.End < p.BeforeRequest.Floor:
		return p.diagnoseShort(q)
	case known.Lost && q.restored(known, p.BeforeRequest.Floor):
		return Verdict{Step: EndRefusal, Finding: Finding{Shortfall: s}}
	case known.Lost:
		s.FirstLost = min(q.firstLost(known, p.End), known.FirstLost)
	case !q.replaced(known.First, p.First, p.End):
		return Verdict{Step: NothingLost}
	}
	return s.report()
}

// diagnoseShort is for a log that ends below a position that it has reached.
func (p Poll) diagnoseShort(q *inquiry) Verdict {
	known := p.BeforeRequest.Lineage
	s := Shortfall{BeforeRequest: p.BeforeRequest, FirstLost: q.firstLost(known, p.End), LogEnd: p.End}
	switch {
	case s.FirstLost < s.LogEnd: // it is another log
	case !known.Lost:
		s.NoticedAt = q.ask(Question{About: ServerTime, Time: p.BeforeRequest.Began}).Time
	case known.FirstLost < s.LogEnd:
		s.PartlyRestored = q.restored(known, s.LogEnd)
	}
	return s.report()
}

// ReusedPosition is a send that has got the positions from First up to End, although the log had passed First
// before. A poll would not show that, if the send has filled the log again.
type ReusedPosition struct {
	BeforeRequest logend.PollStart
	First, End    message.Position
}

func (r ReusedPosition) diagnose(q *inquiry) Verdict {
	firstLost := min(q.firstLost(r.BeforeRequest.Lineage, r.End), r.First)
	return Shortfall{BeforeRequest: r.BeforeRequest, FirstLost: firstLost, LogEnd: r.End}.report()
}

// Recreation is a poll that has reached a new partition of the same number. It has none of the records.
type Recreation struct{ BeforeRequest logend.PollStart }

func (r Recreation) diagnose(*inquiry) Verdict {
	return Shortfall{BeforeRequest: r.BeforeRequest, Recreated: true}.report()
}

// firstLost returns where the loss of a log begins that now ends at a position.
func (q *inquiry) firstLost(known logend.Lineage, end message.Position) message.Position {
	if end == 0 || !known.First.Known() || known.Lost && known.FirstLost == 0 {
		return end
	}
	if first := q.ask(Question{About: FirstMessage, Optional: true}).Message; q.replaced(known.First, first, end) {
		return 0
	}
	return end
}

// replaced reports whether a log that began with one message is another log, now that it begins
// with first. Retention explains a later message. A replica that has deleted less explains an earlier
// one, if the known message still follows.
func (q *inquiry) replaced(known, first logend.Landmark, end message.Position) bool {
	switch {
	case !known.Known() || !first.Known() || first.Position > known.Position:
		return false
	case first.Position == known.Position || end <= known.Position:
		return !known.Is(first)
	}
	present := q.messageFrom(known.Position)
	return present.Position == known.Position && !known.Is(present)
}

// restored reports whether a log that has reached a position again has its former records up to there.
// A server can show a log as empty while it loads it, and an operator can put files back.
func (q *inquiry) restored(known logend.Lineage, end message.Position) bool {
	if witness := known.Witness(); witness.Known() && witness.Position < end {
		if present := q.messageFrom(witness.Position); present.Known() && present.Position == witness.Position {
			return witness.Is(present)
		}
	}
	// Release 0.4.0 stores no witness, and retention may have deleted it.
	if known.NoticedAt == 0 {
		return false
	}
	last := q.messageFrom(end - 1)
	return last.Known() && last.Appended < known.NoticedAt
}

func (q *inquiry) messageFrom(at message.Position) logend.Landmark {
	return q.ask(Question{About: MessageFrom, Position: at, Optional: true}).Message
}

// Shortfall is the positions that a truncated log has lost.
type Shortfall struct {
	// BeforeRequest is what was known when the request began that has shown it.
	BeforeRequest logend.PollStart
	// FirstLost is the first lost position. LogEnd is where the log ends now, which new messages may have
	// moved beyond FirstLost.
	FirstLost, LogEnd message.Position
	// NoticedAt is for logend.Lineage.NoticedAt.
	NoticedAt uint64
	// PartlyRestored is true if the records before FirstLost were missing too, and are back.
	PartlyRestored bool
	Recreated      bool
	// Cut is that of the partition's base, or 0. It is set when the shortfall is recorded.
	Cut int64
}

// report leaves the offsets to Finding.ContinuedAt. Finding them can fail, so the loss is recorded first.
func (s Shortfall) report() Verdict {
	return Verdict{Step: ReportLoss, Finding: Finding{Cause: Truncated, Refused: true, Shortfall: s}}
}

// diagnose decides whether a log in the record format can continue at the cut of its base, although it
// has lost records below that. Iggy assigns its offsets, so the base would otherwise lose those records
// too, and with them the keys whose earlier values they have superseded.
//
// A log that ends at the cut gets one message. It may be empty, and the offsets that a server skips
// after a crash would then look like deleted segments.
func (s Shortfall) diagnose(q *inquiry) Verdict {
	cut := message.Position(s.Cut)
	if cut == 0 || s.Recreated || cut < s.FirstLost || cut-s.FirstLost > maxPadding {
		return s.report()
	}
	switch next := q.ask(Question{About: MessageFrom, Position: s.FirstLost}); {
	case next.IsPadding: // an earlier call has begun, maybe behind skipped offsets
		return Verdict{Step: PadLog, PadTo: max(cut, next.Message.Position)}
	case next.Message.Known(), s.FirstLost < s.LogEnd: // other messages have taken the offsets, and their writers expect them to be served
		return s.report()
	}
	return Verdict{Step: PadLog, PadTo: cut}
}
