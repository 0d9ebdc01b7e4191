package state

import "github.com/iggykafka/gateway/coordinator/transaction"

// Init handles InitProducerId: it gives a producer the transactional ID's next epoch, which fences
// earlier producers (KIP-98, KIP-360). If a transaction is ongoing, Init only starts to abort it
// and returns ConcurrentTransactions. The caller then completes the abort and calls Init again.
func (s *State) Init(env Env, r transaction.InitRequest) (*State, transaction.Code) {
	newInstance := r.Current == transaction.NoProducer() // the request has no producer ID and epoch
	next := &State{
		Phase: transaction.Empty, Producer: transaction.Producer{ID: env.NewProducerID}, Previous: r.Current,
		NextProducerID: -1, Timeout: r.Timeout, Updated: env.Now,
	}
	if s != nil {
		next.Started = s.Started
	}
	switch {
	case s == nil: // an unknown transactional ID gets the new producer ID
	case s.Prepared(): // a commit or abort is being completed
		return s, transaction.ConcurrentTransactions
	case !newInstance && r.Current == s.Previous:
		next.Producer = s.Producer // r.Current is from before the last epoch bump, so do not bump again
	case !newInstance && r.Current != s.Producer:
		return s, transaction.ProducerFenced
	case s.Phase == transaction.Ongoing: // the argument true makes the abort bump the epoch
		return s.prepare(env, transaction.PrepareAbort, true), transaction.ConcurrentTransactions
	case newInstance && env.Renumber:
	case !s.NeedsProducerID(): // the epochs are not exhausted, so the producer ID stays
		next.Producer = transaction.Producer{ID: s.Producer.ID, Epoch: s.Producer.Epoch + 1}
	}
	return next, transaction.None
}
