package users

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/sasl"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/util/filewatch"
	"github.com/iggykafka/gateway/security/internal/revocation"
	"github.com/iggykafka/gateway/security/plain"
	"github.com/iggykafka/gateway/security/scram"
)

func TestOnlyALastingDeletionEndsSessions(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "users")
	alice := func(password string) string {
		salt := []byte("salt")
		salted, err := pbkdf2.Key(sha256.New, password, salt, 4096, sha256.Size)
		require.NoError(t, err)
		return FormatLine("alice", security.ScramSHA256, security.NewScramCredential(security.ScramSHA256, salted, salt, 4096))
	}
	require.NoError(t, os.WriteFile(path, []byte(alice("one")), 0o600))
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{UsersFile: path}, nil, zap.NewNop())
		require.NoError(t, s.watchFile(&filewatch.Watch{}))
		s.watch.Stop() // the test polls
		replace := func(content string, wait time.Duration) {
			require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
			require.NoError(t, os.Chtimes(path, time.Unix(1, 0), time.Unix(1, 0)))
			s.poll(time.Now())
			time.Sleep(wait)
		}
		logIn := func(password string) *sasl.Login {
			exchange := plain.New(plain.Checked(scram.NewPasswords(s, nil))).Begin(security.Requester{})
			_, login, err := exchange.Next(t.Context(), []byte("\x00alice\x00"+password))
			require.NoError(t, err)
			return login
		}
		busy, idle := logIn("one"), logIn("one")
		replace(alice("two"), time.Hour)
		replace(alice("six"), time.Hour)
		logIn("six") // although the file has the same size and time
		require.False(t, busy.Revoked(), "a changed password")
		replace("invalid", time.Hour)
		require.False(t, busy.Revoked(), "a reload that fails")
		replace("", revocation.Grace-1)
		replace(alice("one"), time.Hour)
		require.False(t, busy.Revoked(), "a user who is created again")

		replace("", revocation.Grace-1)
		require.False(t, busy.Revoked())
		time.Sleep(time.Nanosecond)
		require.True(t, busy.Revoked())
		replace(alice("new"), 0)
		require.True(t, idle.Revoked(), "the name is somebody else's now")
		require.False(t, logIn("new").Revoked())
	})
}
