package console

import (
	"context"
	"net/http"
	"net/http/httptest"
	"regexp"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/admin/console"
	"github.com/iggykafka/gateway/core/backend"
)

// number is how many topics there are.
var number = regexp.MustCompile(`<strong>\d+</strong> <span>topics`)

// silent is a store that has not yet noticed that its server has stopped responding.
type silent struct{ console.Store }

func (silent) LogDir(ctx context.Context) (backend.LogDir, error) {
	<-ctx.Done()
	return backend.LogDir{}, ctx.Err()
}

// The overview waits only briefly, and shows what is known without a response.
func TestTheStoreIsSilent(t *testing.T) {
	t.Parallel()
	s := demoSources(t)
	topics := number.FindString(get(t, s, "/console/").Body.String())
	s.Store = silent{s.Store}
	var answer *httptest.ResponseRecorder
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		answer = get(t, s, "/console/")
		require.Equal(t, time.Second, time.Since(began))
	})
	require.Equal(t, http.StatusOK, answer.Code)
	require.Contains(t, answer.Body.String(), "took longer than 1s to respond")
	require.Equal(t, topics, number.FindString(answer.Body.String()))
}
