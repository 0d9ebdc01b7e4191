//go:build synctests

package replica

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestSaveNamesCompactedTopics(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		s.must(s.source, "topics create customers unchanged --set cleanup.policy=compact")
		s.write(s.source, "customers", 0, "copied")
		s.write(s.source, "unchanged", 0, "copied")
		s.start(s.replica)
		s.awaitCopied(s.replica)
		heal := s.Network.Cut(s.source.IP, s.replica.IP)
		time.Sleep(time.Minute)
		s.must(s.source, "topics create new --set cleanup.policy=compact")
		for _, topic := range []string{"customers", "new", "orders"} {
			s.write(s.source, topic, 0, "lost")
		}
		s.migrate("promote")
		heal()

		files, output, err := s.save()
		require.NoError(t, err, output)
		require.Equal(t, []string{"0/lost"}, s.saved(files["customers.jsonl"]))
		require.Contains(t, output, "customers: do not append this file: the topic is compacted")
		require.Contains(t, output, "new: the target lacked it", "it has no newer values to lose")
		require.NotContains(t, output, "unchanged:")
		require.NotContains(t, output, "orders:")
	})
}
