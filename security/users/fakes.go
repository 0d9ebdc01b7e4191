package users

import (
	"context"
	"crypto/rand"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/internal/storage/format"
)

// SCRAM sends a user's salt before the client has proved anything. To hide which users exist,
// package scram sends a fake salt for an unknown user, derived from the name and a secret. A real
// salt does not change, so the fake one must also be the same after a restart and on every gateway.
// This file therefore keeps the secret in the backend, next to the credentials.

// fakeSecretEntry is the key of the secret in the backend's key-value store. It
// cannot collide with the key of a credential, which always contains a "/".
const fakeSecretEntry = format.SCRAMSecret

// fakeSecretSize is the length of the secret, in bytes.
const fakeSecretSize = 64

// ScramFakeSecret implements security.ScramFakes. It returns nil until a secret has been loaded or
// created. A gateway that runs alone creates the secret only when it has a users file or a stored
// credential.
func (s *Store) ScramFakeSecret() []byte {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.fakeSecret
}

// extractFakeSecret moves the secret from the loaded entries to s.fakeSecret.
func (s *Store) extractFakeSecret(stored map[string][]byte) {
	if secret := stored[fakeSecretEntry]; len(secret) == fakeSecretSize {
		s.fakeSecret = slices.Clone(secret)
	}
	delete(stored, fakeSecretEntry)
}

// ensureFakeSecret returns the secret. If there is none yet, it generates one and adds it to
// changes, the entries that the caller is about to store. No other change may run concurrently.
func (s *Store) ensureFakeSecret(changes map[string][]byte) []byte {
	if secret := s.ScramFakeSecret(); secret != nil {
		return secret
	}
	secret := make([]byte, fakeSecretSize)
	rand.Read(secret) // it never fails
	changes[fakeSecretEntry] = secret
	return secret
}

// shareFakeSecret creates the secret in a deployment with several active gateways. It runs only in the
// gateway that becomes their controller, so that gateways which start together do not each store
// their own. It creates the secret even if there are no users, because another gateway may have a
// users file. After a failure, the next change of a credential stores a secret.
func (s *Store) shareFakeSecret(ctx context.Context) error {
	if s.ScramFakeSecret() != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	// Every change, even an empty one, also creates and stores the secret if there is none.
	if err := s.AlterScramCredentials(ctx, nil); err != nil {
		s.log.Warn("cannot store the secret for fake SCRAM challenges; a client that compares the challenges of two gateways can learn which users exist", zap.Error(err))
	}
	return nil
}

// storeFakeSecret creates and stores the secret when a gateway that runs alone starts. It does
// nothing if the secret exists, or if there is neither a users file nor a stored credential.
func (s *Store) storeFakeSecret(ctx context.Context) {
	if s.file == "" && len(s.stored) == 0 || s.fakeSecret != nil {
		return
	}
	changes := map[string][]byte{}
	secret := s.ensureFakeSecret(changes)
	if err := s.entries.ChangeEntries(ctx, kind, changes); err != nil {
		s.log.Warn("cannot store the secret for fake SCRAM challenges; a client that compares challenges across a restart can learn which users exist", zap.Error(err))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fakeSecret = secret
}
