package recovery

import (
	"strings"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/storeerr"
)

// A torn file has bytes, but no record. Those bytes can include values that compaction is meant to erase later. So
// the file is moved to the quarantine, which is then the only place that an operator has to clear.
//
// It gets there in two steps. Recovery renames it in its directory, which needs no space and frees the segment's
// name. Only once the partition's new checkpoint is durable does it move on. Until then the metadata names the
// segment, and a repeated recovery would report it as missing if it found no trace of it.

// tornSuffix is added to the name of a torn file.
const tornSuffix = ".torn"

// beforeTearing returns the name that a file had as a segment. A number follows the suffix if that name was taken.
func beforeTearing(name string) (_ string, torn bool) {
	before, number, torn := strings.Cut(name, tornSuffix)
	if !torn || strings.Trim(number, ".0123456789") != "" {
		return name, false
	}
	return before, true
}

// wasSetAside reports whether an earlier recovery has found no record in the active segment and renamed its
// file, but has ended before it saved a checkpoint.
func (r *recovery) wasSetAside(base int64) bool {
	return base == r.state.Active && r.state.Size == 0 && r.Dir.FS.Exists(r.path(base)+tornSuffix)
}

// quarantineTorn is the second step. It also takes the files that earlier releases have left.
func (l *Loader) quarantineTorn() {
	for _, stored := range l.withTornFiles {
		if l.Meta.Failure() != nil || stored.p.Err() != nil { // there is no checkpoint
			continue
		}
		for _, path := range stored.torn {
			if err := l.Dir.Quarantine.Move(path); err != nil {
				l.Dir.Log.Warn("cannot move a torn file to the quarantine; will retry at the next start", zap.String("file", path), storeerr.Field(err))
			}
		}
	}
}
