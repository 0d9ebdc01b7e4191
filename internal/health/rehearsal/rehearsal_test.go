package rehearsal

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/internal/health/rehearsal/anomaly"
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
		suspended       time.Duration
		want            Verdict
	}{
		"recovered":                    {log: once, interruptions: recovered, want: Passed},
		"nothing broke":                {log: once, want: Unknown},
		"broke again at the end":       {log: once, interruptions: []Interruption{{Recovered: true}, {}}, want: Unknown},
		"readable, but stalled":        {log: once, interruptions: recovered, stalled: down, want: Unknown},
		"unread is not lost":           {interruptions: recovered, unread: down, want: Unknown},
		"lost":                         {interruptions: recovered, want: Failed},
		"lost without an interruption": {want: Failed},
		"lost, and suspended":          {suspended: time.Hour, want: Failed},
		"may have expired":             {suspended: 8 * 24 * time.Hour, want: Unknown},
		"duplicated, and then down":    {log: []anomaly.Record{record, again}, stalled: down, unread: down, want: Failed},
	} {
		t.Run(name, func(t *testing.T) {
			r := Report{Interruptions: tc.interruptions}
			r.judge(anomaly.History{Sends: []anomaly.Send{{Record: record, Acknowledged: true}}, Log: tc.log}, obstacles{tc.stalled, tc.unread, tc.suspended})
			require.Equal(t, tc.want, r.Verdict, r.Reason)
			require.Equal(t, tc.unread == nil, r.Complete)
		})
	}
}

// Each history has one kind of anomaly, so that no other can cause the verdict.
func TestEachAnomalyAloneFails(t *testing.T) {
	at := func(sequence int, offset int64) anomaly.Record {
		return anomaly.Record{Value: anomaly.Value{Producer: 1, Sequence: sequence}, Position: anomaly.Position{Offset: offset}}
	}
	a := at(1, 0)
	b := at(2, 1)
	c := at(3, 2)
	for kind, plant := range map[anomaly.Kind]func(*anomaly.History){
		anomaly.Lost:       func(h *anomaly.History) { h.Log = h.Log[1:] },
		anomaly.Duplicated: func(h *anomaly.History) { h.Log = append(h.Log, at(3, 3)) },
		anomaly.Conflict: func(h *anomaly.History) {
			h.Transactions = []anomaly.Transaction{{Values: []anomaly.Value{at(4, 3).Value}, Outcome: anomaly.Aborted}}
			h.Sends[3] = anomaly.Send{Record: at(4, 2), Acknowledged: true}
		},
		anomaly.Reordered: func(h *anomaly.History) { h.Runs = [][]anomaly.Record{{b, a}} },
		anomaly.Skipped:   func(h *anomaly.History) { h.Runs = [][]anomaly.Record{{a, c}} },
		anomaly.Phantom:   func(h *anomaly.History) { h.Log = append(h.Log, at(5, 3)) },
		anomaly.AbortedRead: func(h *anomaly.History) {
			h.Transactions = []anomaly.Transaction{{Values: []anomaly.Value{b.Value}, Outcome: anomaly.Aborted}}
		},
		anomaly.PartialTransaction: func(h *anomaly.History) {
			h.Transactions = []anomaly.Transaction{{Values: []anomaly.Value{c.Value, at(4, 3).Value}, Outcome: anomaly.Undecided}}
		},
		anomaly.CommitWentBack: func(h *anomaly.History) {
			h.Commits = []anomaly.Commit{{Position: c.Position, Interval: anomaly.Interval{Start: 1, End: 2}, Acknowledged: true}}
			h.OffsetReads = []anomaly.OffsetRead{{Position: b.Position, Interval: anomaly.Interval{Start: 3, End: 4}}}
		},
		anomaly.ClientFailed: func(h *anomaly.History) { h.Failures = []anomaly.Failure{{Step: anomaly.Produce}} },
	} {
		t.Run(string(kind), func(t *testing.T) {
			h := anomaly.History{
				Sends: []anomaly.Send{{Record: a, Acknowledged: true}, {Record: b, Acknowledged: true}, {Record: c}, {Record: at(4, 3)}},
				Log:   []anomaly.Record{a, b, c},
			}
			r := Report{Interruptions: []Interruption{{Recovered: true}}}
			r.judge(h, obstacles{})
			require.Equal(t, Passed, r.Verdict)
			plant(&h)
			r.judge(h, obstacles{})
			require.Equal(t, Failed, r.Verdict)
			require.Len(t, r.Anomalies, 1)
			require.Equal(t, kind, r.Anomalies[0].Kind)
		})
	}
}

func TestLargeRecordsStayLarge(t *testing.T) {
	var compressed bytes.Buffer
	w := gzip.NewWriter(&compressed)
	_, err := w.Write(encode(anomaly.Value{Producer: 1, Sequence: 1}, 0).Value)
	require.NoError(t, errors.Join(err, w.Close()))
	require.Greater(t, compressed.Len(), 64<<10, "the size from which the embedded store syncs a batch in its segment")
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
		"a request times out in a suspension": {func(m *monitor) {
			time.Sleep(time.Minute)
			request(kmsg.Produce, os.ErrDeadlineExceeded)(m)
		}, 0},
		"the network returns slowly after a suspension": {func(m *monitor) {
			time.Sleep(time.Minute)
			wait(2 * minPause)(m)
			request(kmsg.Produce, io.EOF)(m)
		}, 0},
		"a write fails when the clients have resumed": {func(m *monitor) {
			time.Sleep(time.Minute)
			wait(time.Second)(m)
			for _, kind := range []work{writes, transactions, commits} {
				m.completed(activity{work: kind}, time.Now())
			}
			m.poll()
			request(kmsg.Produce, io.EOF)(m)
		}, 1},
		"the operator reports a fault": {(*monitor).reportFault, 1},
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
