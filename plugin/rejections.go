package plugin

import (
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"github.com/iggykafka/gateway/core/handler"
)

// Reject returns the error with which a [Filter] rejects a record. A producer receives
// the formatted reason.
//
// The gateway logs the reason too, but without the arguments, which may quote the record. An
// argument with a method SafeForLog() string is logged as that method's result.
func Reject(format string, args ...any) error {
	return &rejection{fmt.Errorf(format, args...), format, args}
}

// rejection is the error that [Reject] returns. It keeps the format and the arguments for the method redacted.
type rejection struct {
	error
	format string
	args   []any
}

// redacted returns the reason for the log.
func (r *rejection) redacted() string {
	args := make([]any, len(r.args))
	for i, arg := range r.args {
		args[i] = verbatim("(hidden)")
		if safe, ok := arg.(interface{ SafeForLog() string }); ok {
			args[i] = verbatim(safe.SafeForLog())
		}
	}
	return shorten(fmt.Errorf(r.format, args...))
}

// verbatim is formatted as itself with every verb, including %w.
type verbatim string

func (v verbatim) Error() string              { return string(v) }
func (v verbatim) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, string(v)) }

const (
	// rejectionInterval is the least time between two log lines about one source.
	rejectionInterval = 10 * time.Second
	// rejectionRate and rejectionBurst limit the lines about all sources of a filter.
	rejectionRate, rejectionBurst = 2, 50
	maxRejectionSources           = 1000
)

// rejectionLog reports rejected batches, because some clients do not show the broker's reason.
// It limits each source separately, so that a busy one does not hide the others.
type rejectionLog struct {
	log     *zap.Logger
	limiter *rate.Limiter

	mu     sync.Mutex
	logged *simplelru.LRU[rejectionSource, time.Time]
}

// rejectionSource is a client and the topic to which it has sent a rejected batch.
type rejectionSource struct{ topic, principal, host string }

func newRejectionLog(log *zap.Logger) *rejectionLog {
	logged, _ := simplelru.NewLRU[rejectionSource, time.Time](maxRejectionSources, nil) // the size is valid
	return &rejectionLog{log: log, limiter: rate.NewLimiter(rejectionRate, rejectionBurst), logged: logged}
}

func (l *rejectionLog) add(call handler.Call, topic string, partition int32, reason *rejection) {
	if source := (rejectionSource{topic, call.Principal.String(), call.Host}); l.allow(source) {
		l.log.Warn("produced record rejected", zap.String("topic", topic), zap.Int32("partition", partition), zap.String("principal", source.principal),
			zap.String("host", call.Host), zap.String("client_id", fmt.Sprintf("%.200s", call.ClientID)), zap.String("reason", reason.redacted()))
	}
}

func (l *rejectionLog) allow(source rejectionSource) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if last, _ := l.logged.Get(source); time.Since(last) < rejectionInterval || !l.limiter.Allow() {
		return false
	}
	l.logged.Add(source, time.Now())
	return true
}
