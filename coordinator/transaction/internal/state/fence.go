package state

import "github.com/iggykafka/gateway/coordinator/transaction"

// Fence returns a state from a backup in which no running producer can continue. env must have a new producer ID.
//
// Aborting an ongoing transaction would not be enough: a producer that was idle during the backup may have begun
// one since, and would commit its second half. Nor would the next epoch, which the lost history may have given out.
// Removing the ID would answer a repeated commit with InvalidProducerIDMapping, on which Flink fails. So the ID gets
// the epoch that no producer has, and its ongoing transaction becomes an orphan. A prepared transaction needs its
// epoch for the markers, and switches to another producer ID when it completes.
func (s *State) Fence(env Env) *State {
	if s.Prepared() {
		next := *s
		next.NextProducerID = env.NewProducerID
		return &next
	}
	return &State{
		Phase: transaction.Empty, Producer: transaction.Producer{ID: s.Producer.ID, Epoch: lastEpoch + 1}, Previous: transaction.NoProducer(),
		NextProducerID: -1, Timeout: s.Timeout, Started: s.Started, Updated: env.Now,
	}
}
