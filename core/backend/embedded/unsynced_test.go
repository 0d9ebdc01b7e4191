package embedded_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/storage"
	"github.com/iggykafka/gateway/internal/storage/entrysync"
)

// metadataBox is a store with an offset, a group's state and an entry. fresh has no offset yet.
type metadataBox struct {
	*volumeBox
	known, fresh backend.Partition
}

func newMetadataBox(t *testing.T, v *volumeBox) metadataBox {
	b := metadataBox{v, newTopic(v.box, "known"), newTopic(v.box, "fresh")}
	require.NoError(t, b.commitTo("group", 7, b.known))
	require.NoError(t, v.store.SaveGroup(t.Context(), "saved", []byte("old")))
	require.NoError(t, b.setEntry([]byte("old")))
	return b
}

func (b metadataBox) commitTo(group string, offset int64, ps ...backend.Partition) error {
	var commits []backend.Commit
	for _, p := range ps {
		commits = append(commits, backend.Commit{Partition: p, CommittedOffset: backend.CommittedOffset{Offset: offset}})
	}
	return b.store.CommitOffsets(b.Context(), group, commits)
}

func (b metadataBox) commitWithEntry(offset int64, entry *storage.AttachedEntry) error {
	commit := backend.Commit{Partition: b.known, CommittedOffset: backend.CommittedOffset{Offset: offset}}
	return b.store.CommitOffsets(storage.WithAttachedEntry(b.Context(), entry), "group", []backend.Commit{commit})
}

func (b metadataBox) setEntry(value []byte) error {
	return b.store.ChangeEntries(b.Context(), "kind", map[string][]byte{"name": value})
}

// shown returns the result of every call that reads offsets, groups or entries.
func (b metadataBox) shown() (text string) {
	add := func(result any, err error) {
		assert.NoError(b, err)
		text += fmt.Sprintln(result)
	}
	add(b.store.FetchOffsets(b.Context(), "group", nil))
	add(b.store.FetchOffsets(b.Context(), "group", []backend.Partition{b.known, b.fresh}))
	add(b.store.OffsetGroups(b.Context()))
	add(b.store.Entries(b.Context(), "kind"))
	assert.NoError(b, b.store.EachGroup(b.Context(), func(group string, state []byte) error {
		add(group+"="+string(state), nil)
		return nil
	}))
	return text
}

// holdSyncs makes each sync of the metadata wait for its outcome from the returned channel.
func (b metadataBox) holdSyncs() chan<- error {
	outcomes := make(chan error)
	b.inject(func(op errorfs.Op) error {
		if !isSync(op) || !strings.Contains(op.Path, "meta") {
			return nil
		}
		return <-outcomes
	})
	return outcomes
}

func TestMetadataIsShownAndAcknowledgedOnlyOnceItIsSynced(t *testing.T) {
	t.Parallel()
	changes := map[string]func(metadataBox) error{
		"a commit":         func(b metadataBox) error { return b.commitTo("group", 8, b.known, b.fresh) },
		"a new group":      func(b metadataBox) error { return b.commitTo("other", 8, b.known) },
		"a deleted offset": func(b metadataBox) error { return b.commitTo("group", -1, b.known) },
		"deleted offsets":  func(b metadataBox) error { return b.store.DeleteOffsets(b.Context(), "group") },
		"a deleted topic":  func(b metadataBox) error { return b.store.DeleteTopic(b.Context(), b.known.Topic) },
		"a group's state":  func(b metadataBox) error { return b.store.SaveGroup(b.Context(), "saved", []byte("new")) },
		"a deleted state":  func(b metadataBox) error { return b.store.SaveGroup(b.Context(), "saved", nil) },
		"an entry":         func(b metadataBox) error { return b.setEntry([]byte("new")) },
		"a deleted entry":  func(b metadataBox) error { return b.setEntry(nil) },
		"a commit with an attached entry": func(b metadataBox) error {
			return b.commitWithEntry(8, &storage.AttachedEntry{Kind: "kind", Name: "name"})
		},
		"an expired offset": func(b metadataBox) error {
			_, err := b.store.ExpireOffsets(b.Context(), "group", time.Now().Add(time.Hour), nil)
			return err
		},
	}
	for name, change := range changes {
		for _, outcome := range []error{nil, syscall.EIO} {
			onVolume(t, fmt.Sprint(name, ", sync error ", outcome), true, func(t *testing.T, v *volumeBox) {
				b := newMetadataBox(t, v)
				before := b.shown()
				outcomes := b.holdSyncs()
				result := make(chan error, 1)
				go func() { result <- change(b) }()
				synctest.Wait()
				assert.Equal(t, before, b.shown())
				assert.Empty(t, result)

				outcomes <- outcome
				close(outcomes)
				require.ErrorIs(t, <-result, outcome)
				after := b.shown()
				assert.Equal(t, outcome != nil, before == after, after)
				v.mend()
				v.remount()
				assert.Equal(t, after, b.shown())
			})
		}
	}
}

func TestAttachedEntrySharesTheFateOfItsOffsets(t *testing.T) {
	t.Parallel()
	for _, outcome := range []error{nil, syscall.EIO} {
		onVolume(t, fmt.Sprint("sync error ", outcome), true, func(t *testing.T, v *volumeBox) {
			b := newMetadataBox(t, v)
			entry := &storage.AttachedEntry{Kind: "kind", Name: "name", Value: []byte("new")}
			outcomes, result := b.holdSyncs(), make(chan error, 1)
			go func() { result <- b.commitWithEntry(8, entry) }()
			outcomes <- outcome
			synctest.Wait()
			assert.Len(t, result, 1, "one sync covers both")
			close(outcomes)
			require.ErrorIs(t, <-result, outcome)
			assert.Equal(t, outcome == nil, entry.Stored)

			v.mend()
			v.remount()
			offsets, err := v.store.FetchOffsets(t.Context(), "group", nil)
			require.NoError(t, err)
			entries, err := v.store.Entries(t.Context(), "kind")
			require.NoError(t, err)
			assert.Equal(t, entry.Stored, offsets[b.known].Offset == 8)
			assert.Equal(t, entry.Stored, string(entries["name"]) == "new")
		})
	}
}

func TestRepeatedDeletionWaitsForTheFirstOnesSync(t *testing.T) {
	t.Parallel()
	for _, outcome := range []error{nil, syscall.EIO} {
		onVolume(t, fmt.Sprint("sync error ", outcome), true, func(t *testing.T, v *volumeBox) {
			outcomes, results := newMetadataBox(t, v).holdSyncs(), make(chan error, 2)
			for range 2 {
				go func() { results <- v.store.DeleteOffsets(t.Context(), "group") }()
				synctest.Wait()
			}
			assert.Empty(t, results)
			outcomes <- outcome
			close(outcomes)
			assert.ErrorIs(t, <-results, outcome)
			assert.ErrorIs(t, <-results, outcome)
		})
	}
}

func TestSyncShowsExactlyTheCommitsThatItCovers(t *testing.T) {
	t.Parallel()
	onVolume(t, "one commit, then two that share a sync", true, func(t *testing.T, v *volumeBox) {
		b := newMetadataBox(t, v)
		outcomes := b.holdSyncs()
		var commits sync.WaitGroup
		defer commits.Wait()
		defer close(outcomes)
		for _, group := range []string{"a", "b", "c"} {
			commits.Go(func() { assert.NoError(t, b.commitTo(group, 1, b.known)) })
			synctest.Wait()
		}
		for _, want := range [][]string{{"a", "group"}, {"a", "b", "c", "group"}} {
			outcomes <- nil
			synctest.Wait()
			groups, err := v.store.OffsetGroups(t.Context())
			assert.NoError(t, err)
			assert.Equal(t, want, groups)
		}
	})
}

// ACLs, users and quotas are served from such a copy, which a restart must not change.
func TestCopyOfEntriesGetsAFailedChangeThatRecoveryHasKept(t *testing.T) {
	t.Parallel()
	onVolume(t, "one sync fails", true, func(t *testing.T, v *volumeBox) {
		b := newMetadataBox(t, v)
		var copied atomic.Value
		reader := entrysync.New(v.store, "kind", func(ctx context.Context) error {
			entries, err := v.store.Entries(ctx, "kind")
			copied.Store(string(entries["name"]))
			return err
		})
		defer reader.Close()
		require.NoError(t, reader.Load(t.Context()))

		outcomes := b.holdSyncs()
		go func() { outcomes <- syscall.EIO; close(outcomes) }()
		err := b.setEntry([]byte("new"))
		require.ErrorIs(t, err, backend.ErrOutcomeUnknown)
		require.NotErrorIs(t, b.setEntry([]byte("rejected")), backend.ErrOutcomeUnknown)
		reader.Ended(err)
		v.wait(time.Minute)
		require.Equal(t, "new", copied.Load())
	})
}

func TestReopeningShowsNoCommitThatItCannotSync(t *testing.T) {
	t.Parallel()
	onVolume(t, "only the probe's syncs succeed", true, func(t *testing.T, v *volumeBox) {
		b := newMetadataBox(t, v)
		v.inject(func(op errorfs.Op) error {
			if isSync(op) && strings.Contains(op.Path, "meta") {
				return syscall.EIO
			}
			return nil
		})
		require.Error(t, b.commitTo("group", 8, b.known))
		v.wait(10 * time.Second)
		offsets, err := v.store.FetchOffsets(t.Context(), "group", nil)
		require.ErrorIs(t, err, backend.ErrUnavailable, "shown: %v", offsets)

		v.mend()
		v.wait(time.Minute)
		require.NoError(t, v.health())
		shown := b.shown()
		v.remount()
		require.Equal(t, shown, b.shown())
	})
}
