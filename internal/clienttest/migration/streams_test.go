//go:build clients

package migration

import (
	"bytes"
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/internal/replication/migrate/migratetest"
)

// moveStreams moves an exactly-once word count with its state directory. The directory names
// offsets in the changelog, so the counts stay right only if those offsets do.
func moveStreams(t *testing.T, kafka *server) {
	const words, changelog = 19, "app-counts-changelog"
	program, stateDir := java(t, "PersistentCount"), t.TempDir()
	count := func(s *server) (stop func() (output string)) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*migratetest.Patience)
		var out, errs bytes.Buffer
		cmd := command(ctx, program, s.Addr, stateDir)
		cmd.Stdout, cmd.Stderr = &out, &errs
		in, err := cmd.StdinPipe()
		require.NoError(t, err)
		require.NoError(t, cmd.Start())
		t.Cleanup(func() {
			cancel()
			if _ = cmd.Wait(); t.Failed() {
				t.Log(&errs)
			}
		})
		return func() string {
			require.NoError(t, in.Close())
			require.NoError(t, cmd.Wait())
			return strings.TrimSpace(out.String())
		}
	}
	var rounds atomic.Int64
	eachWord := func(int) (records []*kgo.Record) {
		rounds.Add(1)
		for i := range words {
			records = append(records, &kgo.Record{Partition: int32(i % 2), Value: fmt.Append(nil, "word-", i)})
		}
		return records
	}
	kafka.Create(t, "words", 2)
	kafka.Create(t, "counts", 1)
	stopWords := newTransactor(t, kafka, "words").keepWriting(eachWord)
	stopCounting := count(kafka)
	migratetest.Await(t, "a trimmed repartition topic and a compacted changelog", func() bool {
		time.Sleep(time.Second)
		if start, _ := bounds(t, kafka, "app-words-repartition"); start == 0 {
			return false
		}
		log := kafka.Read(t, changelog)[0]
		return len(log) > 0 && log[0].Offset > words
	})

	m := move{t: t, source: kafka, target: startTarget(t)}
	finish := m.follow("words,counts,app-*")
	m.awaitCopying(changelog)
	stopCounting()
	m.awaitCopying("words") // the application has a backlog
	stopWords()
	finish()

	before := len(m.target.Read(t, "counts")[0])
	stopCounting = count(m.target)
	w := newTransactor(t, m.target, "words")
	for round := range 5 {
		w.round(eachWord(round)...)
	}
	migratetest.Await(t, "all counts", func() bool {
		time.Sleep(500 * time.Millisecond)
		return len(m.target.Read(t, "counts")[0]) >= words*int(rounds.Load())
	})
	require.Equal(t, "restored 0", stopCounting(), "the local state is complete")

	counts := map[string]int64{}
	for _, r := range m.target.Read(t, "counts")[0] {
		counts[string(r.Key)]++
		require.Equal(t, strconv.FormatInt(counts[string(r.Key)], 10), string(r.Value), "%s at offset %d", r.Key, r.Offset)
	}
	require.Len(t, counts, words)
	for word, n := range counts {
		require.Equal(t, rounds.Load(), n, word)
	}
	t.Logf("%d words were each counted to %d; %d updates were made on Kafka", words, rounds.Load(), before)
}
