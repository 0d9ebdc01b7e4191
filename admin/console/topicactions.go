package console

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/admin/internal/userclient"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/util/parse"
)

// requestMillis is the timeout field of an action's Kafka request. It is shorter than the action's own timeout, so
// that a response that reports a timeout still arrives.
const requestMillis = int32((userclient.Timeout - 5*time.Second) / time.Millisecond)

// topicActions loads the forms that create, change and delete topics.
type topicActions struct {
	store    Store
	catalog  *topicconfig.Catalog
	gateways backend.Gateways // nil if this gateway is the only active one
	groups   groupReader
}

func (ta topicActions) loadTopic(ctx context.Context, _ *http.Request, p *actionPage) error {
	return p.findTopic(ctx, ta.store)
}

func (ta topicActions) loadDelete(ctx context.Context, _ *http.Request, p *actionPage) error {
	err := p.findTopic(ctx, ta.store)
	if err == nil && !p.Submitted {
		p.DroppedJobs = ta.groups.jobsInTopic(ctx, p.Name)
	}
	return err
}

// findTopic looks up the topic that the URL names.
func (p *actionPage) findTopic(ctx context.Context, store Store) (err error) {
	p.Topic, err = store.Topic(ctx, p.Name)
	p.Basis.addTopic(p.Topic)
	return err
}

// number parses a form field as a non-negative number. It returns −1 for an empty field.
func (p *actionPage) number(field string) (int32, error) {
	text := strings.TrimSpace(p.Form.Get(field))
	if text == "" {
		return -1, nil
	}
	n, err := parse.Int(text, 32)
	if err != nil || n < 0 {
		return 0, fmt.Errorf("%s: %q is not a whole number from 0 to 2,147,483,647", field, text)
	}
	return int32(n), nil // #nosec G115 -- parsed as 32 bits
}

func (p *actionPage) createTopic(ctx context.Context, client kmsg.Requestor) (err error) {
	t := kmsg.CreateTopicsRequestTopic{Topic: strings.TrimSpace(p.Form.Get("topic")), ReplicationFactor: -1}
	if t.NumPartitions, err = p.number("partitions"); err != nil {
		return err
	}
	changes, err := p.changedConfigs()
	if err != nil {
		return err
	}
	for _, change := range changes {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: change.Name, Value: change.Value})
	}
	resp, err := (&kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: requestMillis, Topics: []kmsg.CreateTopicsRequestTopic{t}}).RequestWith(ctx, client)
	if err != nil {
		return err
	}
	p.outcome.Set("name", t.Topic)
	p.noteConfigs(changes)
	return resultOf(resp.Topics, func(t kmsg.CreateTopicsResponseTopic) (int16, *string) { return t.ErrorCode, t.ErrorMessage })
}

// noteConfigs adds the names of the changed configs to the outcome.
func (p *actionPage) noteConfigs(changes []configChange) {
	for _, change := range changes {
		p.outcome.Add(outcomeConfig, change.Name)
	}
}

func (ta topicActions) editConfigs(p *actionPage, ctx context.Context, client kmsg.Requestor) error {
	changes, err := p.changedConfigs()
	if err != nil {
		return err
	}
	if err := ta.askAboutLoss(ctx, p, changes); err != nil {
		return err
	}
	resp, err := (&kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: p.Name, Configs: changes},
	}}).RequestWith(ctx, client)
	if err != nil {
		return err
	}
	p.noteConfigs(changes)
	return resultOf(resp.Resources, func(r kmsg.IncrementalAlterConfigsResponseResource) (int16, *string) {
		return r.ErrorCode, r.ErrorMessage
	})
}

func (p *actionPage) addPartitions(ctx context.Context, client kmsg.Requestor) error {
	total, err := p.number("partitions")
	if err != nil {
		return err
	}
	resp, err := (&kmsg.CreatePartitionsRequest{
		Version: 3, TimeoutMillis: requestMillis, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: p.Name, Count: total}},
	}).RequestWith(ctx, client)
	if err != nil {
		return err
	}
	p.outcome.Set(outcomeDone, fmt.Sprint(total))
	return resultOf(resp.Topics, func(t kmsg.CreatePartitionsResponseTopic) (int16, *string) { return t.ErrorCode, t.ErrorMessage })
}

func (p *actionPage) deleteTopic(ctx context.Context, client kmsg.Requestor) error {
	if err := p.confirm(); err != nil {
		return err
	}
	resp, err := (&kmsg.DeleteTopicsRequest{
		Version: 6, TimeoutMillis: requestMillis, TopicNames: []string{p.Name}, Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: p.Topic.ID}},
	}).RequestWith(ctx, client)
	if err != nil {
		return err
	}
	p.outcome.Set(outcomeTopic, topicNumber(p.Topic.ID))
	return resultOf(resp.Topics, func(t kmsg.DeleteTopicsResponseTopic) (int16, *string) { return t.ErrorCode, t.ErrorMessage })
}

// loadEmpty loads the form that empties a topic. It groups the partitions by their leader, because only a
// partition's leader can delete its records.
func (ta topicActions) loadEmpty(ctx context.Context, r *http.Request, p *actionPage) error {
	err := ta.loadTopic(ctx, r, p)
	p.led = map[int32][]int32{}
	for index := range p.Topic.Partitions {
		var leader int32
		if ta.gateways != nil {
			leader = ta.gateways.Leader(backend.Partition{Topic: p.Topic.ID, Index: index}).ID
		}
		p.led[leader] = append(p.led[leader], index)
	}
	return err
}

func (p *actionPage) emptyTopic(ctx context.Context, client kmsg.Requestor) error {
	if err := p.confirm(); err != nil {
		return err
	}
	var results tally
	for _, indexes := range p.led {
		t := kmsg.DeleteRecordsRequestTopic{Topic: p.Name}
		for _, index := range indexes {
			t.Partitions = append(t.Partitions, kmsg.DeleteRecordsRequestTopicPartition{Partition: index, Offset: -1}) // up to the end
		}
		atLeader := userclient.ToLeaderOf(ctx, backend.Partition{Topic: p.Topic.ID, Index: indexes[0]})
		resp, err := (&kmsg.DeleteRecordsRequest{Version: 2, TimeoutMillis: requestMillis, Topics: []kmsg.DeleteRecordsRequestTopic{t}}).RequestWith(atLeader, client)
		if err != nil {
			results.add(p.Name, indexes[0], err)
			continue
		}
		for _, t := range resp.Topics {
			for _, result := range t.Partitions {
				var message *string
				if result.ErrorCode == kerr.PolicyViolation.Code {
					message = new("A topic cannot be emptied if its cleanup.policy lacks delete, or if it is a mirror. " +
						"To empty a compacted topic, set cleanup.policy=compact,delete together with retention.ms=-1 and retention.bytes=-1, " +
						"or retention deletes its old keys. Restore the policy afterwards.")
				}
				results.add(p.Name, result.Partition, kafkaError(result.ErrorCode, message))
			}
		}
	}
	return results.check(int(p.Topic.Partitions), "emptied")
}
