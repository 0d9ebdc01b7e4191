package history

import (
	"context"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
)

// VerifyReplica is Verify for a cluster that is lost for good, and whose replica has been promoted.
// It stops the clients. The replica may lack only the end of each partition, and so a part of a
// transaction. A copier's output may be ahead of its offsets, but never behind them.
func (w *Workload) VerifyReplica(t testing.TB, brokers []string) {
	t.Helper()
	w.shutDown()
	w.config.Brokers = brokers
	client := w.newClient()
	defer client.Close()
	var ends kadm.ListedOffsets
	retry(t, func(ctx context.Context) (err error) {
		ends, err = kadm.NewClient(client).ListEndOffsets(ctx, w.input.name)
		return err
	})
	require.NoError(t, ends.Error())
	uncopied := func(r Record) bool {
		return r.Offset == unknownOffset || r.Offset >= ends[w.input.name][r.Partition].Offset
	}

	log := w.readLog(t, w.input)
	h := w.History()
	h.Log, h.Lookups, h.Failures = log, nil, nil
	lost := 0
	for i, send := range h.Sends {
		if send.Acknowledged && uncopied(send.Record) {
			h.Sends[i].Acknowledged = false
			lost++
		}
	}
	for i := range h.Runs {
		h.Runs[i] = slices.DeleteFunc(h.Runs[i], uncopied)
	}
	inLog := map[Value]bool{}
	for _, r := range log {
		inLog[r.Value] = true
	}
	for _, job := range w.copies {
		output := w.readCopy(t, job)
		output.Log = slices.DeleteFunc(output.Log, func(r Record) bool { return !inLog[r.Value] }) // its input is uncopied
		require.NotEmpty(t, output.Offsets, job.group())
		for partition, offset := range output.Offsets {
			require.LessOrEqual(t, offset, ends[w.input.name][partition].Offset, job.group())
		}
		h.Copies = append(h.Copies, output)
	}
	t.Logf("the replica has %d records, and lacks at most %d that were acknowledged", len(log), lost)
	fail(t, slices.DeleteFunc(h.Check(), func(a Anomaly) bool { return a.Kind == PartialTransaction }))
}
