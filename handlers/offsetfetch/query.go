package offsetfetch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/errcode"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/common/lookup"
	"github.com/iggykafka/gateway/internal/util/lists"
)

// What a partition of the answer takes, in bytes: in memory (the wanted
// partition, the backend's map entry and the decoded value), and at least on
// the wire at any version; both without its metadata.
const (
	partitionMemory = 256
	partitionWire   = 16
)

// query answers the groups of one request.
type query struct {
	store   Store
	call    handler.Call
	version int16
	names   map[uuid.UUID]string // "": no such topic
	wire    int64                // the answer's size so far, at least

	groups       coordinator.ConsumerGroups     // may be nil
	transactions transaction.PendingOffsets     // nil unless offsets must be stable
	unstable     map[transaction.Partition]bool // of the current group
}

// group answers for one group. A Go error closes the connection; a failure of
// the backend is the group's code.
func (q *query) group(ctx context.Context, asked *kmsg.OffsetFetchRequestGroup) (kmsg.OffsetFetchResponseGroup, error) {
	answer := kmsg.NewOffsetFetchResponseGroup()
	answer.Group = asked.Group
	if err := q.pay(ctx, 0, int64(len(asked.Group))); err != nil {
		return answer, err
	}
	if !q.call.Allowed(ctx, kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeGroup, asked.Group) {
		answer.ErrorCode = kerr.GroupAuthorizationFailed.Code
		return answer, nil
	}
	if answer.ErrorCode = q.consult(ctx, asked); answer.ErrorCode != 0 {
		return answer, nil
	}
	look := q.named
	if asked.Topics == nil {
		look = q.all
	}
	topics, err := look(ctx, asked)
	var failed *backendError
	switch {
	case errors.As(err, &failed):
		answer.ErrorCode = errcode.Offsets(failed.cause)
	case err != nil:
		return answer, err
	default:
		answer.Topics = topics
	}
	return answer, nil
}

// consult asks the coordinators about a group and returns their error code, if any.
// It must run before the offsets are read; see [transaction.PendingOffsets].
func (q *query) consult(ctx context.Context, asked *kmsg.OffsetFetchRequestGroup) int16 {
	member := ""
	if asked.MemberID != nil {
		member = *asked.MemberID
	}
	if q.groups != nil && q.version >= memberEpochs && (member != "" || asked.MemberEpoch >= 0) {
		if code := q.groups.CheckFetch(ctx, asked.Group, member, asked.MemberEpoch); code != coordinator.None {
			return int16(code)
		}
	}
	if q.transactions == nil {
		return 0
	}
	unstable, code := q.transactions.Pending(asked.Group)
	q.unstable = unstable
	return int16(code)
}

// backendError marks a failure that the client is told.
type backendError struct{ cause error }

func (e *backendError) Error() string { return e.cause.Error() }
func (e *backendError) Unwrap() error { return e.cause }

// pay charges partitions, and the bytes of their strings, to the call.
func (q *query) pay(ctx context.Context, partitions int, strings int64) error {
	q.wire += int64(partitions)*partitionWire + strings
	if limit := int64(q.call.MaxFrame); q.wire > limit {
		return fmt.Errorf("OffsetFetch response of at least %d bytes exceeds max_frame_size %d", q.wire, limit)
	}
	return q.call.Reserve(ctx, int64(partitions)*partitionMemory+strings)
}

// blank returns the answer to the topics as long as nothing is found: offset
// −1 everywhere.
func blank(asked []kmsg.OffsetFetchRequestGroupTopic, code int16) []kmsg.OffsetFetchResponseGroupTopic {
	none := "" // shared: answers are only read
	topics := make([]kmsg.OffsetFetchResponseGroupTopic, len(asked))
	for i := range asked {
		to := &topics[i]
		to.Topic, to.TopicID = asked[i].Topic, asked[i].TopicID
		to.Partitions = make([]kmsg.OffsetFetchResponseGroupTopicPartition, len(asked[i].Partitions))
		for j, index := range asked[i].Partitions {
			p := &to.Partitions[j]
			p.Default()
			p.Partition, p.Offset, p.Metadata, p.ErrorCode = index, -1, &none, code
		}
	}
	return topics
}

// set fills in a committed offset, unless a transaction may be about to change it.
func (q *query) set(p *kmsg.OffsetFetchResponseGroupTopicPartition, where backend.Partition, c backend.CommittedOffset) {
	if q.unstable[transaction.Partition(where)] {
		p.ErrorCode, c = kerr.UnstableOffsetCommit.Code, backend.CommittedOffset{Offset: -1, LeaderEpoch: -1}
	}
	p.Offset, p.LeaderEpoch, p.Metadata = c.Offset, c.LeaderEpoch, &c.Metadata
}

// named answers for the partitions that the request names. Topics and
// partitions that do not exist have nothing committed, which is no error; only
// an unknown id is one.
func (q *query) named(ctx context.Context, asked *kmsg.OffsetFetchRequestGroup) ([]kmsg.OffsetFetchResponseGroupTopic, error) {
	count := 0
	for i := range asked.Topics {
		count += len(asked.Topics[i].Partitions)
	}
	if err := q.pay(ctx, count, 0); err != nil {
		return nil, err
	}
	topics := blank(asked.Topics, 0)
	wanted := make([]backend.Partition, 0, count)
	ids := make([]uuid.UUID, len(topics))
	refused := make([]bool, len(topics))
	for i := range topics {
		t := &topics[i]
		topic, err := lookup.Topic(ctx, q.call, q.store, kmsg.ACLOperationDescribe, t.Topic, t.TopicID, q.version >= topicIDs)
		switch refusal, ok := errors.AsType[*kerr.Error](err); {
		case ok:
			for j := range t.Partitions {
				t.Partitions[j].ErrorCode = refusal.Code
			}
			refused[i] = true
			continue
		case errors.Is(err, backend.ErrUnknownTopic):
			continue
		case err != nil:
			return nil, &backendError{err}
		}
		ids[i] = topic.ID
		for _, index := range asked.Topics[i].Partitions {
			if 0 <= index && index < topic.Partitions {
				wanted = append(wanted, backend.Partition{Topic: topic.ID, Index: index})
			}
		}
	}
	if len(wanted) == 0 { // to ask for none and to ask for all would look alike
		return refusedLast(topics, refused), nil
	}
	found, err := q.store.FetchOffsets(ctx, asked.Group, wanted)
	if err != nil {
		return nil, &backendError{err}
	}
	var strings int64
	for i := range topics {
		for j := range topics[i].Partitions {
			p := &topics[i].Partitions[j]
			where := backend.Partition{Topic: ids[i], Index: p.Partition}
			if c, ok := found[where]; ok || q.unstable[transaction.Partition(where)] {
				q.set(p, where, c)
				strings += int64(len(c.Metadata))
			}
		}
	}
	return refusedLast(topics, refused), q.pay(ctx, 0, strings)
}

// refusedLast moves topics that were denied or have an unknown ID to the end, as
// Kafka does.
func refusedLast(topics []kmsg.OffsetFetchResponseGroupTopic, refused []bool) []kmsg.OffsetFetchResponseGroupTopic {
	var last []kmsg.OffsetFetchResponseGroupTopic
	first := topics[:0]
	for i, topic := range topics {
		if refused[i] {
			last = append(last, topic)
		} else {
			first = append(first, topic)
		}
	}
	return append(first, last...)
}

// all answers with everything that the group has committed, sorted by topic
// name and partition.
func (q *query) all(ctx context.Context, asked *kmsg.OffsetFetchRequestGroup) ([]kmsg.OffsetFetchResponseGroupTopic, error) {
	found, err := q.store.FetchOffsets(ctx, asked.Group, nil)
	if err != nil {
		return nil, &backendError{err}
	}
	var strings int64
	for _, c := range found {
		strings += int64(len(c.Metadata))
	}
	if err := q.pay(ctx, len(found), strings); err != nil {
		return nil, err
	}
	at := make(map[uuid.UUID]int)
	topics := []kmsg.OffsetFetchResponseGroupTopic{}
	for where, c := range found {
		name, err := q.name(ctx, where.Topic)
		if err != nil {
			return nil, &backendError{err}
		}
		if name == "" { // deleted since, or not to be shown
			continue
		}
		t := lists.Slot(&topics, at, where.Topic, kmsg.OffsetFetchResponseGroupTopic{Topic: name, TopicID: where.Topic})
		p := kmsg.NewOffsetFetchResponseGroupTopicPartition()
		p.Partition = where.Index
		q.set(&p, where, c)
		t.Partitions = append(t.Partitions, p)
	}
	slices.SortFunc(topics, func(a, b kmsg.OffsetFetchResponseGroupTopic) int { return cmp.Compare(a.Topic, b.Topic) })
	for i := range topics {
		slices.SortFunc(topics[i].Partitions, func(a, b kmsg.OffsetFetchResponseGroupTopicPartition) int {
			return cmp.Compare(a.Partition, b.Partition)
		})
	}
	return topics, nil
}

// name returns the name of a topic, "" if there is none that the caller may
// describe. Each topic is looked up once a request.
func (q *query) name(ctx context.Context, id uuid.UUID) (string, error) {
	if name, ok := q.names[id]; ok {
		return name, nil
	}
	// A broker audits a denial, though the client is not told.
	topic, err := lookup.ByID(ctx, q.call, q.store, kmsg.ACLOperationDescribe, id)
	if _, refused := errors.AsType[*kerr.Error](err); err != nil && !refused {
		return "", err
	}
	if q.names == nil {
		q.names = make(map[uuid.UUID]string)
	}
	q.names[id] = topic.Name
	return topic.Name, nil
}
