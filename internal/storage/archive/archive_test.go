package archive

import (
	"archive/tar"
	"bufio"
	"bytes"
	"fmt"
	"io"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/internal/storage/format"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	topicDir = "topics/0b2a5c1e-7d3f-4a68-9c10-5e8f6a7b4d21/"
	aSegment = topicDir + "3-00000000000000000042.1.log"
)

var moment = time.Date(2027, 1, 2, 3, 4, 5, 0, time.UTC)

// collector is a Sink that keeps what it gets.
type collector struct {
	keys     []string
	segments []Segment
	content  bytes.Buffer
}

func (c *collector) AddKey(key, value []byte) error {
	c.keys = append(c.keys, string(key)+"="+string(value))
	return nil
}

func (c *collector) AddSegment(s Segment, content io.Reader) error {
	c.segments = append(c.segments, s)
	_, err := c.content.ReadFrom(content)
	return err
}

// sharedBuffer spares thousands of readers their own.
var sharedBuffer = bufio.NewReaderSize(nil, bufferSize)

func read(archive []byte) (*collector, error) {
	c := new(collector)
	sharedBuffer.Reset(bytes.NewReader(archive))
	r, err := NewReader(sharedBuffer)
	if err != nil {
		return c, err
	}
	return c, r.CopyTo(c)
}

// write returns a complete archive with what fill adds.
func write(t testing.TB, fill func(*Writer)) []byte {
	var out bytes.Buffer
	w, err := NewWriter(&out, Manifest{Moment: moment, Topics: 1})
	require.NoError(t, err)
	fill(w)
	require.NoError(t, w.Finish())
	return out.Bytes()
}

func sample(t testing.TB) []byte {
	return write(t, func(w *Writer) {
		require.NoError(t, w.AddKey([]byte("a"), []byte("1")))
		require.NoError(t, w.AddKey([]byte("b"), nil))
		require.NoError(t, w.AddSegment(Segment{aSegment, 7, moment}, strings.NewReader("records, and later ones")))
	})
}

func TestRoundTrip(t *testing.T) {
	r, err := NewReader(iotest.OneByteReader(bytes.NewReader(sample(t))))
	require.NoError(t, err)
	require.Equal(t, Manifest{Version: 1, Moment: moment, Topics: 1}, r.Manifest)
	var got collector
	require.NoError(t, r.CopyTo(&got))
	require.Equal(t, []string{"a=1", "b="}, got.keys)
	require.Equal(t, []Segment{{aSegment, 7, moment.Local()}}, got.segments)
	require.Equal(t, "records", got.content.String())
}

func TestKeysSpanMembers(t *testing.T) {
	var want []string
	got, err := read(write(t, func(w *Writer) {
		for i, size := range []int{chunkSize / 2, chunkSize / 2, 2 * chunkSize, 1} {
			value := strings.Repeat("v", size)
			want = append(want, fmt.Sprint(i, "=", value))
			require.NoError(t, w.AddKey(fmt.Append(nil, i), []byte(value)))
		}
		require.Equal(t, 2, w.chunks)
	}))
	require.NoError(t, err)
	require.Equal(t, want, got.keys)
}

func TestShortSegmentFailsTheWriter(t *testing.T) {
	w, err := NewWriter(io.Discard, Manifest{})
	require.NoError(t, err)
	require.ErrorContains(t, w.AddSegment(Segment{aSegment, 7, moment}, strings.NewReader("rec")), "has 3 bytes instead of 7")
}

func TestEveryTruncationAndChangedByteIsRefused(t *testing.T) {
	whole := sample(t)
	for i := range whole {
		_, err := read(whole[:i])
		require.ErrorIs(t, err, ErrTruncated, "length %d", i)

		changed := bytes.Clone(whole)
		changed[i] ^= 1
		want := ErrCorrupt
		if i < len(ManifestName) {
			want = ErrForeign
		}
		_, err = read(changed)
		require.ErrorIs(t, err, want, "byte %d", i)
	}
}

func TestOnlyTextAndZerosMayFollow(t *testing.T) {
	whole, zeros := string(sample(t)), string(make([]byte, 2*maxTrailingText))
	for _, tail := range []string{"", "Saved 24 KiB.\n", "\x1b[Kgröße\r\n" + zeros} {
		r, err := NewReader(strings.NewReader(whole + tail))
		require.NoError(t, err)
		require.NoError(t, r.CopyTo(Discard{}))
		require.EqualValues(t, len(tail), r.Manifest.Ignored)
	}
	for i, tail := range []string{whole, whole[:blockSize], "Saved.\n" + whole, zeros + whole, "\x01", "\xff", strings.Repeat("x", maxTrailingText+1)} {
		_, err := read([]byte(whole + tail))
		require.ErrorContains(t, err, "other data follows", i)
	}
	_, err := read([]byte(strings.Replace(whole, "records", "Records", 1) + "Saved.\n"))
	require.ErrorContains(t, err, "checksum")
}

func TestOnlyLinesOfTextMayPrecede(t *testing.T) {
	whole := string(sample(t))
	for _, head := range []string{"nohup: ignoring input\n", "\n", "kafka-gateway: größe\r\nanother line\n"} {
		r, err := NewReader(strings.NewReader(head + whole + "\n"))
		require.NoError(t, err)
		require.NoError(t, r.CopyTo(Discard{}))
		require.EqualValues(t, len(head)+1, r.Manifest.Ignored)
		_, err = read([]byte(head + strings.Replace(whole, "records", "Records", 1)))
		require.ErrorContains(t, err, "checksum")
	}
	for i, head := range []string{"./", "member\x00\n", "\xff\n", strings.Repeat("\n", maxLeadingText)} {
		_, err := read([]byte(head + whole))
		require.ErrorIs(t, err, ErrForeign, i)
	}
}

func TestUnexpectedMembersReachNoSink(t *testing.T) {
	for _, member := range []tar.Header{
		{Name: "../" + aSegment},
		{Name: "/" + aSegment},
		{Name: topicDir + "../../../0-00000000000000000000.log"},
		{Name: aSegment + "\n"},
		{Name: "meta/MANIFEST-000001"},
		{Name: aSegment, Typeflag: tar.TypeSymlink, Linkname: "elsewhere"},
		{Name: aSegment, Typeflag: tar.TypeLink, Linkname: "elsewhere"},
		{Name: aSegment, PAXRecords: map[string]string{"comment": "any"}},
	} {
		got, err := read(write(t, func(w *Writer) { require.NoError(t, w.tar.WriteHeader(&member)) }))
		require.ErrorContains(t, err, "unexpected member", member.Name)
		require.Empty(t, got.segments)
	}
}

func TestClaimedSizesAreNotAllocated(t *testing.T) {
	for _, name := range []string{"keys/1", aSegment, endName} {
		var out bytes.Buffer
		w, err := NewWriter(&out, Manifest{})
		require.NoError(t, err)
		require.NoError(t, w.writeHeader(name, maxChunk, moment))
		require.NoError(t, w.out.Flush())

		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err = read(out.Bytes())
		runtime.ReadMemStats(&after)
		require.ErrorIs(t, err, ErrTruncated)
		require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(maxChunk/100))
	}
}

func TestNewerVersionIsRefused(t *testing.T) {
	_, err := read(bytes.Replace(sample(t), []byte(`"version":1`), []byte(`"version":2`), 1))
	require.ErrorIs(t, err, format.ErrNewer)
}

func TestSocketIsNeverAbstract(t *testing.T) {
	require.Equal(t, "./@data/control/socket", SocketPath("./@data"))
}

func FuzzReader(f *testing.F) {
	whole := sample(f)
	f.Add(whole, aSegment, []byte("records"))
	f.Add([]byte("nohup\n"+string(whole)+"Saved.\n"), endName, []byte{})
	f.Add(whole[:2000], "keys/1", []byte("\x01a\xff\xff\xff\xff\x7f"))
	f.Fuzz(func(t *testing.T, raw []byte, name string, content []byte) {
		// Mutations rarely get past tar's checksums, so the second archive has valid ones.
		var valid bytes.Buffer
		w, err := NewWriter(&valid, Manifest{})
		require.NoError(t, err)
		if w.writeMember(name, content) == nil {
			require.NoError(t, w.Finish())
		}
		for _, archive := range [][]byte{raw, valid.Bytes()} {
			got, _ := read(archive)
			require.LessOrEqual(t, got.content.Len()+len(strings.Join(got.keys, "")), len(archive))
			for _, s := range got.segments {
				require.True(t, filepath.IsLocal(s.Name) && strings.HasPrefix(filepath.Clean(s.Name), "topics/"), s.Name)
			}
		}
		if _, err := read(raw); err == nil {
			before, after, found := bytes.Cut(raw, whole)
			require.True(t, found)
			require.NotContains(t, string(before), "\x00")
			require.NotContains(t, string(after), ManifestName)
		}
	})
}
