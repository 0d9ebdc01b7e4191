package wal

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
)

func TestInterruptedWriteIsToldFromDamage(t *testing.T) {
	// The second has the boundary of a sector in the last group's header.
	for _, first := range [][]byte{group(0, "ab"), group(0, strings.Repeat("a", sectorSize-2*groupHeaderSize-entryHeaderSize+4))} {
		data := slices.Concat(first, group(2, strings.Repeat("x", 2*sectorSize)))
		tail := func(data []byte) Flaw {
			c, _ := parsed(t, data, salt)
			return c.tail
		}
		require.Zero(t, tail(data))
		for at := len(first); at < len(data); at++ {
			flipped := slices.Clone(data)
			flipped[at] ^= 0x10
			require.Equal(t, Garbled, tail(flipped), "byte %d", at)
			require.Equal(t, Interrupted, tail(data[:max(at, len(first)+1)]), "byte %d", at)
		}
		for sector := 0; sector < len(data); sector += sectorSize {
			torn := slices.Clone(data)
			clear(torn[max(sector, len(first)):min(sector+sectorSize, len(data))])
			require.Equal(t, Interrupted, tail(torn), "byte %d", sector)
		}
	}
}

func TestWitnessFollowsItsFileInFewSteps(t *testing.T) {
	files := volume.NewMemoryFS()
	log := newLog(files, 1<<20)
	lengths := map[int64]bool{}
	for i := range int64(1000) {
		<-log.Append(Entry{segment, i, []byte("x")}, func() {}).Start()
		all, err := log.listWitnesses()
		require.NoError(t, err)
		require.Len(t, all, 1)
		synced := log.files[0].synced
		require.LessOrEqual(t, all[0].length, synced)
		require.GreaterOrEqual(t, all[0].length*(witnessStep+1), synced*witnessStep)
		lengths[all[0].length] = true
	}
	log.Close()
	require.Less(t, len(lengths), 60)
}

func FuzzParseWitness(f *testing.F) {
	f.Add(witness{fileID{1, salt}, 7}.name())
	f.Add(fmt.Sprint(witness{fileID{1, salt}, 7}.name(), ".bak"))
	f.Fuzz(func(t *testing.T, name string) {
		w, ok := parseWitness(name)
		require.Equal(t, w.name() == name, ok)
	})
}

func TestInterruptedWriteIsToldFromDamageInAPreparedFile(t *testing.T) {
	// The last group, which ends in a zero as a record does, begins and ends at all kinds of places in a sector.
	for shift := range 2 * groupHeaderSize {
		first := group(0, strings.Repeat("a", sectorSize-2*groupHeaderSize-entryHeaderSize+shift))
		groups := slices.Concat(first, group(2, strings.Repeat("x", 2*sectorSize)+"\x00"))
		tail := func(change func(file []byte)) Flaw {
			file := slices.Concat(groups, zeros[:10*sectorSize])
			change(file)
			c, _ := parsed(t, file, salt)
			require.False(t, c.damaged)
			return c.tail
		}
		require.Zero(t, tail(func([]byte) {}))
		for at := len(first); at < len(groups); at += 1 + (at-len(first))/groupHeaderSize {
			require.Equal(t, Garbled, tail(func(file []byte) { file[at] ^= 0x10 }), "byte %d", at)
		}
		from, to := len(first)/sectorSize, len(groups)/sectorSize+1
		for lost := 1; lost < 1<<(to-from)-1; lost++ { // any of its sectors, but not all
			require.NotEqual(t, Garbled, tail(func(file []byte) {
				for sector := from; sector < to; sector++ {
					if lost>>(sector-from)&1 == 1 {
						clear(file[max(sector*sectorSize, len(first)) : (sector+1)*sectorSize])
					}
				}
			}), "shift %d, sectors %b", shift, lost)
		}
	}
}
