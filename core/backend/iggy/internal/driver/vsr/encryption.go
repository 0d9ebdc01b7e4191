package vsr

import (
	"context"
	"crypto/rand"

	ierror "github.com/apache/iggy/foreign/go/errors"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
)

// Encrypted implements driver.Encryption.
func (d server010) Encrypted(ctx context.Context, stream string) (bool, error) {
	if err := checkNames(stream); err != nil {
		return false, err
	}
	return lookUp(ctx, d.Driver, pool.NameGetStream, codec.GetStream(stream), codec.DecodeStreamEncrypted, ierror.ErrStreamIdNotFound)
}

// EnsureEncryptedStream implements driver.Encryption. The server keeps the key, so the driver need not.
func (d server010) EnsureEncryptedStream(ctx context.Context, name string) error {
	if err := checkNames(name); err != nil {
		return err
	}
	var key [codec.StreamKeySize]byte
	_, _ = rand.Read(key[:]) // never fails
	if err := d.change(ctx, pool.NameCreateStream, codec.CreateEncryptedStream(name, key), 0); driver.Code(err) != ierror.StreamNameAlreadyExistsCode {
		return err
	}
	return nil
}
