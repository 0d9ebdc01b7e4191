package app

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/scaleout/peer/peertest"
)

// The controller still has the old value, so only the gateway with the new one keeps a third from starting.
func TestDoctorNamesARequiredSettingThatIsChanging(t *testing.T) {
	t.Parallel()
	address := iggytest.StandIn(t).Address()
	dialProgram(t, activeGateway(t, address, 1, peertest.Secret, gateway.Plugins()))
	changed := activeGateway(t, address, 2, peertest.Secret, gateway.Plugins())
	changed.args = append(changed.args, "--authorization.authorizer=acls", "--iggy.accept_changes=authorization.authorizer")
	dialProgram(t, changed)

	var out strings.Builder
	doctor := activeGateway(t, address, 3, peertest.Secret, gateway.Plugins())
	doctor.args, doctor.out, doctor.err = append([]string{"doctor"}, doctor.args...), &out, &out
	doctor.run(t.Context())
	require.Regexp(t, `settings differ from those of gateway 2: authorization.authorizer is "none" here and "acls" there\s+(\S+\s+)?`+
		`this gateway does not start beside that one, so correct them or see iggy.accept_changes`, out.String())
}
