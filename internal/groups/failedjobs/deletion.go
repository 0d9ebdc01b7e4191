package failedjobs

import (
	"context"
	"fmt"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/iggykafka/gateway/coordinator"
)

// LetterTopicPrefix begins the name of every dead-letter topic. It is Kafka's default for
// errors.deadletterqueue.topic.name.prefix.
const LetterTopicPrefix = "dlq."

// RefuseDeletion returns the refusal to delete the state of a group that has some failed jobs, or nil if it has none.
func RefuseDeletion(group string, jobs int64) error {
	if jobs <= 0 {
		return nil
	}
	return fmt.Errorf("the share group %s has %s; %w", group, english.Plural(int(jobs), "failed job", ""), coordinator.ErrFailedJobs)
}

// InTopic returns how many of a group's failed jobs the deletion of a topic would drop, because it has their records or
// their dead letters. counts are those of the group.
func InTopic(ctx context.Context, source Source, group string, counts []PartitionCounts, topic string) (jobs int64, _ error) {
	var withLetters []PartitionCounts
	for _, p := range counts {
		switch {
		case p.Topic == topic && p.OpenLetters < 0:
			return 0, fmt.Errorf("the dead letters of the group %s cannot be counted now", group)
		case p.Topic == topic:
			jobs += p.Kept + p.OpenLetters
		case p.OpenLetters != 0 && strings.HasPrefix(topic, LetterTopicPrefix):
			withLetters = append(withLetters, p)
		}
	}
	for job, err := range List(ctx, source, group, All(TopicsOf(withLetters)...)) {
		if err != nil {
			return 0, err
		}
		if job.Letter.Topic == topic {
			jobs++
		}
	}
	return jobs, nil
}
