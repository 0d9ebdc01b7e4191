package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

func TestPingSpeaksEachProtocol(t *testing.T) {
	iggytest.EachOf(t, []iggytest.Version{iggytest.V08, iggytest.V09, iggytest.V010}, func(t *testing.T, start iggytest.Start) {
		require.NoError(t, pingIggy(start(t).Address()))
	})
}
