package rehearsal

import (
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/internal/feature/rehearsal/anomaly"
)

// Whole rehearsals are tested in internal/test/rehearsal.

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestVerdict(t *testing.T) {
	record := anomaly.Record{Value: anomaly.Value{Producer: 1, Sequence: 1}}
	again := anomaly.Record{Value: record.Value, Position: anomaly.Position{Offset: 1}}
	once, recovered, down := []anomaly.Record{record}, []Interruption{{Recovered: true}}, errors.New("down")
	for name, tc := range map[string]struct {
		log             []anomaly.Record
		interruptions   []Interruption
		stalled, unread error
		want            Verdict
	}{
		"recovered":                    {log: once, interruptions: recovered, want: Passed},
		"nothing broke":                {log: once, want: Unknown},
		"broke again at the end":       {log: once, interruptions: []Interruption{{Recovered: true}, {}}, want: Unknown},
		"readable, but stalled":        {log: once, interruptions: recovered, stalled: down, want: Unknown},
		"unread is not lost":           {interruptions: recovered, unread: down, want: Unknown},
		"lost":                         {interruptions: recovered, want: Failed},
		"lost without an interruption": {want: Failed},
		"duplicated, and then down":    {log: []anomaly.Record{record, again}, stalled: down, unread: down, want: Failed},
	} {
		t.Run(name, func(t *testing.T) {
			r := Report{Interruptions: tc.interruptions}
			r.judge(anomaly.History{Sends: []anomaly.Send{{Record: record, Acknowledged: true}}, Log: tc.log}, tc.stalled, tc.unread)
			require.Equal(t, tc.want, r.Verdict, r.Reason)
			require.Equal(t, tc.unread == nil, r.Complete)
		})
	}
}

func TestRecordsAreBounded(t *testing.T) {
	for _, duration := range []time.Duration{time.Second, 10 * time.Minute, 17 * time.Minute, time.Hour, MaxDuration} {
		for _, partitions := range []int32{minPartitions, maxPartitions} {
			period := roundPeriod(duration, partitions)
			require.GreaterOrEqual(t, period, minPeriod)
			require.LessOrEqual(t, int(duration/period)*2*int(partitions), maxRecords)
		}
	}
}

func TestWhatInterrupts(t *testing.T) {
	request := func(key kmsg.Key, err error) func(*monitor) {
		return func(m *monitor) { m.OnBrokerE2E(kgo.BrokerMetadata{}, key.Int16(), kgo.BrokerE2E{ReadErr: err}) }
	}
	writeTo := func(node int32) func(*monitor) {
		return func(m *monitor) {
			m.OnProduceBatchWritten(kgo.BrokerMetadata{NodeID: node}, "", 0, kgo.ProduceBatchMetrics{})
		}
	}
	wait := func(d time.Duration) func(*monitor) {
		return func(m *monitor) {
			for range d / tick {
				time.Sleep(tick)
				m.poll()
			}
		}
	}
	for name, tc := range map[string]struct {
		happen func(*monitor)
		want   int
	}{
		"a write fails":             {request(kmsg.Produce, io.EOF), 1},
		"a write succeeds":          {request(kmsg.Produce, nil), 0},
		"an idle connection closes": {request(kmsg.Metadata, io.EOF), 0},
		"a partition moves":         {writeTo(2), 1},
		"a partition stays":         {writeTo(1), 0},
		"a long pause":              {wait(2 * minPause), 1},
		"only writes make progress": {func(m *monitor) {
			for range 10 {
				wait(time.Second)(m)
				m.completed(activity{work: writes}, time.Now())
			}
		}, 0},
		"a short pause":            {wait(minPause - time.Second), 0},
		"the command is suspended": {func(*monitor) { time.Sleep(time.Minute) }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newMonitor(1, minPeriod)
				writeTo(1)(m)
				request(kmsg.Produce, io.EOF)(m) // during the start
				m.arm()
				tc.happen(m)
				m.poll()
				interruptions, _ := m.finish()
				require.Len(t, interruptions, tc.want)
			})
		})
	}
}

func TestRecoveryNeedsNewWorkOfEveryClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, before := newMonitor(1, minPeriod), time.Now()
		m.arm()
		m.interrupt("it broke")
		time.Sleep(time.Second)
		m.completed(activity{work: writes}, time.Now())
		m.completed(activity{work: commits}, time.Now())
		m.completed(activity{work: transactions}, before)
		require.Equal(t, []string{"Interrupted: it broke."}, m.poll())
		require.EqualError(t, m.stalled(before), "no progress of the transactions")
		m.completed(activity{work: transactions}, time.Now())
		require.Equal(t, []string{"Recovered: all clients work again, after a pause of 1.0s."}, m.poll())
	})
}

// FuzzDecode requires that only an intact record passes for one that was sent.
func FuzzDecode(f *testing.F) {
	intact := encode(anomaly.Value{Producer: 2, Sequence: 7}, 0)
	f.Add(intact.Key, intact.Value)
	f.Add(intact.Key, intact.Value[1:])
	f.Add([]byte("2/07"), intact.Value)
	f.Add([]byte{}, []byte{})
	f.Fuzz(func(t *testing.T, key, value []byte) {
		v := decode(&kgo.Record{Key: key, Value: value}).Value
		if sent := encode(v, 0); v.Producer >= 0 {
			require.Equal(t, []string{string(sent.Key), string(sent.Value)}, []string{string(key), string(value)})
		} else {
			require.NotEqual(t, []string{string(intact.Key), string(intact.Value)}, []string{string(key), string(value)})
		}
	})
}
