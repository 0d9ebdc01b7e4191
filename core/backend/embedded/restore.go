package embedded

import (
	"io"
	"time"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/backup"
	"github.com/iggykafka/gateway/internal/storage/archive"
)

// Restored is the result of Restore.
type Restored struct {
	// Moment is the instant at which the backup was taken.
	Moment           time.Time
	Topics, Segments int

	_ struct{} // forbids unkeyed literals, so that fields can be added
}

// Restore creates a store from an archive of the command "storage backup". If the directory has a store,
// even a damaged one, it fails and changes nothing. An archive that is damaged or cannot be read leaves
// no store. If Restore is interrupted, it can be run again.
func Restore(from io.Reader, cfg Config, opts Options) (Restored, error) {
	if err := cfg.Validate(); err != nil {
		return Restored{}, err
	}
	r, err := archive.NewReader(from)
	if err != nil {
		return Restored{}, err
	}
	cfg.MustExist = false
	s := New(cfg, noConfigs{}, opts)
	if err := backup.Restore(s.metaOpener(), r); err != nil {
		return Restored{}, err
	}
	return Restored{Moment: r.Manifest.Moment, Topics: r.Manifest.Topics, Segments: r.Manifest.Segments}, nil
}
