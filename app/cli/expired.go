package cli

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/topics/recordage"
)

// usualRetention is Kafka's default for retention.ms.
const usualRetention = 7 * 24 * time.Hour

// retention is how long a topic keeps a record after the timestamp that its producer has given it.
type retention struct {
	ms int64 // negative if that timestamp does not expire the record
	// unknown is why the topic's configs could not be read. ms is then Kafka's default.
	unknown error
}

// readRetention asks the cluster for the retention of the topic.
func (p *producer) readRetention(ctx context.Context, admin adminClient) retention {
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	var question kmsg.Tags
	recordage.Mark(&question)
	described, err := configResource{kmsg.ConfigResourceTypeTopic, p.topic, p.topic}.describeWithTags(ctx, admin, question)
	if err != nil {
		return retention{usualRetention.Milliseconds(), err}
	}
	if recordage.Marked(&described.UnknownTags) {
		return retention{ms: -1}
	}
	values := map[string]string{}
	for _, c := range described.Configs {
		values[c.Name] = orEmpty(c.Value)
	}
	ms, err := strconv.ParseInt(values["retention.ms"], 10, 64)
	if err != nil || !strings.Contains(values["cleanup.policy"], "delete") || values["message.timestamp.type"] == "LogAppendTime" {
		return retention{ms: -1}
	}
	return retention{ms: ms}
}

// warning returns what to say about a record with a timestamp, or "" if the retention has not passed it.
func (r retention) warning(timestamp time.Time) string {
	if r.ms < 0 || time.Now().UnixMilli()-timestamp.UnixMilli() <= r.ms {
		return ""
	}
	at := timestamp.UTC().Format(time.RFC3339)
	if r.unknown != nil {
		return fmt.Sprintf("has the timestamp %s, so retention may delete it soon; the topic's retention.ms is unknown: %v", at, simplifyError(r.unknown))
	}
	return fmt.Sprintf("has the timestamp %s, which is older than the topic's retention.ms of %d, so it may be deleted soon; raise retention.ms to keep such records", at, r.ms)
}
