package loss

import (
	"cmp"
	"fmt"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/cleaner"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/rewrite"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// Cause is why records are lost, as a clause for operators.
type Cause string

const (
	Truncated          Cause = "the log was truncated, purged or recreated"
	TruncatedAfterBase Cause = "Iggy has lost the end of the log"
	DeletedBeforeCopy  Cause = "Iggy has deleted or lost segments that were not copied"
	UnusableBase       Cause = "the compacted records cannot be read"
	DamagedPage        Cause = "Iggy cannot read some of the compacted records"
	Hole               Cause = "Iggy cannot read some messages"
)

// Finding is one loss of a partition that nobody has accepted. The zero value is none.
type Finding struct {
	Cause Cause
	// Loss has the lost Kafka offsets. It is empty until they have been measured.
	backend.Loss
	// Refused is true if the partition takes no writes. Unless the cause is Hole, it serves no reads either.
	Refused bool

	// The other fields say what accepting the loss changes, and show whether the finding is still current.

	Shortfall    Shortfall    // the positions that a truncated log has lost
	SurvivingEnd message.Mark // where that log continues
	Hole         bounds.Hole
	Compaction   *cleaner.State // the state in which a base or a page was found to be lacking
	NextBase     rewrite.Base   // replaces the base of that state

	detail error
}

// OfHole returns the finding of a pending hole.
func OfHole(h bounds.Hole) Finding {
	return Finding{Cause: Hole, Loss: backend.Loss{From: h.From, To: h.To, Unreadable: true}, Hole: h}
}

// ContinuedAt returns f with the lost offsets of a truncated log, which had reached the offset reached, and continues
// at the mark at. For a rewritten partition, it adds a note on what accepting the loss means for the compacted
// records.
func (f Finding) ContinuedAt(at message.Mark, reached int64) Finding {
	// It may be unknown how many records the last lost messages had, so the loss covers at least one offset.
	f.SurvivingEnd, f.Loss = at, backend.Loss{From: at.Offset, To: max(reached, at.Offset+1)}
	switch cut := f.Shortfall.Cut; {
	case f.From < cut:
		f.Note = fmt.Sprintf("a key whose latest record is lost and was before offset %d has no value any more, because compaction has erased its earlier ones", cut)
	case cut > 0:
		f.Note = fmt.Sprintf("the compacted records before offset %d stay, even after a purge (to remove them, delete the topic)", cut)
	}
	return f
}

// Refusal is the backend.ErrStorage that every use of a partition gets because of a finding.
type Refusal struct {
	error
	Finding Finding
}

func (r Refusal) Unwrap() error { return r.error }

// Refusal returns the error for a finding of a partition.
func (f Finding) Refusal(p *part.Identity) Refusal {
	name := "TOPIC"
	if t := p.Topic(); t != nil {
		name = t.Info.Name // the name in Iggy may differ
	}
	switch {
	case f.Cause != Truncated:
		return Refusal{Finding: f, error: fmt.Errorf(
			"partition %d of topic %s lacks the offsets from %d to %d: %w; restore them from a backup, or give them up with `kafka-gateway topics accept-loss`",
			p.ID.Index, p.IggyTopic.Name, f.From, f.To-1, cmp.Or(f.detail, fmt.Errorf("%w: %s", backend.ErrStorage, f.Cause)))}
	case f.Shortfall.FirstLost < f.Shortfall.LogEnd:
		return Refusal{Finding: f, error: fmt.Errorf(
			"%w: partition %d of topic %s has lost its records from offset %d on, and Iggy has given their offsets to other messages: it was purged, recreated or truncated; "+
				"consumers would skip those messages; run `kafka-gateway topics accept-loss %s --partition %d` to serve them",
			backend.ErrStorage, p.ID.Index, p.IggyTopic.Name, f.From, name, p.ID.Index)}
	}
	return Refusal{Finding: f, error: fmt.Errorf(
		"%w: partition %d of topic %s ends at offset %d in Iggy but had reached %d: records were lost or purged, or all had expired when Iggy restarted; "+
			"the gateway does not reuse their offsets; run `kafka-gateway topics accept-loss %s --partition %d` to continue at %d, "+
			"or, if all had expired, recreate the topic, because Iggy does not recover from that",
		backend.ErrStorage, p.ID.Index, p.IggyTopic.Name, f.From, f.To, name, p.ID.Index, f.From)}
}
