package wal

import (
	"time"
)

// The sync of a file that has grown also waits for the file system's journal, which doubles the time of a
// small commit. So a commit that makes its file grow adds zeros, which the next ones overwrite. Reserving
// the blocks would not do, because the first write to each still goes through the journal.
//
// Reusing an old file would save writing the zeros. But it would keep values that compaction has erased,
// and its old bytes in an interrupted group would look like damage.

const (
	// preparedGroups is how many commits of the usual size one addition of zeros lasts for. It adds at most
	// maxPrepared bytes.
	preparedGroups = 128
	maxPrepared    = 1 << 20
	// largeGroup is the usual size from which the zeros cost a typical network volume more than they save.
	largeGroup = 128 << 10
)

var zeros [maxPrepared]byte

// preparer decides how many zeros are worth writing.
type preparer struct {
	usual  int64         // the moving average of the groups' sizes
	perMiB time.Duration // the time to write 1 MiB; one slow write raises it only in part
}

// observe updates the estimates after a commit. group is the size of its group, and prepared the number of zeros that
// it has added.
func (p *preparer) observe(group, prepared int64, took time.Duration) {
	p.usual += (group - p.usual) / 8
	p.perMiB -= p.perMiB / 1024 // so that one slow write does not end the attempts
	if written := group + prepared; written >= maxPrepared/2 {
		perMiB := took << 20 / time.Duration(written)
		p.perMiB = min(perMiB, max(p.perMiB*5/4, perMiB/2))
	}
}

// ahead returns the number of zeros to add, or 0 if they are not worth it. Zeros double the bytes that are written
// for each commit, and save it about 1.5 times pageSync, the time to sync one page. So they pay only for small
// commits. Commits grow when the volume gets busy, so a volume near its limit writes no zeros.
func (p *preparer) ahead(pageSync time.Duration) int64 {
	if p.usual >= largeGroup || p.perMiB*time.Duration(p.usual)>>20 > pageSync*3/2 {
		return 0
	}
	return min(preparedGroups*p.usual, maxPrepared)
}

// zerosToAdd returns how many zeros a commit adds to the end of the open file; writing is held.
func (l *Log) zerosToAdd(f *file) int64 {
	wanted := min(l.preparer.ahead(l.fs.Saturation.PageSyncs().Fastest), l.opts.MaxBytes/64)
	left := f.prepared - f.size
	switch {
	case f.synced == 0: // a store that is nearly idle has one group in each file
		return 0
	case left < 0:
		return wanted
	case f.witnessed == f.synced:
		// The last commit has renamed the witness (witness.go). The new name is stored only by a sync that goes
		// through the journal, so make the file grow, by one byte if need be. With an outdated witness, the loss of
		// all groups that have overwritten zeros could look like a crash.
		return max(wanted-left, 1)
	}
	return 0
}

// writeGroup adds a group to the open file, whose size already counts it, and syncs that; writing is held.
func (l *Log) writeGroup(f *file, group []byte) error {
	began := time.Now()
	if _, err := l.out.Write(group); err != nil {
		return err
	}
	end := max(f.size, f.prepared)
	ahead := l.zerosToAdd(f)
	if ahead > 0 {
		if _, err := l.out.WriteAt(zeros[:ahead], end); err != nil {
			return err
		}
		f.prepared = end + ahead
	}
	if err := l.out.SyncData(); err != nil {
		return err
	}
	l.preparer.observe(int64(len(group)), ahead, time.Since(began))
	return nil
}
