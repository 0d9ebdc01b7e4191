package bounds

import (
	"encoding/hex"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// write adds sends of about 1 MB, and returns the new log end offset.
func write(p *Profile, at, count message.Position, size int64) message.Position {
	for end := at + count; at < end; {
		n := min(end-at, message.Position(max(1, 1_000_000/size)))
		p.Add(Span{at, at + n, int64(n) * size}, 0)
		at += n
	}
	return at
}

func TestProfileLimitsPollsOnlyNearLargeMessages(t *testing.T) {
	var p Profile
	large := write(&p, 0, 200_000, 260)
	after := write(&p, large, 400, 900_000)
	end := write(&p, after, 200_000, 260)
	require.LessOrEqual(t, len(p.spans), 6)
	polls := 0
	for at := message.Position(0); at < end; polls++ {
		n, known := p.Fit(at, int64(min(16_000, end-at)), SafePollBytes)
		require.True(t, known)
		require.LessOrEqual(t, Span{First: large, Next: after}.overlap(at, n)*900_000, int64(SafePollBytes+2*spanBytes))
		at += message.Position(n)
	}
	require.Less(t, polls, 400_000/16_000+400/8)
}

func TestProfileStaysSmall(t *testing.T) {
	var p Profile
	end := write(&p, 0, 10_000_000, 1000)
	require.LessOrEqual(t, len(p.spans), 2, "sizes are uniform")
	for range 100 {
		end = write(&p, write(&p, end, 20_000, 260), 20, 900_000)
	}
	require.LessOrEqual(t, len(p.spans), maxSpans+1)

	p.Add(Span{end, end + 1, 100}, end)
	require.Equal(t, []Span{{end, end + 1, 100}}, p.spans, "retention has removed the rest")
	p.Add(Span{5, 6, 100}, 0)
	require.Equal(t, []Span{{5, 6, 100}}, p.spans, "the log was truncated")
}

// storedProfile is version 1 of the format. It must stay readable.
const storedProfile = "01" + "00d00f8080c002" + "d00fe40f80808008"

func TestStoredProfile(t *testing.T) {
	stored, err := hex.DecodeString(storedProfile)
	require.NoError(t, err)
	var p, newer Profile
	p.Load(stored)
	require.Equal(t, []Span{{0, 1000, 5 << 19}, {1000, 1010, 8 << 20}}, p.spans)
	require.Equal(t, stored, p.Encode())

	stored[0]++
	newer.Load(stored)
	require.Empty(t, newer.spans)
}

func FuzzProfile(f *testing.F) {
	stored, _ := hex.DecodeString(storedProfile)
	f.Add(stored, uint32(990))
	f.Fuzz(func(t *testing.T, stored []byte, at uint32) {
		var p Profile
		p.Load(stored)
		n, _ := p.Fit(message.Position(at), 1000, SafePollBytes)
		require.True(t, 1 <= n && n <= 1000, n)
	})
}

func TestProfileCountsBytes(t *testing.T) {
	var p Profile
	large := write(&p, 0, 100_000, 50)
	end := write(&p, large, 20, 900_000)
	p.Add(Span{end, end + 1, 80}, 0) // a marker
	size, gap := p.Bytes(0, end+1)
	require.InDelta(t, 100_000*50+20*900_000+80, size, maxSpans)
	require.Equal(t, gap.Start, gap.End)
	size, _ = p.Bytes(large, end+1)
	require.InDelta(t, 20*900_000, size, spanBytes)
}

func TestProfileIsFilledByReads(t *testing.T) {
	var p Profile
	p.Add(Span{0, 10, spanBytes}, 0)
	p.Add(Span{20, 30, 100}, 0)
	size, gap := p.Bytes(0, 40)
	require.EqualValues(t, spanBytes, size)
	require.Equal(t, Extent{10, 20}, gap)

	p.Fill(Span{10, 21, 1000}) // overlaps
	p.Fill(Span{10, 20, 7})
	size, gap = p.Bytes(0, 40)
	require.EqualValues(t, spanBytes+107, size)
	require.Equal(t, Extent{30, 40}, gap)
}

func TestSpanDoesNotGrowAcrossSkippedPositions(t *testing.T) {
	const resumed = 1 << 16
	var p Profile
	p.Add(Span{First: 0, Next: 1, Bytes: 100}, 0)
	p.Add(Span{First: resumed, Next: resumed + 10, Bytes: 1 << 20}, 0)
	size, _ := p.Bytes(resumed, resumed+10)
	require.EqualValues(t, 1<<20, size)
}
