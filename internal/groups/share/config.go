package share

import (
	"time"

	"github.com/iggykafka/gateway/internal/groups/groupconfig"
	"github.com/iggykafka/gateway/internal/groups/share/window"
)

// Config is the configuration of one group.
type Config struct {
	window.Config
	ReadCommitted bool
	// Earliest starts a new share partition at the log start offset. Otherwise it starts with the
	// records of the last Lookback, or at the log end offset if that is 0.
	Earliest bool
	Lookback time.Duration
	// UnlessRead makes Earliest apply only to a partition in which no other group has made progress.
	UnlessRead bool
	// DeadLetterTopic receives the records that fail, with key and value if CopyRecords is set.
	DeadLetterTopic string
	CopyRecords     bool
}

// ConfigOf returns the configuration of a group with the given configs.
func ConfigOf(v groupconfig.Values) Config {
	reset, deadLetters := groupconfig.ShareAutoOffsetReset.In(v), groupconfig.DeadLetterTopic.In(v)
	return Config{
		Config: window.Config{
			LockDuration:  groupconfig.ShareLockDuration.In(v),
			DeliveryLimit: int16(groupconfig.ShareDeliveryLimit.In(v)), // #nosec G115 -- at most 10
			Keep:          !groupconfig.ShareDeliveryLimit.IsSet(v),
			MaxLocks:      int64(groupconfig.ShareMaxLocks.In(v)),
			Renew:         groupconfig.ShareRenewEnabled.In(v),
			DeadLetter:    deadLetters != "",
		},
		ReadCommitted:   groupconfig.ShareIsolationLevel.In(v) == groupconfig.ReadCommitted,
		Earliest:        reset.Earliest,
		Lookback:        reset.Duration,
		UnlessRead:      !groupconfig.ShareAutoOffsetReset.IsSet(v),
		DeadLetterTopic: deadLetters,
		CopyRecords:     groupconfig.DeadLetterCopyRecord.In(v),
	}
}
