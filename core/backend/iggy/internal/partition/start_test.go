package partition

import (
	"context"
	"testing"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// tenMessages describes one small partition for every topic.
type tenMessages struct{ driver.Driver }

func (d tenMessages) Topic(ctx context.Context, t driver.Topic) (driver.TopicDetails, error) {
	details, err := d.Driver.Topic(ctx, t)
	details.Partitions = []iggcon.PartitionContract{{CurrentOffset: 9, MessagesCount: 10, SizeBytes: 1000}}
	return details, err
}

// newAuditedLog returns a log of ten old records, whose start the audit knows.
func newAuditedLog(t *testing.T, cluster bool, configs ...string) *readerFakes {
	f := newReaderFakes(t, 1, withoutFences, capable(func(c *driver.Capabilities) { c.StaleReads = cluster }), func(f *fakes) {
		f.configs = configs
		f.wrap = func(d driver.Driver) driver.Driver { return tenMessages{d} }
	})
	f.records.add(0, 1, natives(numbers(10)...)...)
	require.Zero(t, f.startAt(0))
	return f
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
		cluster bool
		want    int64
	}{
		"expired":         {[]string{"retention.ms", "1000"}, true, 6},
		"above the size":  {[]string{"retention.ms", "-1", "retention.bytes", "1"}, true, 6},
		"lost":            {[]string{"retention.ms", "-1"}, true, 0},
		"lost, and small": {[]string{"retention.ms", "-1", "retention.bytes", "10000000000"}, true, 0},
		"restored files":  {[]string{"retention.ms", "1000"}, false, 0},
	} {
		t.Run(name, func(t *testing.T) {
			f := newAuditedLog(t, c.cluster, c.configs...)
			require.EqualValues(t, 6, f.startAt(6))
			require.Equal(t, c.want, f.startAt(0))
			f.restart()
			f.wire.Writer = f.records
			require.Equal(t, c.want, f.startAt(0), "after a restart")
			require.False(t, f.part(0).Cleanup().Missing.Any())
		})
	}
}

func TestExpiredStartIsStoredAfterAnOutage(t *testing.T) {
	t.Parallel()
	f := newAuditedLog(t, true, "retention.ms", "1000")
	f.records.change(0, func(l *fakeLog) { l.first = 6 })
	f.part(0).expire()
	require.EqualValues(t, 6, f.bounds(0).Start)
	f.journal.Fail(backend.ErrUnavailable)
	require.ErrorIs(t, f.part(0).auditor.check(t.Context()), backend.ErrUnavailable)
	f.journal.Fail(nil)
	require.EqualValues(t, 6, f.startAt(6))
	require.EqualValues(t, 6, f.startAt(0))
}

func TestRecordsThatARequestDeletesWhileIggyLacksThemStayDeleted(t *testing.T) {
	t.Parallel()
	f := newAuditedLog(t, true, "retention.ms", "-1")
	require.EqualValues(t, 6, f.startAt(6))
	start, err := f.DeleteRecords(t.Context(), f.id(0), 4)
	require.NoError(t, err)
	require.EqualValues(t, 6, start)
	require.EqualValues(t, 4, f.startAt(0), "only the lost records return")
	f.restart()
	f.wire.Writer = f.records
	require.EqualValues(t, 4, f.startAt(0))
}

func TestRecordsThatWereTooYoungToExpireReturn(t *testing.T) {
	t.Parallel()
	f := newAuditedLog(t, true, "retention.ms", "3600000")
	f.records.add(0, 2, natives(numbers(10)...)...)
	require.EqualValues(t, 6, f.startAt(6), "the audit sees the new records")
	require.EqualValues(t, 15, f.startAt(15))
	require.True(t, f.part(0).Cleanup().Missing.Any())
	require.EqualValues(t, 6, f.startAt(0), "the expired ones stay hidden")
	require.False(t, f.part(0).Cleanup().Missing.Any())
}
