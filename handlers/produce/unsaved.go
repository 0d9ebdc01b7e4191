package produce

import (
	"cmp"
	"time"

	"go.uber.org/zap"
	"golang.org/x/time/rate"
)

// unsavedLog logs once a minute that acks=all is refused. librdkafka and franz-go show only the error code's own text,
// so the log is where their users find the remedies.
type unsavedLog struct {
	log   *zap.Logger
	limit rate.Sometimes
}

func newUnsavedLog(log *zap.Logger) *unsavedLog {
	return &unsavedLog{log: cmp.Or(log, zap.NewNop()), limit: rate.Sometimes{Interval: time.Minute}}
}

func (l *unsavedLog) refused(reason, topic, clientID string) {
	l.limit.Do(func() { l.log.Warn(reason, zap.String("topic", topic), zap.String("client_id", clientID)) })
}
