package leaderepoch

import (
	"fmt"
	"time"

	"go.uber.org/zap"
)

// CheckClock returns an error, with advice, if an epoch is over an hour ahead of the clock.
//
// Epochs normally follow the clock (see Next), but they never decrease. So after one start with a clock that was a year
// ahead, each new epoch is just the previous one plus 1, for a year. A backup that is restored in that time repeats
// epochs that clients have seen, or stays below them.
func CheckClock(epoch int32, now time.Time) error {
	ahead := time.Duration(int64(epoch)-int64(Next(0, now))) * time.Second
	if ahead <= time.Hour {
		return nil
	}
	reachedAt := time.Unix(origin+int64(epoch), 0).UTC().Format(time.RFC3339)
	return fmt.Errorf("the leader epoch is ahead of the clock until %s. If the clock is behind, set it and restart the gateway. "+
		"Otherwise the gateway once ran with a clock that was ahead, which cannot be undone: until that time, restart all clients "+
		"after each restore, because running consumers can stall or skip records", reachedAt)
}

// WarnIfAhead logs the result of CheckClock for a store that has started.
func WarnIfAhead(log *zap.Logger, epoch int32, now time.Time) {
	if err := CheckClock(epoch, now); err != nil {
		log.Warn("clients may not notice a restore of this store", zap.Int32("leader_epoch", epoch), zap.Error(err))
	}
}
