package recovery

import (
	"context"
	"errors"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/base"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/loss"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/stored"
)

// This file sends requests on behalf of package loss, which does no I/O. When that needs to know more, such as the log's
// first message, it asks a question. If it can do without the answer, it marks the question as optional.

// diagnoser answers the questions of package loss about one partition. It is safe for concurrent use.
type diagnoser struct {
	log   *stored.Log
	bases *base.Store
	// openedAt is when this gateway began to serve the partition. A base whose commit is lost was created before then, so
	// any list of bases that was cached after openedAt includes it.
	openedAt time.Time
}

// diagnose returns the verdict of package loss on some facts, and answers its questions on the way. It changes no record,
// and nothing that is known about the log's bounds.
func (d *diagnoser) diagnose(ctx context.Context, facts loss.Facts) (loss.Verdict, error) {
	return loss.Inquire(facts, func(question loss.Question) (loss.Answer, error) { return d.answer(ctx, question) })
}

func (d *diagnoser) answer(ctx context.Context, question loss.Question) (loss.Answer, error) {
	switch question.About {
	case loss.FirstMessage:
		return d.pollOne(ctx, question, iggcon.FirstPollingStrategy())
	case loss.MessageFrom:
		from := iggcon.OffsetPollingStrategy(uint64(question.Position)) // #nosec G115 -- a wrong position only finds nothing
		return d.pollOne(ctx, question, from)
	case loss.ServerTime:
		// Converts question.Time from the gateway's clock to the server's. The result may be too early, but never too late.
		return loss.Answer{Time: d.log.Clock.ServerTimeBefore(ctx, question.Time)}, nil
	case loss.CachedBaseNames: // any list will do that was made since this gateway opened the partition
		return d.listBases(ctx, question, d.openedAt)
	case loss.FreshBaseNames:
		return d.listBases(ctx, question, time.Now())
	case loss.BaseDescription:
		described, err := d.bases.Describe(ctx, question.Name)
		if errors.Is(err, base.ErrUnusable) {
			return loss.Answer{Base: described, UnusableErr: err}, nil
		}
		return loss.Answer{Base: described}, err
	}
	return loss.Answer{}, nil
}

// pollOne answers with the landmark of a message, which is its position, ID and time, and says whether it is padding: a
// message without records that the gateway wrote to use up a position. For an optional question, an unreadable message
// counts as none.
func (d *diagnoser) pollOne(ctx context.Context, question loss.Question, at iggcon.PollingStrategy) (loss.Answer, error) {
	polled, err := d.log.Peek(ctx, at, 1)
	defer polled.Release()
	if len(polled.Messages) > 0 {
		m := &polled.Messages[0]
		return loss.Answer{Message: logend.LandmarkOf(m), IsPadding: isPadding(m)}, nil
	}
	if question.Optional && driver.Unreadable(err) {
		return loss.Answer{}, nil
	}
	return loss.Answer{}, err
}

// listBases answers with the partition's bases in Iggy, from any list that was made after a given time. For an optional
// question, the answer is an empty list if the server rejects the request, which ListAfter reports as ErrStorage.
func (d *diagnoser) listBases(ctx context.Context, question loss.Question, listedAfter time.Time) (loss.Answer, error) {
	names, err := d.bases.ListAfter(ctx, listedAfter)
	if question.Optional && errors.Is(err, backend.ErrStorage) {
		return loss.Answer{}, nil
	}
	return loss.Answer{Names: names}, err
}
