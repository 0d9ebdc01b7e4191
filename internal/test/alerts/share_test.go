//go:build synctests

package alerts

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestShareRecordsKeptAndDropped(t *testing.T) {
	evaluate(t, func(t *testing.T, s *scraper) {
		d := deploy(t, s, embedded())
		client := d.Client()
		defer client.Close()
		_, err := kadm.NewClient(client).CreateTopics(t.Context(), 1, 1, map[string]*string{"errors.deadletterqueue.group.enable": new("true")}, "jobs", "dlq.jobs")
		require.NoError(t, err)
		require.NoError(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "jobs"}).FirstErr())
		useUpDeliveries := func(group, deadLetterTopic string) {
			configure := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
				Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
					{Name: "share.auto.offset.reset", Value: new("earliest")}, {Name: "errors.deadletterqueue.topic.name", Value: &deadLetterTopic},
				},
			}}}
			configured, err := configure.RequestWith(t.Context(), client)
			require.NoError(t, err)
			require.Zero(t, configured.Resources[0].ErrorCode)
			worker := d.Client(kgo.ShareGroup(group), kgo.ConsumeTopics("jobs"))
			defer worker.Close()
			for range 5 {
				jobs := worker.PollFetches(t.Context()).Records()
				require.Len(t, jobs, 1)
				jobs[0].Ack(kgo.AckRelease)
				require.NoError(t, worker.FlushAcks(t.Context()))
			}
		}
		s.expectNoneSoFar(time.Minute)
		useUpDeliveries("careful", "dlq.jobs")
		s.expectNoneSoFar(time.Minute)
		useUpDeliveries("careless", "")
		s.expect(20*time.Minute, "ShareRecordsKept")
		_, err = kadm.NewClient(client).DeleteRecords(t.Context(), kadm.Offsets{"jobs": {0: {Topic: "jobs", At: 1}}})
		require.NoError(t, err)
		s.expect(5*time.Minute, "ShareRecordsDropped")
		s.expect(time.Hour)
	})
}
