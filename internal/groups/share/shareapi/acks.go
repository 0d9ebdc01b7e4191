package shareapi

import (
	"context"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/groups/share"
	"github.com/iggykafka/gateway/internal/groups/share/window"
)

// AckBatch is the layout of an acknowledgement batch in both APIs.
type AckBatch interface {
	~struct {
		FirstOffset      int64
		LastOffset       int64
		AcknowledgeTypes []int8
		UnknownTags      kmsg.Tags
	}
}

// maxAcks bounds the runs of equal acknowledgements for one partition. A share partition never has that many records in
// flight, so no valid request reaches it.
const maxAcks = 1 << 15

// Acknowledgement is the outcome of a member's acknowledgements for one partition.
type Acknowledgement struct {
	commit *share.Commit
	err    error
}

// Wait returns nil once the acknowledgements are stored.
func (a Acknowledgement) Wait(ctx context.Context) error {
	if a.err != nil {
		return a.err
	}
	return a.commit.Wait(ctx)
}

// Acknowledger applies the acknowledgements of one request.
type Acknowledger struct {
	Service  *share.Service
	Member   share.Member
	Readable *Readable
	// Renews is the request's IsRenewAck.
	Renews bool
	// Closes is set if the request closes the member's session.
	Closes bool
}

// Acknowledge applies the batches of one partition, all or none. It does not wait for the store.
func Acknowledge[B AckBatch](ctx context.Context, a Acknowledger, p backend.Partition, batches []B) Acknowledgement {
	if err := a.Readable.Check(ctx, p); err != nil || len(batches) == 0 {
		return Acknowledgement{err: err}
	}
	acks, err := decodeAcks(batches, a.Renews)
	if err != nil {
		return Acknowledgement{err: err}
	}
	apply := a.Service.Acknowledge
	if a.Closes {
		apply = a.Service.AcknowledgeLast
	}
	commit, err := apply(a.Member, p, acks)
	// After a renewal, the member may work for another lock duration without sending anything, and its connection must
	// not be closed as idle meanwhile. Other acknowledgements start no lock, and Fetch does the same for new locks.
	if a.Renews && err == nil {
		a.Service.ExpectWork(ctx, a.Member)
	}
	return Acknowledgement{commit, err}
}

func decodeAcks[B AckBatch](batches []B, renews bool) (acks []window.Ack, _ error) {
	next := int64(0)
	for _, batch := range batches {
		b := kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch(batch)
		r, types := window.Range{First: b.FirstOffset, Last: b.LastOffset}, int64(len(b.AcknowledgeTypes))
		switch {
		case r.First < next || r.First > r.Last || r.Last == math.MaxInt64:
			return nil, security.Refuse(kerr.InvalidRequest, "acknowledgement batches must ascend and must not overlap")
		case types != 1 && types != r.Len():
			return nil, security.Refuse(kerr.InvalidRequest, "an acknowledgement batch needs one type, or one for each offset")
		}
		next = r.Last + 1
		for i, t := range b.AcknowledgeTypes {
			ack := window.Ack{Range: r, Type: window.AckType(t)}
			if types > 1 {
				ack.First, ack.Last = r.First+int64(i), r.First+int64(i)
			}
			switch last := len(acks) - 1; {
			case ack.Type < window.Gap || ack.Type > window.Renew:
				return nil, security.Refuse(kerr.InvalidRequest, "unknown acknowledgement type %d", t)
			case ack.Type == window.Renew && !renews:
				return nil, security.Refuse(kerr.InvalidRequest, "a renewal needs version 2 and IsRenewAck")
			case last >= 0 && acks[last].Type == ack.Type && acks[last].Last+1 == ack.First:
				acks[last].Last = ack.Last
			case len(acks) == maxAcks:
				return nil, security.Refuse(kerr.InvalidRequest, "more acknowledgements than a partition has records in flight")
			default:
				acks = append(acks, ack)
			}
		}
	}
	return acks, nil
}
