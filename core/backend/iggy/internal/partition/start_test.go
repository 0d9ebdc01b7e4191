package partition

import (
	"context"
	"testing"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/clock"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/retention"
)

// statistics describes one partition for every topic. It has had ten messages of a size.
type statistics struct {
	driver.Driver
	messages, size uint64
}

func (d statistics) Topic(ctx context.Context, t driver.Topic) (driver.TopicDetails, error) {
	details, err := d.Driver.Topic(ctx, t)
	details.Partitions = []iggcon.PartitionContract{{CurrentOffset: 9, MessagesCount: d.messages, SizeBytes: d.messages * d.size}}
	return details, err
}

// With segments of 1 GiB and a limit of 3 GB, only the first of these is what Iggy's cleaner leaves.
var (
	fourLarge = statistics{messages: 4, size: 600e6}
	fourSmall = statistics{messages: 4, size: 470e6}
	allLarge  = statistics{messages: 10, size: 600e6}
	fourTiny  = statistics{messages: 4, size: 100}
)

// newAuditedLog returns a log of ten records, whose start the audit knows.
func newAuditedLog(t *testing.T, cluster bool, stats statistics, configs ...string) *readerFakes {
	f := newReaderFakes(t, 1, withoutFences, capable(func(c *driver.Capabilities) { c.StaleReads = cluster }), func(f *fakes) {
		f.configs = configs
		f.wrap = func(d driver.Driver) driver.Driver { return statistics{d, stats.messages, stats.size} }
	})
	f.records.add(0, uint64(time.Now().UnixMicro()), natives(numbers(10)...)...)
	require.Zero(t, f.startAt(0))
	return f
}

func limitedTo(bytes string) []string {
	return []string{"retention.ms", "-1", "retention.bytes", bytes}
}

// startAt lets Iggy's log begin at a position, as on another node. It returns the start that clients see after an audit.
func (f *readerFakes) startAt(first int64) int64 {
	f.records.change(0, func(l *fakeLog) { l.first = first })
	f.part(0).bounds.ForgetStart()
	f.bounds(0)
	require.NoError(f, f.part(0).auditor.check(f.Context()))
	return f.bounds(0).Start
}

func TestStartOnANodeThatHasDeletedLess(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		configs []string
		stats   statistics
		cluster bool
		want    int64
	}{
		"above the size":                {limitedTo("3000000000"), fourLarge, true, 6},
		"lost":                          {limitedTo("-1"), fourLarge, true, 0},
		"lost, far from the size":       {limitedTo("10000000000"), fourLarge, true, 0},
		"lost, near the size":           {limitedTo("3000000000"), fourSmall, true, 0},
		"lost, limit below one segment": {limitedTo("1000000000"), fourTiny, true, 0},
		"lost, other node's statistics": {limitedTo("3000000000"), allLarge, true, 0},
		"lost, without a witness":       {[]string{"retention.ms", "604800000"}, fourTiny, true, 0},
		"restored files":                {limitedTo("3000000000"), fourLarge, false, 0},
	} {
		t.Run(name, func(t *testing.T) {
			f := newAuditedLog(t, c.cluster, c.stats, c.configs...)
			require.EqualValues(t, 6, f.startAt(6))
			require.Equal(t, c.want, f.startAt(0))
			f.Restart()
			f.Wire.Messages = f.records
			require.Equal(t, c.want, f.startAt(0), "after a restart")
			require.False(t, f.part(0).Cleanup().Missing.Any())
		})
	}
}

func TestStartIsStoredOnceItsFirstRecordHasExpired(t *testing.T) {
	t.Parallel()
	for age, want := range map[time.Duration]int64{50 * time.Minute: 0, 2 * time.Hour: 6} {
		f := newReaderFakes(t, 1, withoutFences, capable(func(c *driver.Capabilities) { c.StaleReads = true }), func(f *fakes) {
			f.configs = []string{"retention.ms", "3600000"}
			f.cfg.Clock = clock.New(time.Now, func(context.Context) (clock.Write, error) {
				return clock.Write{Sent: time.Now(), Appended: time.Now()}, nil
			})
		})
		f.records.add(0, uint64(time.Now().Add(-age).UnixMicro()), natives(numbers(10)...)...)
		require.Zero(t, f.startAt(0))
		require.EqualValues(t, 6, f.startAt(6))
		require.Equal(t, want, f.startAt(0), age)
	}
}

func TestCleanedStartIsStoredAfterAnOutage(t *testing.T) {
	t.Parallel()
	f := newAuditedLog(t, true, fourLarge, limitedTo("3000000000")...)
	f.records.change(0, func(l *fakeLog) { l.first = 6 })
	f.part(0).expire()
	require.EqualValues(t, 6, f.bounds(0).Start)
	f.Journal.Fail(backend.ErrUnavailable)
	require.ErrorIs(t, f.part(0).auditor.check(t.Context()), backend.ErrUnavailable)
	f.Journal.Fail(nil)
	require.EqualValues(t, 6, f.startAt(6))
	require.EqualValues(t, 6, f.startAt(0))
}

func TestRecordsThatARequestDeletesWhileIggyLacksThemStayDeleted(t *testing.T) {
	t.Parallel()
	f := newAuditedLog(t, true, fourTiny, "retention.ms", "-1")
	require.EqualValues(t, 6, f.startAt(6))
	start, err := f.DeleteRecords(t.Context(), f.id(0), 4)
	require.NoError(t, err)
	require.EqualValues(t, 6, start)
	require.EqualValues(t, 4, f.startAt(0), "only the lost records return")
	f.Restart()
	f.Wire.Messages = f.records
	require.EqualValues(t, 4, f.startAt(0))
}

func TestRecordsThatWereTooYoungToExpireReturn(t *testing.T) {
	t.Parallel()
	f := newAuditedLog(t, true, fourTiny, "retention.ms", "3600000")
	f.records.add(0, uint64(time.Now().UnixMicro()), natives(numbers(10)...)...)
	require.EqualValues(t, 6, f.startAt(6), "the audit sees the new records")
	require.EqualValues(t, 15, f.startAt(15))
	require.True(t, f.part(0).Cleanup().Missing.Any())
	require.Zero(t, f.startAt(0), "those that passed for expired return too")
	require.False(t, f.part(0).Cleanup().Missing.Any())
}

func TestRetentionHidesOnlyTheExpiredOfTheRecordsThatReturn(t *testing.T) {
	t.Parallel()
	f := newReaderFakes(t, 1, withoutFences, capable(func(c *driver.Capabilities) { c.StaleReads = true }), func(f *fakes) {
		f.configs = []string{"retention.ms", "3600000"}
	})
	f.records.add(0, uint64(time.Now().Add(-2*time.Hour).UnixMicro()), natives(numbers(4)...)...)
	f.records.add(0, uint64(time.Now().UnixMicro()), natives(numbers(6)...)...)
	enforcer := retention.New(time.Now, f.Logger)
	retain := func() {
		enforcer.Round(t.Context(), []retention.Topic{{
			Limits: retention.Limits{Ms: 3600000, Bytes: -1}, Messages: 10, Partitions: []retention.Log{f.part(0).ForRetention()},
			Usage: func(context.Context) ([]retention.Usage, error) {
				return []retention.Usage{{End: 10, Messages: 10}}, nil
			},
		}})
	}
	require.Zero(t, f.startAt(0))
	require.EqualValues(t, 6, f.startAt(6), "a node has deleted four expired records, and lost two")
	retain()
	f.startAt(0)
	retain()
	require.EqualValues(t, 4, f.bounds(0).Start)
}
