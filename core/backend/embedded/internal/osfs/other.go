//go:build !linux

package osfs

import "github.com/cockroachdb/pebble/v2/vfs"

func wrap(f vfs.File, err error) (vfs.File, error) { return f, err }
