package share

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/cluster"
	"github.com/iggykafka/gateway/internal/groups/failedjobs"
)

// This file deletes the state of groups, and keeps any deletion from losing failed jobs unnoticed.
//
// Where an operator could retry or drop the jobs, the deletion of their group, its offsets or its bookmarks is refused.
// On a mirror, and once the jobs' topic is gone, nobody can, so the deletion drops them. So does that of a topic.

var _ coordinator.FailedJobs = (*Service)(nil)

// DeleteTopic forgets a group's state for one topic, and reports whether there was any.
func (s *Service) DeleteTopic(ctx context.Context, group string, topic uuid.UUID) (existed bool, err error) {
	return s.delete(ctx, group, func(id uuid.UUID) bool { return id == topic })
}

// Delete implements coordinator.SharePartitions.
func (s *Service) Delete(ctx context.Context, group string) (existed bool, err error) {
	return s.delete(ctx, group, anyTopic)
}

func anyTopic(uuid.UUID) bool { return true }

// delete removes a group's state and bookmarks for the topics that match. The bookmarks go first, because only the state
// leads to them.
func (s *Service) delete(ctx context.Context, group string, matches func(uuid.UUID) bool) (existed bool, _ error) {
	topics, err := s.deletableTopics(ctx, group, matches)
	if err != nil {
		return false, err
	}
	for _, topic := range topics {
		q := queue{group, topic.Name}
		err := s.openLetters.with(ctx, q, func(indexes letterIndexes) error { return s.openLetters.closeAll(ctx, q, indexes, lostWithOffsets) })
		if err != nil {
			return false, err
		}
	}
	return s.directory.delete(ctx, group, matches)
}

// CheckDeletion implements coordinator.FailedJobs.
func (s *Service) CheckDeletion(ctx context.Context, group string) error {
	if owner, topic, isBookmark := failedjobs.OwnerOfBookmarks(group); isBookmark {
		if err := s.checkBookmarks(ctx, queue{owner, topic}); err != nil {
			return err
		}
	}
	_, err := s.deletableTopics(ctx, group, anyTopic)
	return err
}

// checkBookmarks refuses the deletion of bookmarks whose letters an operator can close. For others, it leaves an index
// behind, from which their loss is counted.
func (s *Service) checkBookmarks(ctx context.Context, q queue) error {
	counts, err := s.openLetters.counts(ctx, q)
	if err != nil {
		return err
	}
	topics, err := s.topicsOf(ctx, q.group, anyTopic)
	canDrop := func(t backend.Topic) bool { return t.Name == q.topic && t.Config.MirrorSource == "" }
	if err != nil || !slices.ContainsFunc(topics, canDrop) {
		return err
	}
	var letters int64
	for _, n := range counts {
		letters += n
	}
	return failedjobs.RefuseDeletion(q.group, letters)
}

// topicsOf returns the existing topics that match, and for which a group has state.
func (s *Service) topicsOf(ctx context.Context, group string, matches func(uuid.UUID) bool) (topics []backend.Topic, _ error) {
	ids, err := s.directory.partitionsOf(ctx, group)
	if err != nil {
		return nil, err
	}
	seen := map[uuid.UUID]bool{}
	for _, id := range ids {
		if seen[id.Topic] || !matches(id.Topic) {
			continue
		}
		seen[id.Topic] = true
		switch topic, err := s.store.TopicByID(ctx, id.Topic); {
		case err == nil:
			topics = append(topics, topic)
		case !isGone(err):
			return nil, err
		}
	}
	return topics, nil
}

// deletableTopics is topicsOf, but fails if the group has failed jobs there that an operator can drop.
func (s *Service) deletableTopics(ctx context.Context, group string, matches func(uuid.UUID) bool) ([]backend.Topic, error) {
	topics, err := s.topicsOf(ctx, group, matches)
	if err != nil {
		return nil, err
	}
	var total int64
	for _, topic := range topics {
		n, err := s.droppableJobs(ctx, group, topic, partitionsOf(topic))
		if err != nil {
			return nil, err
		}
		total += n
	}
	return topics, failedjobs.RefuseDeletion(group, total)
}

// checkRemovals refuses a reset whose negative offsets would remove share partitions that have failed jobs.
func (s *Service) checkRemovals(ctx context.Context, group string, topic backend.Topic, starts map[int32]int64) error {
	var removed []backend.Partition
	for index, start := range starts {
		if start < 0 {
			removed = append(removed, backend.Partition{Topic: topic.ID, Index: index})
		}
	}
	n, err := s.droppableJobs(ctx, group, topic, removed)
	if err != nil {
		return err
	}
	return failedjobs.RefuseDeletion(group, n)
}

// droppableJobs returns the number of a group's failed jobs in some partitions of a topic, or 0 if that is a mirror. It
// reads the kept jobs first, or one that gets its letter meanwhile would be missed.
func (s *Service) droppableJobs(ctx context.Context, group string, topic backend.Topic, ids []backend.Partition) (total int64, _ error) {
	if len(ids) == 0 || topic.Config.MirrorSource != "" {
		return 0, nil
	}
	for _, position := range s.Positions(ctx, group, ids...) {
		if position.Start < 0 && position.Err != nil {
			return 0, fmt.Errorf("count the failed jobs: %w", position.Err)
		}
		total += position.Kept
	}
	letters, err := s.openLetters.counts(ctx, queue{group, topic.Name})
	for _, id := range ids {
		total += letters[id.Index]
	}
	return total, err
}

// CountLosses implements coordinator.FailedJobs. The periodic work would count the jobs too, but not the letters of the
// last seconds, which it has not indexed yet. It makes up for any step that fails here.
func (s *Service) CountLosses(ctx context.Context, topics []string, remove func()) {
	if !cluster.IsController(s.log.gateways) { // only the controller counts letters
		remove()
		return
	}
	queues, hasGroups := s.indexLettersIn(ctx, topics)
	remove()
	if !hasGroups {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), letterCountTimeout)
	defer cancel()
	for _, q := range queues {
		s.warn(ctx, s.openLetters.countLosses(ctx, q))
	}
	s.dropDeletedTopics(ctx)
}

// indexLettersIn updates the indexes of the queues that may have jobs or letters in some topics, and returns those queues.
func (s *Service) indexLettersIn(ctx context.Context, topics []string) (queues []queue, hasGroups bool) {
	ctx, cancel := context.WithTimeout(ctx, letterCountTimeout)
	defer cancel()
	groups, err := s.Groups(ctx)
	s.warn(ctx, err)
	all, err := s.openLetters.queuesOf(ctx, groups)
	s.warn(ctx, err)
	ofLetters := slices.ContainsFunc(topics, func(name string) bool { return strings.HasPrefix(name, DeadLetterPrefix) })
	for q := range all {
		if ofLetters || slices.Contains(topics, q.topic) {
			_, err := s.openLetters.counts(ctx, q)
			s.warn(ctx, err)
			queues = append(queues, q)
		}
	}
	return queues, len(groups) > 0
}

// awaitsTopic implements openLetters.awaitsTopic.
func (s *Service) awaitsTopic(ctx context.Context, group string) (bool, error) {
	ids, err := s.directory.partitionsOf(ctx, group)
	if err != nil {
		return false, err
	}
	deleted := deletedTopics(ctx, s.store)
	for _, id := range ids {
		switch _, err := s.store.TopicByID(ctx, id.Topic); {
		case err == nil:
		case !errors.Is(err, backend.ErrUnknownTopic):
			return false, err
		case !deleted(id.Topic):
			return true, nil
		}
	}
	return false, nil
}
