package main

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

// This file has the loads of the command clients that only write.

// jsonBatch returns a batch of records of about 300 bytes.
func jsonBatch(records int) recordtest.Batch {
	events, _ := jsonEvents(math.MaxInt64, int64(records))
	batch := recordtest.New()
	for _, event := range events {
		batch.Records = append(batch.Records, recordtest.Record{Value: event, Timestamp: time.Now().UnixMilli()})
	}
	return batch
}

func produceRequest(topic string, partition int, batch recordtest.Batch) *kmsg.ProduceRequest {
	return &kmsg.ProduceRequest{Version: produceVersion, Acks: acksAll, TimeoutMillis: 60_000, Topics: []kmsg.ProduceRequestTopic{{
		Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: int32(partition), Records: batch.Bytes()}},
	}}}
}

// producers returns n clients that each repeat a batch, and their new topic.
func (s *site) producers(n int, batch recordtest.Batch) (steps []step, topic string, err error) {
	partitions := min(n, 10)
	if topic, err = s.topic(partitions); err != nil {
		return nil, "", err
	}
	steps, err = s.clients(n, func(i int, c *conn) (step, error) {
		return sending(c, produceRequest(topic, i%partitions, batch)), nil
	})
	return steps, topic, err
}

func smallProduces(s *site, clients int) ([]operation, error) {
	steps, _, err := s.producers(clients, jsonBatch(1))
	return single(fmt.Sprintf("Produce of a record, %d clients", clients), steps...), err
}

// producesWithACLs has one ACL that allows the writes. The others are for other users: a tenth of them for
// the same topic, and half for prefixes.
func producesWithACLs(s *site, acls int) ([]operation, error) {
	steps, topic, err := s.producers(50, jsonBatch(1))
	if err != nil {
		return nil, err
	}
	const otherHost = "192.0.2.1" // lets one filter find the others
	allow := kmsg.CreateACLsRequestCreation{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: topic, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Principal: "User:*", Host: "*", Operation: kmsg.ACLOperationAll, PermissionType: kmsg.ACLPermissionTypeAllow,
	}
	create := &kmsg.CreateACLsRequest{Version: 2, Creations: []kmsg.CreateACLsRequestCreation{allow}}
	for i := 1; i < acls; i++ {
		other := allow
		other.Principal, other.Host = fmt.Sprint("User:bench-", i), otherHost
		if i%10 != 0 {
			other.ResourceName = newTopicName()
		}
		if i%2 != 0 {
			other.ResourcePatternType = kmsg.ACLResourcePatternTypePrefixed
		}
		create.Creations = append(create.Creations, other)
	}
	own := kmsg.DeleteACLsRequestFilter{
		ResourceType: allow.ResourceType, ResourcePatternType: kmsg.ACLResourcePatternTypeAny, Operation: allow.Operation, PermissionType: allow.PermissionType,
	}
	others := own
	own.ResourceName, others.Host = &topic, new(otherHost)
	s.onClose(&kmsg.DeleteACLsRequest{Version: 2, Filters: []kmsg.DeleteACLsRequestFilter{others, own}})
	return single(fmt.Sprintf("Produce of a record, %d ACLs", acls), steps...), s.admin.do(create)
}

// producesWithQuotas has quotas that are too high to throttle.
func producesWithQuotas(s *site, clients int) ([]operation, error) {
	steps, _, err := s.producers(clients, jsonBatch(1))
	if err != nil {
		return nil, err
	}
	alter := func(remove bool) kmsg.Request {
		return &kmsg.AlterClientQuotasRequest{Version: 1, Entries: []kmsg.AlterClientQuotasRequestEntry{{
			Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "client-id", Name: new("bench")}},
			Ops: []kmsg.AlterClientQuotasRequestEntryOp{
				{Key: "producer_byte_rate", Value: 1e9, Remove: remove}, {Key: "request_percentage", Value: 1e5, Remove: remove},
			},
		}}}
	}
	s.onClose(alter(true))
	return single("Produce of a record, with quotas", steps...), s.admin.do(alter(false))
}

func compressedProduces(s *site, records int) (operations []operation, _ error) {
	codecs := map[string]record.Codec{"gzip": record.Gzip, "snappy": record.Snappy, "lz4": record.LZ4}
	for _, name := range slices.Sorted(maps.Keys(codecs)) {
		steps, _, err := s.producers(4, jsonBatch(records).Compressed(codecs[name]))
		if err != nil {
			return nil, err
		}
		operations = append(operations, single(fmt.Sprintf("Produce of %d records, %s", records, name), steps...)...)
	}
	return operations, nil
}

// shortConnections has clients that connect for a single record, as scripts and serverless functions do.
func shortConnections(s *site, clients int) ([]operation, error) {
	topic, err := s.topic(1)
	batch, steps := jsonBatch(1), make([]step, clients)
	for i := range steps {
		steps[i] = func() error {
			c, err := s.target.dial(s.ctx)
			if err != nil {
				return err
			}
			defer c.Close()
			if err := c.do(kmsg.NewPtrApiVersionsRequest(), metadataRequest(topic)); err != nil {
				return err
			}
			id, err := ask[*kmsg.InitProducerIDResponse](c, kmsg.NewPtrInitProducerIDRequest())
			if err != nil {
				return err
			}
			return c.do(produceRequest(topic, 0, batch.From(id.ProducerID, id.ProducerEpoch, 0)))
		}
	}
	return single("connection for one record", steps...), err
}

func metadataRequest(topic string) kmsg.Request {
	return &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
}

// topicChurn writes to each partition, because a server may create the files only for the first record.
func topicChurn(s *site, partitions int) ([]operation, error) {
	return single("creation and deletion of a topic", func() error {
		topic := newTopicName()
		requests := []kmsg.Request{createTopicsRequest(partitions, topic)}
		for p := range partitions {
			requests = append(requests, produceRequest(topic, p, jsonBatch(1)))
		}
		return s.admin.do(append(requests, deleteTopicsRequest(topic))...)
	}), nil
}
