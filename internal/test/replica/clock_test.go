//go:build synctests

package replica

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// storeTimes stores that topics are complete until some time from now, as a replica with a wrong clock does.
func (s *scene) storeTimes(aheadBy map[string]time.Duration) {
	ctx := s.t.Context()
	client := s.Client(kgo.SeedBrokers(s.replica.Address()))
	defer client.Close()
	p, err := pair.New(nil, client, pair.Options{})
	require.NoError(s.t, err)
	defer p.Close()
	_, err = p.OpenTarget(ctx)
	require.NoError(s.t, err)
	require.NoError(s.t, p.StateLog.Claim(ctx, p.State().Claim))
	var entries []state.Entry
	for topic, ahead := range aheadBy {
		ms := time.Now().Add(ahead).UnixMilli()
		entries = append(entries, &state.RecordsAsOf{Topic: topic, UnixMs: ms}, &state.CommitStatus{Topic: topic, AsOfMs: ms})
	}
	require.NoError(s.t, p.StateLog.Append(ctx, entries...))
}

func TestFutureTimeIsErasedWithoutTheSource(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		s.must(s.source, "topics create skewed")
		s.start(s.replica)
		s.awaitCopied(s.replica)
		s.source.Kill()
		s.storeTimes(map[string]time.Duration{"skewed": time.Minute, "orders": 8 * time.Minute, "drill": 1000 * time.Hour})
		time.Sleep(9 * time.Minute)

		output := s.migrate("promote")
		require.Regexp(t, `skewed +promoted +\S+Z .* ago`, output)
		require.Regexp(t, `orders +promoted +never +never`, output)
		require.Regexp(t, `drill +promoted +unknown +unknown`, output, "it may be the present clock that is wrong")
	})
}
