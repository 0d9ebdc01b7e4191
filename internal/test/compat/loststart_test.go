package compat_test

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/record/recordtest"
)

const shortenedTopic = "shortened"

// recordLostStart records a store that has started once without a partition's first segment. Its
// checkpoint then has the later start, so only the key of the loss tells that from retention.
func recordLostStart(t *testing.T, p program, fixture string) {
	dir := t.TempDir()
	s := serveSide(t, p, embeddedFlags(dir)...)
	c := connect(t, s.address())
	c.createTopic(shortenedTopic, 1, map[string]string{"retention.ms": "-1", "segment.bytes": "1048576"})
	for _, name := range []string{"lost", "kept"} {
		fillsSegment := recordtest.Record{Key: []byte(name), Value: make([]byte, 600<<10)}
		c.produce(shortenedTopic, 0, recordtest.New(fillsSegment))
	}
	s.stop(t)

	segments := slices.Sorted(maps.Keys(readSegments(t, dir)))
	require.Len(t, segments, 2)
	require.NoError(t, os.Remove(segments[0]))
	serveSide(t, p, embeddedFlags(dir)...).stop(t)

	zipDir(t, dir, filepath.Join(fixture, dataFile))
	writeFile(t, filepath.Join(fixture, expectedFile), observeLostStart(t, p, fixture))
}

// observeLostStart describes a copy of the fixture, whose loss must be reported until it is accepted.
func observeLostStart(t *testing.T, p program, fixture string) string {
	const earliest = -2
	s := serveSide(t, p, embeddedFlags(openEmbedded(t, fixture))...)
	o := &observer{client: connect(t, s.address())}
	reported := func() bool {
		health := p.try(t, "cluster", "health", "--json", "--bootstrap", s.address())
		return health.code == 1 && strings.Contains(health.stdout, `"subject": "`+shortenedTopic+`/0"`)
	}
	require.Eventually(t, reported, timeout, 100*time.Millisecond)
	start := o.listOffset(shortenedTopic, 0, earliest).Offset
	o.add("start=%d", start)
	for _, r := range o.fetch(shortenedTopic, 0, start) {
		o.add("record %d %s", r.Offset, r.Key)
	}
	p.run(t, "topics", "accept-loss", shortenedTopic, "--partition", "0", "--execute", "--bootstrap", s.address())
	require.Eventually(t, func() bool { return !reported() }, timeout, 100*time.Millisecond)
	s.stop(t)
	return strings.Join(o.lines, "\n") + "\n"
}

func TestLostStartsStayReported(t *testing.T) {
	t.Parallel()
	eachRecording(t, "lost-start", func(t *testing.T, fixture string) {
		require.Equal(t, readFile(t, fixture, expectedFile), observeLostStart(t, current(), fixture))
	})
}
