package backendtest

import (
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

// leaderEpoch returns a partition's epoch, which is its topic's unless several gateways are active.
func (h *harness) leaderEpoch(p backend.Partition) int32 {
	if gateways, ok := backend.As[backend.Gateways](h.Backend); ok {
		return gateways.Leader(p).Epoch
	}
	return h.Backend.LeaderEpoch(p.Topic)
}

func (h *harness) epochEnd(p backend.Partition, epoch int32) backend.EpochEnd {
	h.Helper()
	end, err := h.Backend.EpochEnd(h.Context(), p, epoch)
	require.NoError(h, err)
	return end
}

// requireEpochs checks the results of Read, EpochAt and EpochEnd. byOffset has the expected epoch of each offset from 0
// on.
func (h *harness) requireEpochs(p backend.Partition, byOffset []int32) {
	h.Helper()
	bounds, current := h.bounds(p), h.leaderEpoch(p)
	require.EqualValues(h, len(byOffset), bounds.End)
	for offset := bounds.Start; offset < bounds.End; offset++ {
		epoch, err := h.Backend.EpochAt(h.Context(), p, offset)
		require.NoError(h, err)
		require.Equal(h, byOffset[offset], epoch, "EpochAt(%d)", offset)
		read, _, err := h.Backend.Read(h.Context(), backend.Read{Partition: p, Offset: offset, MaxBytes: 1 << 20})
		require.NoError(h, err)
		for _, b := range split(h, read) {
			require.Equal(h, byOffset[b.BaseOffset], b.LeaderEpoch, "the batch at offset %d", b.BaseOffset)
			require.Equal(h, byOffset[b.LastOffset()], b.LeaderEpoch, "the batch up to offset %d", b.LastOffset())
		}
	}
	epoch, err := h.Backend.EpochAt(h.Context(), p, bounds.End)
	require.NoError(h, err)
	require.Equal(h, current, epoch, "EpochAt of the log end")
	require.Equal(h, backend.EpochEnd{Epoch: current, Offset: bounds.End}, h.epochEnd(p, current))

	asked := []int32{-2, 0, current - 1}
	for _, epoch := range byOffset {
		asked = append(asked, epoch-1, epoch, epoch+1)
	}
	for _, epoch := range asked {
		want := backend.EpochEnd{Epoch: epoch, Offset: bounds.Start}
		for offset := bounds.Start; offset < bounds.End && byOffset[offset] <= epoch; offset++ {
			want = backend.EpochEnd{Epoch: byOffset[offset], Offset: offset + 1}
		}
		if epoch < current {
			require.Equal(h, want, h.epochEnd(p, epoch), "EpochEnd(%d)", epoch)
		}
	}
}

// storeInEpoch appends batches of two records, and adds their epoch to byOffset.
func (h *harness) storeInEpoch(p backend.Partition, batches int, byOffset []int32) []int32 {
	epoch := h.Backend.LeaderEpoch(p.Topic)
	for range batches {
		h.store(p, recordtest.Values("a", "b"))
		byOffset = append(byOffset, epoch, epoch)
	}
	return byOffset
}

func freshEpoch(h *harness) {
	p := h.log("t")
	require.Zero(h, h.Backend.LeaderEpoch(p.Topic))
	h.requireEpochs(p, nil)
	h.requireEpochs(p, h.storeInEpoch(p, 2, nil))
	_, err := h.Backend.EpochAt(h.Context(), p, 5)
	require.ErrorIs(h, err, backend.ErrOffsetOutOfRange)
	_, err = h.Backend.EpochEnd(h.Context(), backend.Partition{Topic: p.Topic, Index: 1}, 0)
	require.ErrorIs(h, err, backend.ErrUnknownPartition)
	if h.Reopen != nil {
		h.Backend = h.Reopen()
		later := h.log("later")
		h.requireEpochs(later, nil)
		h.requireEpochs(later, h.storeInEpoch(later, 2, nil))
	}
}

func epochHistory(h *harness) {
	p := h.log("t", "retention.ms", "-1")
	byOffset := h.storeInEpoch(p, 3, nil)
	// Restart before each round. One round appends nothing, so its epoch has no records.
	for i, batches := range []int{2, 0, 1, 3} {
		again := []func() backend.Backend{h.Reopen, h.Crash}[i%2]
		if again == nil {
			continue
		}
		before := h.Backend.LeaderEpoch(p.Topic)
		h.Backend = again()
		require.GreaterOrEqual(h, h.Backend.LeaderEpoch(p.Topic), before)
		h.requireEpochs(p, byOffset)
		byOffset = h.storeInEpoch(p, batches, byOffset)
	}
	for start := int64(0); start <= int64(len(byOffset)); start += 3 {
		_, err := h.Backend.DeleteRecords(h.Context(), p, start)
		require.NoError(h, err)
		h.requireEpochs(p, byOffset)
	}
}

// epochAfterRestore restores one backup twice. Each time, the new epoch must exceed those that were served after the
// backup was taken, although the backup has no record of them.
func epochAfterRestore(h *harness) {
	if h.Backup == nil || h.Reopen == nil {
		h.Skip("this backend cannot be restored")
	}
	p := h.log("t", "retention.ms", "-1")
	saved := h.storeInEpoch(p, 2, nil)
	var restore func() backend.Backend
	h.Backend, restore = h.Backup()
	for range 2 {
		h.storeInEpoch(p, 1, nil)
		h.Backend = h.Reopen()
		h.storeInEpoch(p, 1, nil)
		seen := h.Backend.LeaderEpoch(p.Topic)

		h.Backend = restore()
		require.Greater(h, h.Backend.LeaderEpoch(p.Topic), seen)
		h.requireEpochs(p, h.storeInEpoch(p, 5, saved))
		require.Equal(h, backend.EpochEnd{Offset: 4}, h.epochEnd(p, seen), "where a consumer of the lost records goes back to")
	}
}
