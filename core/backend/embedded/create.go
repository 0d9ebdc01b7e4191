package embedded

import (
	"context"
	"errors"
	"fmt"
)

// Create creates an empty store, for a gateway with Config.MustExist. If the directory has a store,
// even a damaged one, it fails and changes nothing. If Create is interrupted, it can be run again.
func Create(ctx context.Context, cfg Config, opts Options) error {
	if err := cfg.Validate(); err != nil {
		return err
	}
	cfg.Sync, cfg.MustExist = true, false
	s := New(cfg, noConfigs{}, opts)
	if err := s.dir.acquire(); err != nil {
		return err
	}
	defer s.abandon() // closes whatever is still open, and unlocks the directory

	// Create exactly where a start with MustExist would find no store.
	s.dir.mustExist = true
	_, err := s.metaOpener().checkMeta(s.dir.fs.PathJoin(s.dir.path, metaDir))
	s.dir.mustExist = false
	switch {
	case err == nil:
		return fmt.Errorf("storage.dir %s already contains a store; nothing has been changed", cfg.Dir)
	case !errors.Is(err, errNoStore):
		return s.dir.unreadable(err)
	}

	if err := s.recoverState(ctx); err != nil {
		return err
	}
	err = errors.Join(s.meta.failure(), s.shutDown())
	s.meta = nil // so that abandon does not close it again
	if err != nil {
		return s.dir.unusable(err)
	}
	return nil
}
