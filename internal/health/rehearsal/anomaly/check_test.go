package anomaly

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func at(producer, sequence int, offset int64) Record {
	return Record{Value{producer, sequence}, Position{0, offset}}
}

func commit(offset, start, end int64, acknowledged bool) Commit {
	return Commit{Position{0, offset}, Interval{start, end}, acknowledged}
}

func read(offset, start, end int64) OffsetRead {
	return OffsetRead{Position{0, offset}, Interval{start, end}}
}

func fails(f Failure) func(*History) {
	return func(h *History) { h.Failures = append(h.Failures, f) }
}

// correct returns a history without anomalies. Producer 0 is idempotent, and its third
// record was stored without an acknowledgement. Producer 1 commits one transaction and
// aborts another, which leaves gaps in the log.
func correct() History {
	log := []Record{at(0, 0, 0), at(0, 1, 1), at(0, 2, 2), at(1, 0, 3), at(1, 1, 4), at(0, 4, 8)}
	return History{
		Sends: []Send{
			{log[0], true}, {log[1], true}, {Record{Value: Value{0, 2}}, false}, {Record{Value: Value{0, 3}}, false},
			{log[3], true}, {log[4], true}, {at(1, 2, 6), true}, {log[5], true},
		},
		Transactions: []Transaction{{[]Value{{1, 0}, {1, 1}}, Committed}, {[]Value{{1, 2}}, Aborted}},
		Runs:         [][]Record{slices.Clone(log[:3]), slices.Clone(log[1:])},
		Commits:      []Commit{commit(1, 3, 4, true), commit(3, 7, 8, true)},
		OffsetReads:  []OffsetRead{read(-1, 1, 2), read(1, 5, 6), read(3, 9, 10)},
		Log:          log,
		Sent:         []Content{{Value{0, 0}, "a", 20}, {Value{0, 1}, "b", 10}, {Value{0, 2}, "c", 30}},
		Read:         []Content{{Value{0, 0}, "a", 20}, {Value{0, 1}, "b", 10}, {Value{0, 2}, "c", 30}},
		Lookups:      []Lookup{{10, Position{0, 0}, 20}, {30, Position{0, 2}, 30}, {40, Position{0, 6}, 40}},
		Copies:       []Copy{{"copiers", []Record{at(0, 0, 0), at(0, 1, 2)}, map[int32]int64{0: 2}}},
		Updates: []Update{
			{"a", "1", Committed}, {"b", "2", Committed}, {"a", "3", Committed}, {"b", "", Committed}, {"a", "5", Aborted}, {"a", "6", Undecided},
		},
		Restores: []Restore{
			{Updates: 2, Table: map[string]string{"a": "1", "b": "2"}, Position: 3, HighWatermark: 3},
			{Updates: 6, Table: map[string]string{"a": "3"}, Position: 10, HighWatermark: 10},
		},
	}
}

func TestCheck(t *testing.T) {
	for _, tc := range []struct {
		name  string
		plant func(*History)
		want  []Kind
	}{
		{"nothing", func(*History) {}, nil},
		{"an acknowledged record is missing", func(h *History) { h.Runs, h.Copies, h.Log = nil, nil, h.Log[1:] }, []Kind{Lost}},
		{"a consumed record is missing", func(h *History) { h.Log = slices.Delete(h.Log, 2, 3) }, []Kind{Lost}},
		{"a committed transaction is missing", func(h *History) { h.Runs, h.Log = nil, slices.Delete(h.Log, 3, 5) }, []Kind{Lost}},
		{"an undecided transaction is missing", func(h *History) {
			h.Runs, h.Log, h.Transactions[0].Outcome = nil, slices.Delete(h.Log, 3, 5), Undecided
		}, nil},
		{"a record is stored twice", func(h *History) { h.Log = append(h.Log, at(0, 4, 9)) }, []Kind{Duplicated}},
		{"a record is not where it was acknowledged", func(h *History) { h.Sends[7].Offset = 7 }, []Kind{Duplicated}},
		{"two values are acknowledged at one offset", func(h *History) { h.Sends[6].Offset = 8 }, []Kind{Conflict}},
		{"a late write lands behind a newer one", func(h *History) { h.Log = append(h.Log, at(0, 3, 9)) }, []Kind{Reordered}},
		{"a consumer goes back", func(h *History) { h.Runs[0] = append(h.Runs[0], h.Log[1]) }, []Kind{Reordered}},
		{"a consumer passes over a record", func(h *History) { h.Runs[0] = slices.Delete(h.Runs[0], 1, 2) }, []Kind{Skipped}},
		{"a record was never sent", func(h *History) { h.Log = append(h.Log, at(7, 0, 9)) }, []Kind{Phantom}},
		{"an aborted record is consumed", func(h *History) { h.Runs = append(h.Runs, []Record{at(1, 2, 6)}) }, []Kind{AbortedRead}},
		{"half of an undecided transaction is stored", func(h *History) {
			h.Runs, h.Log, h.Transactions[0].Outcome = nil, slices.Delete(h.Log, 3, 4), Undecided
		}, []Kind{PartialTransaction}},
		{"a header changes", func(h *History) { h.Read[1].Fields = "x" }, []Kind{Altered}},
		{"a timestamp changes", func(h *History) { h.Read[1].Timestamp++ }, []Kind{Altered}},
		{"a lookup passes over a record", func(h *History) { h.Lookups[0] = Lookup{10, Position{0, 1}, 10} }, []Kind{WrongLookup}},
		{"a lookup stops early", func(h *History) { h.Lookups[1] = Lookup{30, Position{0, 0}, 20} }, []Kind{WrongLookup}},
		{"a lookup finds nothing", func(h *History) { h.Lookups[1] = Lookup{30, Position{0, -1}, -1} }, []Kind{WrongLookup}},
		{"a lookup returns another time", func(h *History) { h.Lookups[0].Timestamp = 10 }, []Kind{WrongLookup}},
		{"an earlier commit returns", func(h *History) { h.OffsetReads[2].Offset = 1 }, []Kind{CommitWentBack}},
		{"all commits are gone", func(h *History) { h.OffsetReads[2].Offset = -1 }, []Kind{CommitWentBack}},
		{"an unacknowledged commit is read and then gone", func(h *History) {
			h.Commits[1].Acknowledged = false
			h.OffsetReads = append(h.OffsetReads, read(1, 11, 12))
		}, []Kind{CommitWentBack}},
		{"a read overlaps a commit", func(h *History) { h.OffsetReads[2] = read(1, 6, 10) }, nil},
		{"a consumer commits a lower offset", func(h *History) {
			h.Commits = append(h.Commits, commit(2, 11, 12, true))
			h.OffsetReads = append(h.OffsetReads, read(2, 13, 14))
		}, nil},
		{"a lower offset is read before it is committed", func(h *History) {
			h.Commits = append(h.Commits, commit(2, 13, 14, true))
			h.OffsetReads = append(h.OffsetReads, read(2, 11, 12))
		}, []Kind{CommitWentBack}},
		{"an acknowledgement is inferred", func(h *History) { h.Sends[2] = Send{at(0, 2, UnknownOffset), true} }, nil},
		{"an acknowledgement is inferred wrongly", func(h *History) { h.Sends[3] = Send{at(0, 3, UnknownOffset), true} }, []Kind{Lost}},
		{"a record is copied twice", func(h *History) { h.Copies[0].Log = append(h.Copies[0].Log, at(0, 1, 4)) }, []Kind{Duplicated}},
		{"a record is not copied", func(h *History) { h.Copies[0].Offsets[0] = 3 }, []Kind{Lost}},
		{"a copy is committed without its offset", func(h *History) { h.Copies[0].Offsets[0] = 1 }, []Kind{PartialTransaction}},
		{"copies change places", func(h *History) { h.Copies[0].Log = []Record{at(0, 1, 0), at(0, 0, 2)} }, []Kind{Reordered}},
		{"an aborted record is copied", func(h *History) { h.Copies[0].Log = append(h.Copies[0].Log, at(1, 2, 4)) }, []Kind{Phantom}},
		{"a table has an undecided value", func(h *History) { h.Restores[1].Table["a"] = "6" }, nil},
		{"a table has an aborted value", func(h *History) { h.Restores[1].Table["a"] = "5" }, []Kind{WrongTable}},
		{"a table has an old value", func(h *History) { h.Restores[1].Table["a"], h.Restores[1].Slow = "1", true }, []Kind{WrongTable}},
		{"a table lacks a key", func(h *History) { delete(h.Restores[0].Table, "b") }, []Kind{WrongTable}},
		{"a table has a key that was never written", func(h *History) { h.Restores[0].Table["c"] = "1" }, []Kind{Phantom}},
		{"a deleted key returns", func(h *History) { h.Restores[1].Table["b"] = "2" }, []Kind{WrongTable}},
		{"a slow reader misses a tombstone", func(h *History) { h.Restores[1].Table["b"], h.Restores[1].Slow = "2", true }, nil},
		{"a reader stays before the high watermark", func(h *History) { h.Restores[1].Position = 9 }, []Kind{DeadEnd}},
		{"an idempotent producer fails", fails(Failure{Step: Produce, Code: kerr.OutOfOrderSequenceNumber.Code}), []Kind{ClientFailed}},
		{"a transaction fails before its timeout", fails(Failure{Step: Produce, Code: kerr.InvalidTxnState.Code, Age: 29, Timeout: 30}), []Kind{ClientFailed}},
		{"a transaction has to abort", fails(Failure{Step: SendOffsets, Code: kerr.TransactionAbortable.Code, Timeout: 30}), []Kind{ClientFailed}},
		{"a transaction times out", fails(Failure{Step: End, Code: kerr.ProducerFenced.Code, Age: 30, Timeout: 30}), nil},
		{"a copier has lost its membership", fails(Failure{Step: SendOffsets, Code: kerr.UnknownMemberID.Code, Timeout: 30}), nil},
		{"a client stops retrying its offsets", fails(Failure{Step: SendOffsets, GaveUp: true, Timeout: 30}), nil},
		{"a client stops retrying a record", fails(Failure{Step: Produce, GaveUp: true, Timeout: 30}), []Kind{ClientFailed}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			h := correct()
			tc.plant(&h)
			var kinds []Kind
			for _, anomaly := range h.Check() {
				kinds = append(kinds, anomaly.Kind)
			}
			require.Equal(t, tc.want, slices.Compact(kinds), "%v", h.Check())
		})
	}
}

func TestARecordIsCountedOnce(t *testing.T) {
	h := correct()
	h.Copies, h.Log = nil, slices.Delete(h.Log, 1, 2) // acknowledged, and read by two consumers
	require.Equal(t, []Anomaly{{Lost, "0/1 at partition 0 offset 1 was acknowledged"}}, h.Check())
}
