package embedded

import (
	"context"
	"errors"
	"fmt"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
)

// Create creates an empty store, for a gateway with Config.MustExist. If the directory has a store,
// even a damaged one, it fails and changes nothing. If Create is interrupted, it can be run again.
func Create(ctx context.Context, cfg Config, opts Options) error {
	if err := cfg.Validate(); err != nil {
		return err
	}
	cfg.Sync, cfg.MustExist = true, false
	s := New(cfg, noConfigs{}, opts)
	if err := s.dir.Acquire(); err != nil {
		return err
	}
	defer s.abandon() // closes whatever is still open, and unlocks the directory

	// Create a store only if a start with MustExist would find none. To find out, run that start's check.
	s.dir.MustExist = true
	_, err := s.metaOpener().Check(s.dir.Join(volume.MetaDir))
	s.dir.MustExist = false
	switch {
	case err == nil:
		return fmt.Errorf("storage.dir %s already contains a store; nothing has been changed", cfg.Dir)
	case !errors.Is(err, volume.ErrNoStore):
		return s.dir.Unreadable(err)
	}

	if err := s.recoverState(ctx); err != nil {
		return err
	}
	err = errors.Join(s.meta.Failure(), s.shutDown())
	s.meta = nil // so that abandon does not close it again
	if err != nil {
		return s.dir.Unusable(err)
	}
	return nil
}
