package sasl_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/sasl"
	"github.com/iggykafka/gateway/core/security"
)

// revocable is a mechanism that accepts every token.
type revocable struct{ deleted bool }

func (*revocable) Name() string { return "WORDS" }

func (r *revocable) Begin(security.Requester) sasl.Exchange { return r }

func (r *revocable) Next(context.Context, []byte) ([]byte, *sasl.Login, error) {
	return nil, &sasl.Login{Principal: security.User("alice"), Revoked: func() bool { return r.deleted }}, nil
}

func TestRevokedSessionAdmitsNothing(t *testing.T) {
	t.Parallel()
	mechanism := new(revocable)
	sasls, err := sasl.New(sasl.DefaultConfig(), []sasl.Mechanism{mechanism}, nil, nil)
	require.NoError(t, err)
	s := sasls.Session(client, nil)
	login(t, s, "any")
	require.NoError(t, s.Admit(metadata, 13, "app"))
	mechanism.deleted = true
	require.ErrorContains(t, s.Admit(metadata, 13, "app"), "has been deleted")
}
