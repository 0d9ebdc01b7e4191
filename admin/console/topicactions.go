package console

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/admin/internal/userclient"
	"github.com/iggykafka/gateway/admin/internal/viewer"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/util/parse"
)

// requestMillis is the timeout in a request. It leaves time for the response that reports it.
const requestMillis = int32((userclient.Timeout - 5*time.Second) / time.Millisecond)

func (c *Console) loadTopic(ctx context.Context, _ *http.Request, p *actionPage) (err error) {
	p.Topic, err = c.Store.Topic(ctx, p.Name)
	p.Next = choice{Label: "Back to the topic", Link: link("topic", p.Name)}
	return err
}

// loadNewTopic lists the configs without their defaults, which the user may not be allowed to see.
func (c *Console) loadNewTopic(_ context.Context, _ *http.Request, p *actionPage) error {
	for _, row := range c.configs(backend.Topic{}) {
		p.Configs = append(p.Configs, configRow{Name: row.Name, Documentation: row.Documentation})
	}
	return nil
}

func (c *Console) loadConfigs(ctx context.Context, r *http.Request, p *actionPage) error {
	if err := viewer.From(ctx).Require(ctx, kmsg.DescribeConfigs, describeConfigs, viewer.Topic(p.Name)); err != nil {
		return err
	}
	err := c.loadTopic(ctx, r, p)
	// Clearing a mirror's source would promote it.
	p.Configs = slices.DeleteFunc(c.configs(p.Topic), func(row configRow) bool { return row.Name == topicconfig.MirrorSource })
	for _, row := range p.Configs {
		if row.Own && !p.Submitted {
			p.Form.Set("set."+row.Name, row.Value)
			p.Form.Set("was."+row.Name, row.Value)
		}
	}
	return err
}

// changedConfigs returns the fields that differ from what the form has shown, so that a change
// that someone else has made meanwhile is not undone. An empty field deletes the override.
func (p *actionPage) changedConfigs() (changes []kmsg.IncrementalAlterConfigsRequestResourceConfig, err error) {
	for _, row := range p.Configs {
		switch value := strings.TrimSpace(p.Form.Get("set." + row.Name)); value {
		case p.Form.Get("was." + row.Name):
		case "":
			changes = append(changes, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: row.Name, Op: kmsg.IncrementalAlterConfigOpDelete})
		default:
			if value, err = parse.KafkaConfig(row.Name, value); err != nil {
				return nil, fmt.Errorf("%s: %w", row.Name, err)
			}
			changes = append(changes, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: row.Name, Op: kmsg.IncrementalAlterConfigOpSet, Value: &value})
		}
	}
	return changes, nil
}

// number parses a field that is not negative. An empty one is −1.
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
	p.Done, p.Next = "The topic was created.", choice{Label: "Open the topic", Link: link("topic", t.Topic)}
	return resultOf(resp.Topics, func(t kmsg.CreateTopicsResponseTopic) (int16, *string) { return t.ErrorCode, t.ErrorMessage })
}

func (p *actionPage) editConfigs(ctx context.Context, client kmsg.Requestor) error {
	changes, err := p.changedConfigs()
	if err != nil {
		return err
	}
	resp, err := (&kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: p.Name, Configs: changes},
	}}).RequestWith(ctx, client)
	if err != nil {
		return err
	}
	p.Done = plural(len(changes), "config was", "configs were") + " changed."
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
	p.Done = "The topic now has " + plural(total, "partition", "partitions") + "."
	return resultOf(resp.Topics, func(t kmsg.CreatePartitionsResponseTopic) (int16, *string) { return t.ErrorCode, t.ErrorMessage })
}

func (p *actionPage) deleteTopic(ctx context.Context, client kmsg.Requestor) error {
	if err := p.confirm(); err != nil {
		return err
	}
	resp, err := (&kmsg.DeleteTopicsRequest{
		Version: 6, TimeoutMillis: requestMillis, TopicNames: []string{p.Name}, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &p.Name}},
	}).RequestWith(ctx, client)
	if err != nil {
		return err
	}
	p.Done, p.Next = "The topic was deleted.", choice{Label: "Back to the topics", Link: Root + "topics"}
	return resultOf(resp.Topics, func(t kmsg.DeleteTopicsResponseTopic) (int16, *string) { return t.ErrorCode, t.ErrorMessage })
}

// typedRecord returns the record in the form. Browsers submit line breaks as CRLF.
func (p *actionPage) typedRecord() (r record.Record, _ error) {
	if key := p.Form.Get("key"); key != "" {
		r.Key = []byte(key)
	}
	if !p.Form.Has("tombstone") {
		r.Value = []byte(strings.ReplaceAll(p.Form.Get("value"), "\r\n", "\n"))
	} else if p.Form.Get("value") != "" {
		return r, errors.New("value: a tombstone has none")
	}
	for line := range strings.Lines(p.Form.Get("headers")) {
		name, value, ok := strings.Cut(strings.TrimRight(line, "\r\n"), ":")
		if ok {
			r.Headers.Append([]byte(name), []byte(value))
		} else if name != "" {
			return r, fmt.Errorf("headers: write NAME:VALUE, not %q", name)
		}
	}
	return r, nil
}

func (p *actionPage) produce(ctx context.Context, client kmsg.Requestor) error {
	r, err := p.typedRecord()
	if err != nil {
		return err
	}
	partition, err := p.number("partition")
	switch {
	case err != nil:
		return err
	case partition >= p.Topic.Partitions:
		return fmt.Errorf("partition: %d does not exist; the topic's last partition is %d", partition, p.Topic.Partitions-1)
	case partition < 0: // by the key's hash, as in the Java client, or else at random
		partition = int32(kgo.StickyKeyPartitioner(nil).ForTopic(p.Name).Partition(&kgo.Record{Key: r.Key}, int(p.Topic.Partitions))) // #nosec G115 -- below Partitions
	}
	var batch record.Builder
	batch.Begin(nil, record.Start{BaseTimestamp: time.Now().UnixMilli()})
	batch.Add(&r)
	resp, err := (&kmsg.ProduceRequest{Version: 12, Acks: -1, TimeoutMillis: requestMillis, Topics: []kmsg.ProduceRequestTopic{
		{Topic: p.Name, TopicID: p.Topic.ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch.Finish(-1)}}},
	}}).RequestWith(ctx, client)
	if err != nil {
		return err
	} else if len(resp.Topics) == 0 {
		return errNoResult
	}
	return resultOf(resp.Topics[0].Partitions, func(stored kmsg.ProduceResponseTopicPartition) (int16, *string) {
		p.Done = fmt.Sprintf("The record was stored in partition %d at offset %d.", partition, stored.BaseOffset)
		if viewer.May(ctx, read, viewer.Topic(p.Name)) {
			p.Next = choice{Label: "Open the record", Link: fmt.Sprintf("%s&partition=%d&offset=%d", link("message", p.Name), partition, stored.BaseOffset)}
		}
		return stored.ErrorCode, stored.ErrorMessage
	})
}
