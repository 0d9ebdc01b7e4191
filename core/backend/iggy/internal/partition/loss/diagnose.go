package loss

import (
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/logend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/rewrite"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// Facts is what is known about a partition on one occasion, such as after a poll. The package comment lists the kinds.
type Facts interface{ diagnose(*inquiry) Verdict }

// Step is what a Verdict tells the caller to do.
type Step int

const (
	NothingLost Step = iota // serve the partition
	Ask                     // answer the Question, and diagnose again
	ReportLoss              // keep clients from the records of the Finding

	// The other steps are repairs, which give no record up.

	EndRefusal   // serve a truncated log again, because its records are back
	PadLog       // append messages without records, until the log reaches PadTo, and at least one
	AdoptBase    // commit NextBase, whose first commit the journal has lost
	AdvanceCut   // commit NextBase, whose cut is moved past offsets that never had a record
	DropBase     // commit NextBase in place of a base that retention has passed
	NoBaseNeeded // remember that the log needs no base before its first offset
)

// Verdict is the result of a diagnosis.
type Verdict struct {
	Step     Step
	Question Question
	PadTo    message.Position
	// Finding describes the loss if Step is ReportLoss. For a repair, only the fields that the repair needs are set.
	Finding
}

// Subject is what a Question is about.
type Subject int

const (
	FirstMessage    Subject = iota // the first message of the log
	MessageFrom                    // the first message from Position on
	ServerTime                     // a time of the server from before Time
	CachedBaseNames                // the partition's bases in Iggy, as listed since this gateway has got the partition
	FreshBaseNames                 // the same, as listed now
	BaseDescription                // what the base with Name says about itself
)

// Question asks for a fact that takes a request to Iggy.
type Question struct {
	About    Subject
	Position message.Position
	Time     time.Time
	Name     rewrite.Name
	// Optional is true if the rule can do without the answer. A message that Iggy cannot read, or a list that it
	// denies, then counts as none, and not as an error.
	Optional bool
}

// Answer has the fields for the subject of its Question.
type Answer struct {
	Message     logend.Landmark // the zero value if there is none
	IsPadding   bool            // the message was added by PadLog
	Time        uint64          // in µs, or 0 if it is unknown
	Names       []rewrite.Name  // the latest first
	Base        rewrite.Base
	UnusableErr error // why there is no Base
}

// Diagnose returns the verdict on some facts, given the answers to the questions of earlier calls.
func Diagnose(f Facts, answers map[Question]Answer) Verdict {
	q := inquiry{answers: answers}
	v := f.diagnose(&q)
	if q.open != nil {
		return Verdict{Step: Ask, Question: *q.open}
	}
	return v
}

// Inquire calls Diagnose until it has no question left, or ask fails.
func Inquire(f Facts, ask func(Question) (Answer, error)) (_ Verdict, err error) {
	for answers := map[Question]Answer{}; err == nil; {
		v := Diagnose(f, answers)
		if v.Step != Ask {
			return v, nil
		}
		answers[v.Question], err = ask(v.Question)
	}
	return Verdict{}, err
}

// inquiry lets the rules be written as if all answers were at hand. If a rule asks a question that has no answer yet,
// it gets the zero value, and runs on. Diagnose then discards the rule's verdict, and returns that question instead.
type inquiry struct {
	answers map[Question]Answer
	open    *Question // the first one without an answer
}

func (q *inquiry) ask(question Question) Answer {
	a, ok := q.answers[question]
	if !ok && q.open == nil {
		q.open = &question
	}
	return a
}
