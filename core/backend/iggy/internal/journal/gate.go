package journal

import "github.com/google/uuid"

// A Gate can keep a gateway from following a journal and from taking it over.
type Gate interface {
	// Admit is called before a claim, and whenever a standby has read new records. If the owner has just
	// written one, running is its Journal.Holder, and otherwise uuid.Nil. An error makes Open fail.
	Admit(content View, running uuid.UUID) error
}

// refusal wraps the error of a Gate, so that the acquirer does not retry.
type refusal struct{ error }

func (r refusal) Unwrap() error { return r.error }

// admit asks Options.Gate, if there is one, whether this gateway may use the journal.
func (a *acquirer) admit(s *state, running uuid.UUID) error {
	if a.opts.Gate == nil {
		return nil
	}
	if err := a.opts.Gate.Admit(s.content, running); err != nil {
		return refusal{err}
	}
	return nil
}
