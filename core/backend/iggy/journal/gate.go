package journal

import "github.com/google/uuid"

// A Gate can keep a gateway from following a journal and from taking it over.
type Gate interface {
	// Admit is called before a claim, and whenever a standby has read more. running is the owner's
	// Journal.Holder if that has just been seen writing, and otherwise uuid.Nil. An error ends Open.
	Admit(content View, running uuid.UUID) error
}

// refusal is the error of a Gate.
type refusal struct{ error }

func (r refusal) Unwrap() error { return r.error }

func (a *acquirer) admit(s *state, running uuid.UUID) error {
	if a.opts.Gate == nil {
		return nil
	}
	if err := a.opts.Gate.Admit(s.content, running); err != nil {
		return refusal{err}
	}
	return nil
}
