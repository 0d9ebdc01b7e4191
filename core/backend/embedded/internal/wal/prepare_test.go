package wal

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/disktest"
)

func TestFewSmallCommitsMakeTheFileGrow(t *testing.T) {
	disk := disktest.New()
	l := load(t, disk)
	lengths := map[int64]bool{}
	for i := range int64(500) {
		require.True(t, commit(l, segment, 2*i, "ab"))
		info, err := disk.Stat(l.files[0].path)
		require.NoError(t, err)
		lengths[info.Size()] = true
	}
	l.Close()
	require.Less(t, len(lengths), 50, "about one for each step of the witness")

	l = load(t, disk)
	require.Empty(t, l.Findings(true))
	require.Equal(t, strings.Repeat("ab", 500), restored(t, l)[segment])
	require.NoError(t, l.Trim(t.Context(), nil, storeAll))
	require.True(t, l.RemoveIfEmpty(), "an idle store keeps no prepared file")
}

// A file system's journal stores the name of a witness only with the sync of a file that has grown.
func TestPreparedBlocksDoNotDelayTheWitness(t *testing.T) {
	disk := disktest.New()
	l := load(t, disk)
	defer l.Close()
	require.True(t, commit(l, segment, 0, "ab"))
	f := l.files[0]
	var length, journaled int64
	for i := int64(1); i < 500; i++ {
		named, synced := f.witnessed, f.synced
		require.True(t, commit(l, segment, 2*i, "ab"))
		info, err := disk.Stat(f.path)
		require.NoError(t, err)
		if info.Size() > length {
			length, journaled = info.Size(), named
		}
		require.GreaterOrEqual(t, journaled*(witnessStep+1), synced*witnessStep, "commit %d", i)
	}
}

func TestZerosAreWrittenOnlyWhereTheySaveTime(t *testing.T) {
	ahead := func(group, bytesPerSecond int64) int64 {
		var p preparer
		for range 100 {
			p.observe(group, maxPrepared, time.Duration(group+maxPrepared)*time.Second/time.Duration(bytesPerSecond))
		}
		return p.ahead(time.Millisecond)
	}
	require.EqualValues(t, maxPrepared, ahead(80_000, 125e6))
	require.Zero(t, ahead(80_000, 20e6))
	require.InEpsilon(t, preparedGroups*1000, ahead(1000, 20e6), 0.01)
	require.Zero(t, ahead(2*largeGroup, 1e9))
}
