package outcome

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/errcode"
	"github.com/iggykafka/gateway/core/security"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// A backend wraps the cause of an unknown outcome, and the cause can decide the error code.
func TestUnknownOutcomeIsNeverRefused(t *testing.T) {
	causes := []error{
		errors.New("unexpected"), context.Canceled, context.DeadlineExceeded,
		backend.ErrStorage, backend.ErrUnavailable, backend.ErrNotController, backend.ErrNotLeader,
	}
	for name, code := range map[string]func(error) int16{"topics": errcode.ForTopics, "offsets": errcode.ForOffsets, "log": errcode.ForPartition} {
		for _, cause := range causes {
			err := fmt.Errorf("%w: %w", backend.ErrOutcomeUnknown, cause)
			assert.Equal(t, security.ChangeUnknown, Of(code(err)), "%s: %v", name, err)
		}
	}
}

func TestOutcomeOfSeveralParts(t *testing.T) {
	refused, unknown := errcode.ForTopics(backend.ErrTopicExists), errcode.ForTopics(backend.ErrOutcomeUnknown)
	assert.Equal(t, security.ChangeRefused, Of(refused))
	assert.Equal(t, security.ChangeUnknown, Of(refused, unknown))
	assert.Equal(t, security.ChangeMade, Of(refused, unknown, 0))
	assert.Equal(t, security.ChangeUnknown, Of())
}
