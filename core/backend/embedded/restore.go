package embedded

import (
	"io"
	"time"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/backup"
	"github.com/iggykafka/gateway/internal/storage/archive"
)

// Restore creates a store from an archive of the command "storage backup". If the directory has a store,
// even a damaged one, it fails and changes nothing. An archive that is damaged or cannot be read leaves
// no store. If Restore is interrupted, it can be run again. It returns the archive's description.
func Restore(from io.Reader, cfg Config, opts Options) (archive.Manifest, error) {
	return RestoreFenced(from, cfg, opts, nil)
}

// RestoreFenced is Restore for a store whose clients may still be running. Their transactions cannot commit, their
// groups return to the committed offsets, and the schema registry skips IDs. fence rewrites the saved state of a
// transactional ID: pass Fence of package internal/transactions/host. With nil, no client is fenced.
func RestoreFenced(from io.Reader, cfg Config, opts Options, fence func(saved []byte, now time.Time) []byte) (none archive.Manifest, _ error) {
	if err := cfg.Validate(); err != nil {
		return none, err
	}
	r, err := archive.NewReader(from)
	if err != nil {
		return none, err
	}
	cfg.MustExist = false
	s := New(cfg, noConfigs{}, opts)
	keys := backup.NewRewriter(fence, s.opts.Now())
	if err := backup.Restore(s.metaOpener(), r, keys); err != nil {
		return none, err
	}
	r.Manifest.LeaderEpoch = keys.LeaderEpoch()
	return r.Manifest, nil
}
