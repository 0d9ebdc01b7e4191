//go:build linux || darwin

package jsondoc

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/stretchr/testify/require"
)

func TestPausesRejectNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, err := Compile("test:///schema", documents(`{"items":{"format":"pause"}}`), func(c *jsonschema.Compiler) {
			c.AssertFormat()
			c.RegisterFormat(&jsonschema.Format{Name: "pause", Validate: func(any) error {
				time.Sleep(timeLimit)
				return nil
			}})
		})
		require.NoError(t, err)
		require.NoError(t, s.Validate(t.Context(), make([]any, 3*stepsPerClockReading)))
	})
}
