package volume

import (
	"errors"
	"io/fs"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/osfs"
)

// Reserved returns the space that a file takes beyond its end. XFS reserves up to the size of a growing file
// again, and keeps that for minutes while the file is open.
func (v *FS) Reserved(path string) int64 {
	if held, ok := v.FS.(osfs.Dir); ok {
		return held.Reserved(path)
	}
	return 0
}

// ReleaseReserved frees that space, by truncating the file to its own length. It must not grow meanwhile.
func (v *FS) ReleaseReserved(path string) error {
	held, ok := v.FS.(osfs.Dir)
	if !ok {
		return nil
	}
	info, err := held.Stat(path)
	if err == nil {
		err = held.Truncate(path, info.Size())
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
