//go:build synctests

package alerts

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/groups/failedjobs"
	"github.com/iggykafka/gateway/internal/test/sim"
)

// failJobs sends jobs to a new topic "jobs", and has a worker of the group "workers" fail each of them so many times.
func failJobs(t *testing.T, d *sim.Deployment, jobs, times int, status kgo.AckStatus) {
	worker := d.Client(kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"))
	defer worker.Close()
	_, err := kadm.NewClient(worker).CreateTopic(t.Context(), 1, 1, nil, "jobs")
	require.NoError(t, err)
	records := make([]*kgo.Record, jobs)
	for i := range records {
		records[i] = &kgo.Record{Topic: "jobs"}
	}
	require.NoError(t, worker.ProduceSync(t.Context(), records...).FirstErr())
	for failed := 0; failed < jobs*times; {
		failed += worker.PollFetches(t.Context()).NumRecords()
		worker.MarkAcks(status)
		require.NoError(t, worker.FlushAcks(t.Context()))
	}
}

func dropJobs(t *testing.T, d *sim.Deployment) {
	client := d.Client()
	defer client.Close()
	_, err := failedjobs.Client{Requestor: client}.Apply(t.Context(), "workers", failedjobs.Drop, failedjobs.All("jobs"), func(failedjobs.Progress) bool { return true })
	require.NoError(t, err)
}

func TestShareRecordsKeptAndDropped(t *testing.T) {
	evaluate(t, func(t *testing.T, s *scraper) {
		d := deploy(t, s, embedded())
		s.expectNoneSoFar(time.Minute)
		failJobs(t, d, 1, 5, kgo.AckRelease)
		s.expectNoneSoFar(20 * time.Minute) // with a worker, the job would have its dead letter by now
		s.expect(15*time.Minute, "ShareRecordsKept")
		client := d.Client()
		defer client.Close()
		_, err := kadm.NewClient(client).DeleteRecords(t.Context(), kadm.Offsets{"jobs": {0: {Topic: "jobs", At: 1}}})
		require.NoError(t, err)
		s.expect(5*time.Minute, "ShareRecordsDropped")
		s.expect(time.Hour)
	})
}

func TestARejectedJobIsReportedUntilItIsDropped(t *testing.T) {
	for name, spec := range map[string]sim.Spec{"embedded": embedded(), "active": specOf(sim.Active)} {
		t.Run(name, func(t *testing.T) {
			evaluate(t, func(t *testing.T, s *scraper) {
				d := deploy(t, s, spec)
				s.expectNoneSoFar(time.Minute)
				failJobs(t, d, 1, 1, kgo.AckReject)
				s.expect(3*time.Minute, "ShareLettersOpen")
				dropJobs(t, d)
				s.expect(time.Minute)
			})
		})
	}
}

func TestKeptJobsStopAPartition(t *testing.T) {
	evaluate(t, func(t *testing.T, s *scraper) {
		d := deploy(t, s, embedded())
		s.expectNoneSoFar(time.Minute)
		client := d.Client()
		defer client.Close()
		configured, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "workers",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "errors.deadletterqueue.topic.name", Value: new("dlq.missing")}},
		}}}).RequestWith(t.Context(), client)
		require.NoError(t, err)
		require.Zero(t, configured.Resources[0].ErrorCode)
		failJobs(t, d, 10_000, 1, kgo.AckReject)
		s.expect(2*time.Minute, "SharePartitionStopped")
		dropJobs(t, d)
		s.expect(time.Minute)
	})
}

// Long IDs only make the groups fill their limit sooner.
func TestAbandonedShareGroupsNearlyReachTheirLimit(t *testing.T) {
	evaluate(t, func(t *testing.T, s *scraper) {
		d := deploy(t, s, embedded())
		client := d.Client()
		defer client.Close()
		admin := kadm.NewClient(client)
		_, err := admin.CreateTopic(t.Context(), 100, 1, nil, "jobs")
		require.NoError(t, err)
		var starts kadm.Offsets
		for partition := range int32(100) {
			starts.AddOffset("jobs", partition, 0, -1)
		}
		s.expectNoneSoFar(time.Minute)
		var groups []string
		for i := range 9 {
			groups = append(groups, fmt.Sprint(i, strings.Repeat("g", 30_000)))
			_, err := admin.AlterShareGroupOffsets(t.Context(), groups[i], starts)
			require.NoError(t, err)
		}
		s.expect(6*time.Minute, "LimitNearlyReached")
		deleted, err := admin.DeleteGroups(t.Context(), groups[:3]...)
		require.NoError(t, err)
		require.NoError(t, deleted.Error())
		s.expect(time.Minute)
	})
}
