package dispatch

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/replication/mirror"
	"github.com/iggykafka/gateway/internal/requests"
)

// This file counts the records that clients send and receive. It looks only at requests and their
// final responses, so the result is the same with any handler, middleware or backend.

// Traffic counts records, and the bytes of their batches. Its methods are called for every request
// that has records, and must not block. A topic is given as the request or response names it: by
// its ID or, if that is zero, by its name.
type Traffic interface {
	// CountIn counts records that the gateway has accepted.
	CountIn(from requests.Client, topic string, id [16]byte, records, bytes int64)
	// CountOut counts records in a response.
	CountOut(to requests.Client, topic string, id [16]byte, records, bytes int64)
	// Throttled notes that a quota delays a client.
	Throttled(requests.Client)
}

// WithTraffic counts the records of each topic and client in t. A nil t counts nothing.
func WithTraffic(t Traffic) Option { return func(d *Dispatcher) { d.traffic = t } }

// client returns the identity of the current request's client.
func (c *Caller) client() requests.Client {
	c.lastClient = c.lastClient.Renew(c.principal(), c.clientID, c.Host)
	return c.lastClient
}

// countTraffic reports the records of a request and of its response, which may be nil.
func countTraffic(to Traffic, from *Caller, req kmsg.Request, resp kmsg.Response) {
	if from.Throttled() > 0 {
		to.Throttled(from.client())
	}
	switch req := req.(type) {
	case *kmsg.ProduceRequest:
		resp, _ := resp.(*kmsg.ProduceResponse)
		countProduced(to, from.client(), req, resp)
	case *mirror.ImportRequest:
		resp, _ := resp.(*mirror.ImportResponse)
		for i, p := range req.Partitions {
			if resp != nil && i < len(resp.Partitions) && resp.Partitions[i].ErrorCode == 0 {
				to.CountIn(from.client(), "", p.TopicID, record.Count(p.Batches), int64(len(p.Batches)))
			}
		}
	}
	switch resp := resp.(type) {
	case *kmsg.FetchResponse:
		countFetched(to, from.client(), &from.memory, resp)
	case *kmsg.ShareFetchResponse:
		countAcquired(to, from.client(), resp)
	}
}

// countProduced counts the batches that the response acknowledges. With acks=0 it is nil, and a
// failure would have closed the connection instead.
func countProduced(to Traffic, client requests.Client, req *kmsg.ProduceRequest, resp *kmsg.ProduceResponse) {
	accepted := acceptedPartitions(req, resp)
	for _, t := range slices.Backward(req.Topics) { // a partition's last batch is the one that is stored
		var records, bytes int64
		for _, p := range slices.Backward(t.Partitions) {
			if key := (producedPartition{t.Topic, t.TopicID, p.Partition}); accepted == nil || accepted[key] {
				records, bytes = records+record.Count(p.Records), bytes+int64(len(p.Records))
				delete(accepted, key)
			}
		}
		to.CountIn(client, t.Topic, t.TopicID, records, bytes)
	}
}

type producedPartition struct {
	topic string
	id    [16]byte
	index int32
}

// acceptedPartitions returns the partitions whose batches the response acknowledges. It returns nil if every batch
// was accepted, so that the usual request allocates nothing.
func acceptedPartitions(req *kmsg.ProduceRequest, resp *kmsg.ProduceResponse) map[producedPartition]bool {
	if resp == nil {
		return nil
	}
	eachAccepted := func(visit func(producedPartition)) {
		for i := range resp.Topics {
			t := &resp.Topics[i]
			for j := range t.Partitions {
				if p := &t.Partitions[j]; p.ErrorCode == 0 {
					visit(producedPartition{t.Topic, t.TopicID, p.Partition})
				}
			}
		}
	}
	refused := 0
	for i := range req.Topics {
		refused += len(req.Topics[i].Partitions)
	}
	eachAccepted(func(producedPartition) { refused-- })
	if refused == 0 {
		return nil
	}
	accepted := map[producedPartition]bool{}
	eachAccepted(func(p producedPartition) { accepted[p] = true })
	return accepted
}

func countFetched(to Traffic, client requests.Client, m *memory, resp *kmsg.FetchResponse) {
	for i := range resp.Topics {
		t := &resp.Topics[i]
		var records, bytes int64
		for j := range t.Partitions {
			batches := t.Partitions[j].RecordBatches
			records, bytes = records+m.recordsOf(batches), bytes+int64(m.sizeOf(batches))
		}
		to.CountOut(client, t.Topic, t.TopicID, records, bytes)
	}
}

// countAcquired counts the records that a ShareFetch response has acquired for its consumer. The response holds whole
// batches, whose other records do not count.
func countAcquired(to Traffic, client requests.Client, resp *kmsg.ShareFetchResponse) {
	for i := range resp.Topics {
		t := &resp.Topics[i]
		var records, bytes int64
		for j := range t.Partitions {
			p := &t.Partitions[j]
			var offsets int64 // after compaction, some have no record
			for _, r := range p.AcquiredRecords {
				offsets += max(r.LastOffset-r.FirstOffset+1, 0)
			}
			records, bytes = records+min(offsets, record.Count(p.Records)), bytes+int64(len(p.Records))
		}
		to.CountOut(client, "", t.TopicID, records, bytes)
	}
}
