package act

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/replication/engine/assess"
)

func TestSetsOfKindsAgreeWithPurposeAndOffsets(t *testing.T) {
	var seen kind
	check := func(purpose assess.Purpose, sameOffsets, inGateway bool) {
		k := kindOf(purpose, sameOffsets, inGateway)
		require.False(t, k.is(seen), "kind %b is returned twice", k)
		seen |= k
		require.Equal(t, purpose == assess.Follow, k.is(following))
		require.Equal(t, purpose != assess.Follow, k.is(ending))
		require.Equal(t, purpose == assess.Finish, k.is(finishing))
		require.Equal(t, sameOffsets, k.is(withMirrors))
		require.Equal(t, sameOffsets && purpose == assess.Follow, k.is(mirroring))
		require.Equal(t, inGateway, k.is(replica))
	}
	for _, purpose := range []assess.Purpose{assess.CopyOnce, assess.Follow, assess.Finish} {
		check(purpose, false, false)
		check(purpose, true, false)
	}
	check(assess.Follow, true, true)
	require.Equal(t, anyKind, seen)
}
