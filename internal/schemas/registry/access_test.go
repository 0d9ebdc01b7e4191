package registry

import (
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/embedded/embeddedtest"
	"github.com/iggykafka/gateway/core/sasl"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/schemas/registry/rest"
	"github.com/iggykafka/gateway/internal/schemas/registry/store"
)

// grants is an authorizer with permissions such as "READ orders".
type grants struct {
	security.Authorizer
	all []string
}

func (g grants) Authorize(_ context.Context, _ security.Requester, op kmsg.ACLOperation, on security.Resource) bool {
	return on.Type == kmsg.ACLResourceTypeTopic && slices.Contains(g.all, op.String()+" "+on.Name)
}

func TestSubjectsHaveTheACLsOfTheirTopics(t *testing.T) {
	topic := store.Topic{Backend: store.Guard(embeddedtest.Open(t), zap.NewNop())}
	state := store.New(topic, topic, zap.NewNop())
	api := rest.New(state, zap.NewNop())
	register := func(subject, references string, permissions ...string) int {
		r := httptest.NewRequest("POST", "/subjects/"+subject+"/versions", strings.NewReader(`{"schema":"\"int\"","references":[`+references+`]}`))
		r.Header.Set("Content-Type", "application/json")
		w := httptest.NewRecorder()
		policy{authorizer: grants{all: permissions}, outdated: state.Closed}.guard(api).ServeHTTP(w, r)
		return w.Code
	}
	for subject, topic := range map[string]string{"bills-value": "bills", "bills-key": "bills", "bills": "_schemas", "-key": "_schemas"} {
		for _, granted := range []string{"bills", "_schemas"} {
			require.Equal(t, granted == topic, register(subject, "", "WRITE "+granted) == http.StatusOK, "%s with %s", subject, granted)
		}
	}

	const toBills = `{"name":"b","subject":":.:bills-value","version":1}`
	require.Equal(t, http.StatusForbidden, register("orders-value", toBills, "WRITE orders", "READ _schemas"))
	require.Equal(t, http.StatusOK, register("orders-value", toBills, "WRITE orders", "READ bills"))
	require.Equal(t, http.StatusOK, register("orders-key", toBills, "WRITE orders", "WRITE bills"))
	require.Equal(t, http.StatusOK, register("orders-value", toBills, "WRITE orders"), "a producer still finds its version")

	require.NoError(t, state.Close(t.Context()))
	require.Equal(t, http.StatusInternalServerError, register("orders-value", ""), "the ACLs may be outdated")
}

// tokenIsUser is a mechanism whose tokens are user names.
type tokenIsUser struct{ sasl.Mechanism }

func (tokenIsUser) User(token []byte) string { return string(token) }

func TestBearerNamesTheUserForTheLoginLimiter(t *testing.T) {
	var namer sasl.UserNamer = bearer{Mechanism: tokenIsUser{}}
	require.Equal(t, "alice", namer.User([]byte("alice")))
	require.Empty(t, bearer{}.User([]byte("alice")), "a plugin's mechanism need not name users")
}
