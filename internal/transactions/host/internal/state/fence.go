package state

import "github.com/iggykafka/gateway/coordinator/transaction"

// Fence changes a state from a backup so that no running producer can continue with it. env must have a new producer
// ID.
//
// The transactional ID gets an epoch that no producer ever has, and its ongoing transaction becomes an orphan, which
// the host aborts. A prepared transaction needs its epoch for the markers, so it switches to another producer ID when
// it completes instead. Simpler ways would not work:
//
//   - Aborting only the ongoing transaction: a producer that was idle during the backup may have begun one since, and
//     would commit its second half.
//   - Moving to the next epoch: a producer may have been given that epoch after the backup.
//   - Removing the ID: a repeated commit would get InvalidProducerIDMapping, on which Flink fails.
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
