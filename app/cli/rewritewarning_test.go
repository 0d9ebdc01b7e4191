package cli_test

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app/cli"
	"github.com/iggykafka/gateway/app/gatewaytest"
)

func TestAlterSaysWhatRewritingTakesFromNativeClients(t *testing.T) {
	t.Parallel()
	addr := gatewaytest.Start(t)
	mustExecute(t, "topics create t --set cleanup.policy=compact -b "+addr)
	mustExecute(t, "topics alter t --set iggy.rewrite=false -b "+addr) // fails if there is a warning
	for _, flags := range []string{"--set iggy.rewrite=TRUE --dry-run", "--set iggy.rewrite=true"} {
		var errs bytes.Buffer
		args := strings.Fields("topics alter t -b " + addr + " " + flags)
		require.NoError(t, cli.RunWithInput(t.Context(), args, nil, strings.NewReader(""), io.Discard, &errs))
		require.Contains(t, errs.String(), "native Iggy consumers", flags)
	}
}
