package faults

import (
	"context"
	"maps"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/plugin"
)

// maxSessions is twice the number of sessions that the Fetch handler keeps, because closed ones stay
// here until they are evicted.
const maxSessions = 2000

// topicKey is a topic as a client has sent it: by name or by ID.
type topicKey struct {
	name string
	id   [16]byte
}

type partitionKey struct {
	topic topicKey
	index int32
}

// sessions knows the partitions of each fetch session (KIP-227). The requests of a session list only the partitions
// that have changed, but a rule must be matched against all of them. Because a rule may be added at any time, every
// session is followed from its start. A set of partitions is never modified once it is in the cache.
type sessions struct {
	byID *lru.Cache[int32, map[partitionKey]bool]
	// byMember has the share sessions; see shares.go.
	byMember *lru.Cache[shareMember, []partitionKey]
}

func newSessions() sessions {
	byID, _ := lru.New[int32, map[partitionKey]bool](maxSessions) // the size is valid
	byMember, _ := lru.New[shareMember, []partitionKey](maxSessions)
	return sessions{byID, byMember}
}

// usesSession reports whether a request opens or continues a session.
func usesSession(req *kmsg.FetchRequest) bool { return req.Version >= 7 && req.SessionEpoch != -1 }

// follow returns a request that lists all partitions of req's session. It also wraps next, so that those partitions
// are remembered for the session that the response names.
func (s sessions) follow(req *kmsg.FetchRequest, next plugin.Next[kmsg.Response]) (*kmsg.FetchRequest, plugin.Next[kmsg.Response]) {
	partitions := s.partitionsAfter(req)
	return requestFor(partitions, req.Version), func(ctx context.Context) (kmsg.Response, error) {
		resp, err := next(ctx)
		if fetched, ok := resp.(*kmsg.FetchResponse); ok && err == nil && fetched.SessionID != 0 {
			s.byID.Add(fetched.SessionID, partitions)
		}
		return resp, err
	}
}

// partitionsAfter returns the partitions that a session has once req has changed it.
func (s sessions) partitionsAfter(req *kmsg.FetchRequest) map[partitionKey]bool {
	partitions := map[partitionKey]bool{}
	if req.SessionEpoch != 0 {
		known, _ := s.byID.Get(req.SessionID)
		maps.Copy(partitions, known)
	}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			partitions[partitionKey{topicKey{t.Topic, t.TopicID}, p.Partition}] = true
		}
	}
	for _, t := range req.ForgottenTopics {
		for _, index := range t.Partitions {
			delete(partitions, partitionKey{topicKey{t.Topic, t.TopicID}, index})
		}
	}
	return partitions
}

// requestFor returns a request that names the partitions, and has nothing else.
func requestFor(partitions map[partitionKey]bool, version int16) *kmsg.FetchRequest {
	byTopic := map[topicKey][]kmsg.FetchRequestTopicPartition{}
	for p := range partitions {
		byTopic[p.topic] = append(byTopic[p.topic], kmsg.FetchRequestTopicPartition{Partition: p.index})
	}
	req := &kmsg.FetchRequest{Version: version}
	for topic, listed := range byTopic {
		req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: topic.name, TopicID: topic.id, Partitions: listed})
	}
	return req
}
