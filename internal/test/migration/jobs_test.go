package migration

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/groups/failedjobs"
	"github.com/iggykafka/gateway/internal/replication/migrate"
	"github.com/iggykafka/gateway/internal/replication/migrate/migratetest"
)

// work acknowledges the records of orders that the group workers gets at once, and returns their offsets. It accepts
// those that results lacks.
func work(t *testing.T, side *migratetest.Side, results map[int64]kgo.AckStatus) (offsets []int64) {
	topics, err := side.Admin.ListTopics(t.Context(), "orders")
	require.NoError(t, err)
	group, member := "workers", "m"
	fetched, err := (&kmsg.ShareFetchRequest{
		GroupID: &group, MemberID: &member, MaxBytes: 1 << 20, MaxRecords: 500, BatchSize: 500,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: topics["orders"].ID, Partitions: make([]kmsg.ShareFetchRequestTopicPartition, 1)}},
	}).RequestWith(t.Context(), side.Client.Broker(int(topics["orders"].Partitions[0].Leader)))
	require.NoError(t, err)
	var acks kmsg.ShareAcknowledgeRequestTopicPartition
	for _, r := range fetched.Topics[0].Partitions[0].AcquiredRecords {
		for offset := r.FirstOffset; offset <= r.LastOffset; offset++ {
			offsets = append(offsets, offset)
			acks.AcknowledgementBatches = append(acks.AcknowledgementBatches, kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{
				FirstOffset: offset, LastOffset: offset, AcknowledgeTypes: []int8{int8(max(results[offset], kgo.AckAccept))},
			})
		}
	}
	acknowledged, err := (&kmsg.ShareAcknowledgeRequest{
		GroupID: &group, MemberID: &member, ShareSessionEpoch: -1,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{{TopicID: topics["orders"].ID, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{acks}}},
	}).RequestWith(t.Context(), side.Client.Broker(int(topics["orders"].Partitions[0].Leader)))
	require.NoError(t, err)
	require.Zero(t, acknowledged.ErrorCode)
	return offsets
}

// awaitFailed waits until the failed jobs of the group workers are these, each as "OFFSET STATE".
func awaitFailed(t *testing.T, side *migratetest.Side, want ...string) {
	migratetest.Await(t, fmt.Sprint("the failed jobs ", want), func() bool {
		var got []string
		for job, err := range failedjobs.List(t.Context(), failedjobs.Client{Requestor: side.Client}, "workers", failedjobs.All("orders")) {
			require.NoError(t, err)
			got = append(got, fmt.Sprint(job.Offset, " ", job.State))
		}
		return fmt.Sprint(got) == fmt.Sprint(want)
	})
}

func retry(t *testing.T, side *migratetest.Side, s failedjobs.Selection) (failedjobs.Tally, error) {
	return failedjobs.Client{Requestor: side.Client}.Apply(t.Context(), "workers", failedjobs.Retry, s, func(failedjobs.Progress) bool { return true })
}

func TestAMirrorGetsTheWindowAndTheOpenLetters(t *testing.T) {
	p := sameOrders(t)
	p.options.Selection = migrate.Selection{TopicPatterns: []string{"orders"}, GroupPatterns: []string{"workers"}}
	require.Len(t, work(t, p.source, map[int64]kgo.AckStatus{1: kgo.AckReject, 3: kgo.AckReject, 5: kgo.AckRelease, 7: kgo.AckReject}), 10)
	awaitFailed(t, p.source, "1 dead-letter", "3 dead-letter", "7 dead-letter")
	require.Empty(t, p.run().Findings)
	require.True(t, p.status().Safe)
	_, err := retry(t, p.target, failedjobs.All("orders"))
	require.ErrorContains(t, err, "the topic is a mirror")

	// This moves the start back, and changes only the metadata of the bookmark.
	_, err = retry(t, p.source, failedjobs.One(failedjobs.ID{Topic: "orders", Offset: 3}))
	require.NoError(t, err)
	for _, g := range p.status().Groups {
		require.Equal(t, "behind", g.State, g.Name)
	}
	p.run()
	// This changes only the window.
	require.Equal(t, []int64{3, 5}, work(t, p.source, map[int64]kgo.AckStatus{3: kgo.AckRelease}))
	require.False(t, p.status().Safe)

	p.mustFinish()
	require.True(t, p.status().Safe)
	groups, err := p.target.Admin.ListGroups(t.Context())
	require.NoError(t, err)
	require.Contains(t, groups, "workers")
	require.NotContains(t, groups, failedjobs.BookmarkGroup("workers", "orders"))
	require.Equal(t, []int64{3}, work(t, p.target, nil))
	awaitFailed(t, p.target, "1 dead-letter", "7 dead-letter")
	done, err := retry(t, p.target, failedjobs.All("orders"))
	require.NoError(t, err)
	require.Equal(t, failedjobs.Tally{Letters: 2}, done)
	require.Equal(t, []int64{1, 7}, work(t, p.target, map[int64]kgo.AckStatus{7: kgo.AckReject}))
	awaitFailed(t, p.target, "7 dead-letter")
}

func TestFinishedJobsBeyondACopiedStartOffsetNeedConsent(t *testing.T) {
	p := orders(t)
	work(t, p.source, map[int64]kgo.AckStatus{2: kgo.AckRelease})
	p.run()
	const refusal = "has finished 7 jobs beyond its start offsets, which would run again"
	for _, step := range []string{migrate.StepConsumers, migrate.StepFinish} {
		require.ErrorContains(t, p.status().Ready(step), refusal)
	}
	summary, err := p.finish()
	require.Error(t, err)
	require.Contains(t, text(summary.Findings), refusal)

	p.options.AcceptedKinds = []string{"repeats"}
	require.True(t, p.status().Safe)
	p.mustFinish()
	p.options.AcceptedKinds = nil
	require.NoError(t, p.status().Ready(migrate.StepProducers))
}

func TestOpenLettersThatTranslatedOffsetsLeaveBehindNeedConsent(t *testing.T) {
	p := orders(t)
	work(t, p.source, map[int64]kgo.AckStatus{2: kgo.AckReject, 4: kgo.AckReject})
	awaitFailed(t, p.source, "2 dead-letter", "4 dead-letter")
	p.run()
	const refusal = "has 2 open dead letters, whose jobs the target could not list or retry"
	for _, step := range []string{migrate.StepConsumers, migrate.StepFinish} {
		require.ErrorContains(t, p.status().Ready(step), refusal)
	}
	p.options.AcceptedKinds = []string{"letters"}
	require.True(t, p.status().Safe)

	p.options.AcceptedKinds = []string{"repeats"}
	summary, err := p.finish()
	require.Error(t, err)
	require.Contains(t, text(summary.Findings), refusal)

	_, err = failedjobs.Client{Requestor: p.source.Client}.Apply(t.Context(), "workers", failedjobs.Drop, failedjobs.All("orders"),
		func(failedjobs.Progress) bool { return true })
	require.NoError(t, err)
	p.options.AcceptedKinds = nil
	p.mustFinish()
}

func TestADeadLetterTopicIsPromotedOnlyWithItsJobs(t *testing.T) {
	for _, letters := range []string{"dlq.auto.orders.letters", "dlq.named"} {
		t.Run(letters, func(t *testing.T) {
			p := sameOrders(t)
			if letters == "dlq.named" {
				nameLetterTopic(t, p.source, letters)
			}
			work(t, p.source, map[int64]kgo.AckStatus{1: kgo.AckReject, 2: kgo.AckRelease})
			awaitFailed(t, p.source, "1 dead-letter")
			p.source.Commit(t, "billing", "orders", 0, 4)
			p.run()
			leave := join(t, p.source, "billing")
			require.Contains(t, p.refusedFinish(), "it has the dead letters of orders")
			require.True(t, p.isMirror(letters))

			work(t, p.source, map[int64]kgo.AckStatus{2: kgo.AckReject})
			awaitFailed(t, p.source, "1 dead-letter", "2 dead-letter")
			leave()
			p.mustFinish()
			awaitFailed(t, p.target, "1 dead-letter", "2 dead-letter")
		})
	}
}

// nameLetterTopic creates a dead-letter topic, and gives it to the group workers.
func nameLetterTopic(t *testing.T, side *migratetest.Side, letters string) {
	_, err := side.Admin.CreateTopic(t.Context(), 1, 1, map[string]*string{"errors.deadletterqueue.group.enable": new("true")}, letters)
	require.NoError(t, err)
	_, err = (&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "workers",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "errors.deadletterqueue.topic.name", Value: &letters}},
	}}}).RequestWith(t.Context(), side.Client)
	require.NoError(t, err)
}

func TestLettersInAnUnselectedTopicNeedConsent(t *testing.T) {
	p := sameOrders(t)
	p.options.Selection = migrate.Selection{TopicPatterns: []string{"orders"}}
	nameLetterTopic(t, p.source, "dlq.named")
	work(t, p.source, map[int64]kgo.AckStatus{1: kgo.AckReject})
	awaitFailed(t, p.source, "1 dead-letter")
	p.run()
	require.ErrorContains(t, p.status().Ready(migrate.StepConsumers), "has 1 open dead letters")
	require.Contains(t, p.refusedFinish(), "has 1 open dead letters")

	p.options.Selection.TopicPatterns = []string{"orders", "dlq.named"}
	p.run()
	p.mustFinish()
	awaitFailed(t, p.target, "1 dead-letter")
}

// TestNoStepOfAMigrationLosesAFailedJob retries jobs on the source before and after the workers switch, with runs in
// between. Each job must have run again on one side, or be listed on the target.
func TestNoStepOfAMigrationLosesAFailedJob(t *testing.T) {
	for seed := range uint64(6) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0)) // #nosec G404 -- seeded
			p := sameOrders(t)
			if seed%2 == 1 {
				nameLetterTopic(t, p.source, "dlq.named")
			}
			work(t, p.source, map[int64]kgo.AckStatus{1: kgo.AckReject, 3: kgo.AckReject, 5: kgo.AckReject, 7: kgo.AckReject})
			awaitFailed(t, p.source, "1 dead-letter", "3 dead-letter", "5 dead-letter", "7 dead-letter")
			var ran []int64
			leave, switchAt := func() {}, random.IntN(4)
			for step, i := range random.Perm(4) {
				if step == switchAt {
					p.run()
					require.NoError(t, p.status().Ready(migrate.StepConsumers))
					leave = joinWorkers(t, p.target)
				}
				_, err := retry(t, p.source, failedjobs.One(failedjobs.ID{Topic: "orders", Offset: int64(2*i + 1)}))
				require.NoError(t, err)
				if step < switchAt && random.IntN(2) == 0 {
					ran = append(ran, work(t, p.source, nil)...)
				}
				if random.IntN(2) == 0 {
					p.run()
				}
			}
			p.run()
			for _, g := range p.status().Groups {
				require.False(t, failedjobs.IsBookmarkGroup(g.Name))
			}
			p.mustFinish()
			leave()
			_, err := retry(t, p.target, failedjobs.All("orders"))
			require.NoError(t, err)
			require.ElementsMatch(t, []int64{1, 3, 5, 7}, append(ran, work(t, p.target, nil)...))
		})
	}
}

// joinWorkers adds a member to the group workers, which fetches nothing.
func joinWorkers(t *testing.T, side *migratetest.Side) (leave func()) {
	heartbeat := func(epoch int32) {
		req := kmsg.ShareGroupHeartbeatRequest{GroupID: "workers", MemberID: "idle", MemberEpoch: epoch, SubscribedTopicNames: []string{"orders"}}
		resp, err := req.RequestWith(t.Context(), side.Client)
		require.NoError(t, err)
		require.Zero(t, resp.ErrorCode)
	}
	heartbeat(0)
	return func() { heartbeat(-1) }
}
