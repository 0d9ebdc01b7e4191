package partition

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/writer"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// receipting is a server that reports where it has stored a send, as Iggy 0.9 does.
type receipting struct {
	driver.Driver
	records func() *fakeRecords
}

func (s receipting) Send(ctx context.Context, t driver.Topic, partition uint32, runs ...*driver.Run) (receipt driver.Receipt, err error) {
	if _, err = s.Driver.Send(ctx, t, partition, runs...); err == nil {
		s.records().change(partition, func(l *fakeLog) {
			for at := l.last; at >= l.first && !receipt.HasOffset; at-- {
				receipt = driver.Receipt{BaseOffset: uint64(at), HasOffset: l.messages[at].Header.Id == runs[0].ID(0)}
			}
		})
	}
	return receipt, err
}

// newBatchFakes has one partition in the batch format, on a server like Iggy 0.9.
func newBatchFakes(t testing.TB, prepare ...func(*fakes)) *txnFakes {
	var f *txnFakes
	f = newTxnFakes(t, append([]func(*fakes){func(g *fakes) {
		g.configs = []string{topicconfig.Format, topicconfig.FormatBatch}
		g.caps = func(c *driver.Capabilities) { *c = driver.Capabilities{Layout: c.Layout, SparseOffsets: true} }
		g.wrap = func(d driver.Driver) driver.Driver { return receipting{d, func() *fakeRecords { return f.records }} }
	}}, prepare...)...)
	return f
}

func configured(configs ...string) func(*fakes) {
	return func(f *fakes) { f.configs = append(f.configs, configs...) }
}

// batchTest runs a test in virtual time. The test must not use zstd: its pooled decoders have channels,
// which belong to the synctest bubble that created them.
func batchTest(t *testing.T, test func(t *testing.T, f *txnFakes), prepare ...func(*fakes)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { test(t, newBatchFakes(t, prepare...)) })
}

// consumed returns what a consumer gets from an offset on, as "offset=value".
func (f *txnFakes) consumed(from int64) string {
	f.Helper()
	_, err := f.part(0).log.RefreshEnd(f.Context())
	require.NoError(f, err)
	var all []string
	for _, r := range f.consume(0, from, manyBytes) {
		all = append(all, fmt.Sprintf("%d=%s", r.Offset, r.Value))
	}
	return strings.Join(all, " ")
}

// requireLog checks what consumers get now, after a kill and after a clean restart.
func (f *txnFakes) requireLog(want string) {
	f.Helper()
	require.Equal(f, want, f.consumed(f.bounds(0).Start))
	f.kill()
	require.Equal(f, want, f.consumed(f.bounds(0).Start), "after a kill")
	f.again()
	require.Equal(f, want, f.consumed(f.bounds(0).Start), "after a restart")
}

func (f *txnFakes) message(at int64) (m message.Message) {
	f.records.change(0, func(l *fakeLog) { m = l.messages[at] })
	return m
}

func (f *txnFakes) length() (n int64) {
	f.records.change(0, func(l *fakeLog) { n = l.last + 1 })
	return n
}

// A message counts only at its expected position. A copy elsewhere has the offsets of other records.
func TestBatchCountsOnlyAtItsPosition(t *testing.T) {
	batchTest(t, func(t *testing.T, f *txnFakes) {
		require.Equal(t, storedAt(0), f.append(0, by(1, 0, "a", "b")))
		f.writes.each = func([]iggcon.IggyMessage) error {
			f.writes.each = nil
			f.writes.write(0, natives("first"))
			return nil
		}
		require.Equal(t, storedAt(2), f.append(0, by(1, 2, "c", "d")))
		require.EqualValues(t, 4, f.length(), "a batch, the native message, a displaced copy, and the batch")
		require.NotEqual(t, f.message(2).Header.Id, f.message(3).Header.Id)
		f.writes.write(0, []message.Message{f.message(0)}) // a native client repeats a message
		f.requireLog("0=a 1=b 2=c 3=d")
		require.Equal(t, twice(2), f.append(0, by(1, 2, "c", "d")))
		require.Equal(t, storedAt(4), f.append(0, by(1, 4, "e")))
		require.Equal(t, "first", string(f.message(1).Payload))
	})
}

// A late send can find its expected position free. Only the fence voids it then.
func TestLateBatchIsVoid(t *testing.T) {
	t.Parallel()
	for _, takeover := range []bool{false, true} {
		for _, when := range []string{"before the next send", "during the next send", "after the next send"} {
			t.Run(fmt.Sprintf("%s, takeover %v", when, takeover), func(t *testing.T) {
				batchTest(t, func(t *testing.T, f *txnFakes) {
					require.Equal(t, storedAt(0), f.append(0, by(1, 0, "a")))
					arrive := f.inTransit(by(1, 1, "late", "late", "late"))
					if takeover {
						f.kill()
						f.FenceAll(t.Context())
					}
					switch when {
					case "before the next send":
						arrive()
						f.requireLog("0=a")
					case "during the next send":
						f.writes.each = func([]iggcon.IggyMessage) error {
							f.writes.each = nil
							arrive()
							return nil
						}
					}
					require.Equal(t, storedAt(1), f.append(0, by(2, 0, "b")))
					if when == "after the next send" {
						arrive()
					} else {
						late := f.message(1)
						require.True(t, message.IsBatch(&late), "it is at its expected position")
					}
					f.requireLog("0=a 1=b")
					require.Equal(t, storedAt(2), f.append(0, by(1, 1, "c")), "its sequences do not count")
					require.Zero(t, f.part(0).bounds.NativeMessages())
				}, withFences)
			})
		}
	}
}

// A writer never skips an unseen tail, even one with batches that count.
func TestDisplacedWriterReadsWhatCameFirst(t *testing.T) {
	batchTest(t, func(t *testing.T, f *txnFakes) {
		require.Equal(t, storedAt(0), f.append(0, by(1, 0, "a")))
		f.writes.each = func(messages []iggcon.IggyMessage) error {
			f.writes.each = nil
			twin := messages[0]
			twin.Header.Id = message.RandomID()
			f.writes.write(0, []message.Message{twin})
			return nil
		}
		require.Equal(t, twice(1), f.append(0, by(1, 1, "b", "c")))
		f.requireLog("0=a 1=b 2=c")
	})
}

func TestSteadyNativeWritesGiveRetriableErrors(t *testing.T) {
	batchTest(t, func(t *testing.T, f *txnFakes) {
		f.writes.before = []string{"native"}
		require.ErrorIs(t, f.append(0, by(1, 0, "a")).Err, backend.ErrUnavailable)
		require.Len(t, f.writes.sent(), writer.MaxDisplacements)
		f.writes.before, f.writes.after = nil, []string{"native"}
		require.Equal(t, storedAt(0), f.append(0, by(1, 0, "a")))
		require.Equal(t, "0=a", f.consumed(0))
		f.again()
		require.EqualValues(t, writer.MaxDisplacements+1, metastore.NativeMessages(f.Journal, f.topic.ID))
		f.requireLog("0=a")
		require.EqualValues(t, writer.MaxDisplacements+1, slices.Collect(f.Logs.Topics())[0].NativeMessages(), "each counts once")
	})
}

func TestUnansweredBatchSends(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]fault{"unwritten": lostUnwritten, "written": lostWritten, "late": lostLate} {
		for _, displaced := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, displaced %v", name, displaced), func(t *testing.T) {
				batchTest(t, func(t *testing.T, f *txnFakes) {
					require.Equal(t, storedAt(0), f.append(0, recordtest.Values("a", "b")))
					f.writes.fails(fault)
					f.writes.each = func([]iggcon.IggyMessage) error {
						if f.writes.each = nil; displaced {
							f.writes.write(0, natives("first"))
						}
						return nil
					}
					require.Equal(t, storedAt(2), f.append(0, recordtest.Values("c", "d")))
					f.requireLog("0=a 1=b 2=c 3=d")
				})
			})
		}
	}
}

// sendTogether appends "a", and then two batches in one request, with which disturb interferes.
func (f *txnFakes) sendTogether(disturb func([]iggcon.IggyMessage), fault fault) (first, second backend.Appended) {
	f.Helper()
	f.writes.fails(fine, fault)
	f.writes.each = func(messages []iggcon.IggyMessage) error {
		if len(messages) == 2 {
			f.writes.each = nil
			disturb(messages)
		}
		return nil
	}
	arrived, let := f.hold()
	a := f.begin(0, by(1, 0, "a"))
	<-arrived
	b, c := f.begin(0, by(1, 1, "b", "c")), f.begin(0, by(1, 3, "d"))
	let(100)
	require.Equal(f, storedAt(0), a.wait(f))
	return b.wait(f), c.wait(f)
}

func TestAllBatchesOfASendAreDisplaced(t *testing.T) {
	batchTest(t, func(t *testing.T, f *txnFakes) {
		first, second := f.sendTogether(func([]iggcon.IggyMessage) { f.writes.write(0, natives("native")) }, fine)
		require.Equal(t, []backend.Appended{storedAt(1), storedAt(3)}, []backend.Appended{first, second})
		require.Equal(t, []int{1, 2, 2}, f.writes.sent())
		f.requireLog("0=a 1=b 2=c 3=d")
	})
}

// The batch that the server has kept counts, so its retry is a duplicate.
func TestPartlyStoredSendOfBatches(t *testing.T) {
	batchTest(t, func(t *testing.T, f *txnFakes) {
		first, second := f.sendTogether(func(sent []iggcon.IggyMessage) { f.writes.write(0, sent[:1]) }, lostUnwritten)
		require.ErrorIs(t, first.Err, backend.ErrOutcomeUnknown)
		require.ErrorIs(t, second.Err, backend.ErrOutcomeUnknown)
		require.Equal(t, twice(1), f.append(0, by(1, 1, "b", "c")))
		require.Equal(t, storedAt(3), f.append(0, by(1, 3, "d")))
		f.requireLog("0=a 1=b 2=c 3=d")
	})
}

// The server can skip positions when it restarts, even in an empty log.
func TestSkippedPositionsLeaveNoGapInOffsets(t *testing.T) {
	batchTest(t, func(t *testing.T, f *txnFakes) {
		f.writes.each = func([]iggcon.IggyMessage) error {
			f.records.change(0, func(l *fakeLog) { l.first, l.last = gapWidth, gapWidth-1 })
			f.writes.each = func([]iggcon.IggyMessage) error { return backend.ErrUnavailable }
			return nil
		}
		require.ErrorIs(t, f.append(0, by(1, 0, "a")).Err, backend.ErrUnavailable)
		f.writes.each = nil
		f.kill()
		require.Equal(t, storedAt(0), f.append(0, by(1, 0, "a")))
		f.writes.each = func([]iggcon.IggyMessage) error {
			f.writes.each = nil
			f.records.change(0, func(l *fakeLog) { l.last += gapWidth })
			return nil
		}
		require.Equal(t, storedAt(1), f.append(0, by(1, 1, "b")))
		f.requireLog("0=a 1=b")
	})
}

func TestUncachedBatchesAreServedAsStored(t *testing.T) {
	t.Parallel()
	f := newBatchFakes(t)
	var want []byte
	for i, codec := range []record.Codec{record.None, record.Gzip, record.Snappy, record.LZ4, record.Zstd} {
		b := by(1, int32(100*i), numbers(100)...).Compressed(codec)
		require.Equal(t, storedAt(int64(100*i)), f.append(0, b))
		payload := f.message(int64(i)).Payload
		require.Equal(t, b.Bytes()[16:], payload[16:], "all after the leader epoch is the producer's")
		want = append(want, payload...)
	}
	f.again()
	got, _, err := f.Read(t.Context(), backend.Read{Partition: f.id(0), Offset: 50, MaxBytes: manyBytes})
	require.NoError(t, err)
	require.Equal(t, want, got)
}

func TestBatchesFollowTheTopicsCodecAndTime(t *testing.T) {
	t.Parallel()
	f := newBatchFakes(t, configured("compression.type", "zstd", "message.timestamp.type", "LogAppendTime"))
	appended := f.append(0, recordtest.Values(numbers(100)...).Compressed(record.Gzip))
	require.NoError(t, appended.Err)
	cached, _, err := f.Read(t.Context(), backend.Read{Partition: f.id(0), MaxBytes: manyBytes})
	require.NoError(t, err)
	require.Equal(t, f.message(0).Payload, cached)
	b, _, err := record.Parse(cached)
	require.NoError(t, err)
	require.True(t, b.ValidCRC() && b.LogAppendTime())
	require.Equal(t, record.Zstd, b.Codec())
	require.Equal(t, appended.AppendTime, b.MaxTimestamp)
}

func TestTransactionsInBatches(t *testing.T) {
	batchTest(t, func(t *testing.T, f *txnFakes) {
		f.transact(1, 0, "a", "b")
		f.checkpoint()
		f.writes.write(0, natives("native"))
		f.transact(2, 0, "c", "d")
		f.mark(1, false)
		f.transact(2, 2, "e")
		for range 2 {
			stable, err := f.part(0).Stable(t.Context())
			require.NoError(t, err)
			require.EqualValues(t, 2, stable.LastStable)
			require.Len(t, stable.Aborted, 1)
			f.kill()
		}
		f.mark(2, true)
		stable, err := f.part(0).Stable(t.Context())
		require.NoError(t, err)
		require.EqualValues(t, 7, stable.LastStable)
		f.requireLog("0=a 1=b 2=c 3=d 5=e")
	})
}

// Whenever the log end offset is too low, the partition is refused.
func TestBatchOffsetsAreNeverGuessed(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		damage func(*txnFakes)
		want   backend.Loss
	}{
		"truncated": {func(f *txnFakes) {
			f.again()
			f.records.change(0, func(l *fakeLog) { l.last = 2 })
		}, backend.Loss{From: 6, To: 8}},
		"purged": {func(f *txnFakes) {
			f.again()
			f.records.change(0, func(l *fakeLog) { l.last = -1 })
		}, backend.Loss{From: 0, To: 8}},
		"truncated below the log start offset": {func(f *txnFakes) {
			_, err := f.DeleteRecords(f.Context(), f.id(0), 8)
			require.NoError(f, err)
			f.kill()
			f.records.change(0, func(l *fakeLog) { l.last = 2 })
		}, backend.Loss{From: 6, To: 8}},
	} {
		t.Run(name, func(t *testing.T) {
			batchTest(t, func(t *testing.T, f *txnFakes) {
				for i := range int64(4) {
					if i == 2 {
						f.again()
					}
					require.Equal(t, storedAt(2*i), f.append(0, recordtest.Values("x", "y")))
				}
				c.damage(f)
				for range 2 {
					require.ErrorIs(t, f.append(0, recordtest.Values("z")).Err, backend.ErrStorage)
					loss, err := f.PendingLoss(t.Context(), f.id(0))
					require.NoError(t, err)
					require.Equal(t, c.want, loss)
					f.kill()
				}
				loss, err := f.AcceptLoss(t.Context(), f.id(0), "operator")
				require.NoError(t, err)
				require.Equal(t, c.want, loss)
				f.kill()
				require.Equal(t, c.want.From, f.append(0, recordtest.Values("z")).BaseOffset)
				require.Equal(t, fmt.Sprintf("%d=z", c.want.From), f.consumed(c.want.From))
			})
		})
	}
}

// An unreadable message may be a batch, even if a readable one follows.
func TestUnreadableLastBatchStopsWrites(t *testing.T) {
	batchTest(t, func(t *testing.T, f *txnFakes) {
		require.Equal(t, storedAt(0), f.append(0, recordtest.Values("a")))
		require.Equal(t, storedAt(1), f.append(0, recordtest.Values("b")))
		f.kill()
		f.writes.write(0, natives("native"))
		f.records.change(0, func(l *fakeLog) { l.torn[1] = true })
		require.ErrorIs(t, f.append(0, recordtest.Values("c")).Err, backend.ErrUnreadable)
		f.records.change(0, func(l *fakeLog) { clear(l.torn) })
		require.Equal(t, storedAt(2), f.append(0, recordtest.Values("c")))
	})
}

const source = "cluster/topic"

func copied(t testing.TB, offset int64, values ...string) record.Batch {
	b := recordtest.Values(values...).At(recordtest.Time + offset).Batch(t)
	b.SetBaseOffset(offset)
	return b
}

// gapBatches returns empty batches for the offsets before next.
func gapBatches(t testing.TB, next int64) (all []record.Batch) {
	for first := int64(0); first < next; first += 1 << 30 {
		b, _, err := record.Parse(record.AppendEmpty(nil, record.Batch{
			BaseOffset: first, LastOffsetDelta: int32(min(next-first, 1<<30) - 1), MaxTimestamp: -1, ProducerID: -1, ProducerEpoch: -1, BaseSequence: -1,
		}))
		require.NoError(t, err)
		all = append(all, b)
	}
	return all
}

// importTogether imports batches with one send. An idle writer may send the first ones before the others are
// queued, so an import without a source, which it will refuse, keeps it busy until then.
func (f *txnFakes) importTogether(in backend.Import) backend.Imported {
	f.Helper()
	w := f.part(0).Writer
	require.NoError(f, w.Gate.AttemptLock.Lock(f.Context()))
	go w.Import(f.Context(), backend.Import{Batches: in.Batches[:1]})
	synctest.Wait()

	done := make(chan backend.Imported)
	go func() { done <- w.Import(f.Context(), in) }()
	synctest.Wait()
	w.Gate.AttemptLock.Unlock()
	return <-done
}

func TestImportIsConditional(t *testing.T) {
	batchTest(t, func(t *testing.T, f *txnFakes) {
		const far = 5_000_000_000
		send := func(source string, expected int64, batches ...record.Batch) backend.Imported {
			return f.part(0).Import(t.Context(), backend.Import{Source: source, ExpectedEnd: expected, Batches: batches})
		}
		mismatch := func(got backend.Imported, end int64) {
			require.ErrorIs(t, got.Err, backend.ErrOffsetOutOfRange)
			require.Equal(t, end, got.Bounds.End)
		}
		require.ErrorIs(t, send("other/topic", 0, copied(t, 0, "x")).Err, backend.ErrNotMirror)
		require.ErrorIs(t, send("other/topic", 0).Err, backend.ErrNotMirror)
		f.writes.fails(lostWritten)
		gap := backend.Import{Source: source, Batches: gapBatches(t, far)}
		require.Equal(t, backend.Imported{Bounds: backend.Bounds{End: far}}, f.importTogether(gap))
		require.Equal(t, []int{len(gap.Batches)}, f.writes.sent())
		f.writes.write(0, natives("native"))
		require.NoError(t, send(source, far, copied(t, far, "a", "b")).Err)
		f.kill()
		mismatch(send(source, far), far+2)
		mismatch(send(source, far, copied(t, far, "a", "b"), copied(t, far+2, "stale")), far+2)
		require.NoError(t, send(source, far+2, copied(t, far+2, "c"), copied(t, far+3, "d")).Err)
		require.Equal(t, backend.Imported{Bounds: backend.Bounds{End: far + 4}}, send(source, far+4))
		f.requireLog("5000000000=a 5000000001=b 5000000002=c 5000000003=d")
		found, err := f.FindTime(t.Context(), f.id(0), recordtest.Time+far+1)
		require.NoError(t, err)
		require.EqualValues(t, far+2, found.Offset)
	}, configured(topicconfig.MirrorSource, source, "message.timestamp.type", "LogAppendTime"))
}
