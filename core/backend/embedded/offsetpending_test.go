package embedded_test

import (
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
)

func TestOffsetIsShownOnlyOnceItIsSynced(t *testing.T) {
	t.Parallel()
	for name, outcome := range map[string]error{"the sync succeeds": nil, "the sync fails": syscall.EIO} {
		onVolume(t, name, true, func(t *testing.T, v *volumeBox) {
			known, fresh := newTopic(v.box, "known"), newTopic(v.box, "fresh")
			commit := func(offset int64, ps ...backend.Partition) error {
				var commits []backend.Commit
				for _, p := range ps {
					commits = append(commits, backend.Commit{Partition: p, CommittedOffset: backend.CommittedOffset{Offset: offset}})
				}
				return v.store.CommitOffsets(t.Context(), "group", commits)
			}
			shows := func(want map[backend.Partition]int64) {
				t.Helper()
				for _, ps := range [][]backend.Partition{nil, {known, fresh}} {
					fetched, err := v.store.FetchOffsets(t.Context(), "group", ps)
					assert.NoError(t, err)
					got := map[backend.Partition]int64{}
					for p, c := range fetched {
						got[p] = c.Offset
					}
					assert.Equal(t, want, got)
				}
			}
			require.NoError(t, commit(7, known))

			finish, result := make(chan struct{}), make(chan error)
			v.inject(func(op errorfs.Op) error {
				if !isSync(op) || !strings.Contains(op.Path, "meta") {
					return nil
				}
				<-finish
				return outcome
			})
			go func() { result <- commit(8, known, fresh) }()
			synctest.Wait()
			shows(map[backend.Partition]int64{known: 7})
			close(finish)

			want := map[backend.Partition]int64{known: 8, fresh: 8}
			if outcome != nil {
				want = map[backend.Partition]int64{known: 7}
			}
			require.ErrorIs(t, <-result, outcome)
			shows(want)
			v.mend()
			v.remount()
			shows(want)
		})
	}
}
