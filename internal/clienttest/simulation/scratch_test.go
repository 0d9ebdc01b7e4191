//go:build synctests

package simulation

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/test/sim"
	"github.com/iggykafka/gateway/internal/util/iolock"
)

const scratchName = "scratch"

// scratchTopic is deleted and recreated under faults, while a transaction on it is open.
type scratchTopic struct {
	deployment *sim.Deployment

	mu          iolock.Mutex
	incarnation int
	id          kadm.TopicID
	epoch       int32
}

// recreate requires that the new topic has another ID, no lower leader epoch, and no old record.
func (s *scratchTopic) recreate(t *testing.T) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.incarnation++
	value, oldID, oldEpoch := fmt.Sprint(s.incarnation), s.id, s.epoch
	var first *kgo.Record
	err := retry(t, s.deployment, "delete", func(ctx context.Context, client *kgo.Client) error {
		if s.incarnation == 1 {
			return nil
		}
		return deleteByID(ctx, client, oldID)
	})
	err = errors.Join(err, retry(t, s.deployment, "create", s.create))
	err = errors.Join(err, retry(t, s.deployment, "commit", func(ctx context.Context, client *kgo.Client) error {
		if err := write(ctx, client, value); err != nil {
			return err
		}
		return client.EndTransaction(ctx, kgo.TryCommit)
	}, kgo.TransactionalID(scratchName)))
	err = errors.Join(err, retry(t, s.deployment, "read", func(ctx context.Context, client *kgo.Client) error {
		fetches := client.PollRecords(ctx, 1)
		if fetches.NumRecords() == 0 {
			return errors.Join(errors.New("no record"), fetches.Err())
		}
		first = fetches.Records()[0]
		return nil
	}, kgo.ConsumeTopics(scratchName), kgo.FetchIsolationLevel(kgo.ReadCommitted())))
	err = errors.Join(err, retry(t, s.deployment, "leave a transaction open", func(ctx context.Context, client *kgo.Client) error {
		return write(ctx, client, "open")
	}, kgo.TransactionalID(scratchName)))
	if t.Context().Err() == nil && assert.NoError(t, err, "the recreated topic") {
		assert.NotEqual(t, oldID, s.id, "the ID of the recreated topic")
		assert.GreaterOrEqual(t, s.epoch, oldEpoch, "the leader epoch of the recreated topic")
		assert.Equal(t, value, string(first.Value), "the first record of the recreated topic")
	}
}

func (s *scratchTopic) create(ctx context.Context, client *kgo.Client) error {
	admin := kadm.NewClient(client)
	if _, err := admin.CreateTopic(ctx, 1, -1, nil, scratchName); err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		return err
	}
	topics, err := admin.ListTopics(ctx, scratchName)
	created := topics[scratchName]
	if err = errors.Join(err, created.Err, created.Partitions[0].Err); err != nil {
		return err
	}
	if created.ID == s.id {
		return errors.New("the metadata has the deleted topic")
	}
	s.id, s.epoch = created.ID, created.Partitions[0].LeaderEpoch
	return nil
}

// deleteByID cannot delete the next topic if its request arrives late.
func deleteByID(ctx context.Context, client *kgo.Client, id kadm.TopicID) error {
	request := kmsg.DeleteTopicsRequest{TimeoutMillis: 2000, Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: id}}}
	response, err := request.RequestWith(ctx, client)
	if err != nil || response.Topics[0].ErrorCode == kerr.UnknownTopicID.Code {
		return err
	}
	return kerr.ErrorForCode(response.Topics[0].ErrorCode)
}

func write(ctx context.Context, client *kgo.Client, value string) error {
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	return client.ProduceSync(ctx, &kgo.Record{Topic: scratchName, Value: []byte(value)}).FirstErr()
}

// retry gives each attempt a new client, which it closes if the attempt hangs.
func retry(t *testing.T, d *sim.Deployment, name string, step func(context.Context, *kgo.Client) error, options ...kgo.Opt) (err error) {
	for deadline := time.Now().Add(3 * time.Minute); time.Now().Before(deadline) && t.Context().Err() == nil; time.Sleep(clientPause) {
		client, result := d.Client(options...), make(chan error, 1)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		go func() { defer cancel(); result <- step(ctx, client) }()
		<-ctx.Done()
		client.Close()
		if err = <-result; err == nil {
			return nil
		}
	}
	return fmt.Errorf("%s: %w", name, err)
}
