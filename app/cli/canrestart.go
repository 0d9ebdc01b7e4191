package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/iggykafka/gateway/internal/health/restartcheck"
	"github.com/iggykafka/gateway/internal/protocol"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// restartCheckInterval is the pause between the checks of can-restart --wait.
const restartCheckInterval = time.Second

var errRestartUnsafe = errors.New("do not restart an Iggy node now")

func clusterCanRestart(o *options) *cobra.Command {
	c := &cobra.Command{
		Use: "can-restart", Short: "Tell whether a node of the Iggy cluster may be restarted now", Args: none,
		Long: "Tell whether any one node of the Iggy cluster may be restarted now: all nodes respond,\n" +
			"and all replicas are in sync. The exit code is 0 if so, and 1 if not or if that cannot be\n" +
			"checked.",
		Example: "  kafka-gateway cluster can-restart --wait --timeout 10m",
	}
	wait := c.Flags().Bool("wait", false, "repeat the check until a restart is safe, or --timeout has passed")
	c.RunE = func(c *cobra.Command, _ []string) error {
		if o.timeout <= 0 {
			return UsageError{errors.New("--timeout must be above 0")}
		}
		o.runningCommand = c
		return escaped(o.canRestart(c.Context(), c.OutOrStdout(), *wait))
	}
	return c
}

// canRestart prints the last verdict. Each check uses a new client, because a gateway may restart meanwhile.
func (o *options) canRestart(ctx context.Context, out io.Writer, wait bool) error {
	attempt, addresses, err := o.healthSeeds(ctx)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()
	verdict := checkRestart(ctx, attempt, addresses)
	for wait && !verdict.Safe && !verdict.Final && backoff.Sleep(ctx, restartCheckInterval) == nil {
		next := checkRestart(ctx, attempt, addresses)
		if ctx.Err() == nil || next.Safe { // a check that the timeout has cut off says less than the one before
			verdict = next
		}
	}
	if err := o.print(out, restartReport(verdict)); err != nil || verdict.Safe {
		return err
	}
	return errRestartUnsafe
}

func checkRestart(ctx context.Context, attempt *connectionAttempt, addresses []string) restartcheck.Verdict {
	client, err := attempt.connectToFastest(ctx, addresses)
	if err != nil {
		return restartcheck.Verdict{Reasons: []string{fmt.Sprint("no gateway can be asked: ", err)}}
	}
	defer client.Close()
	verdict, err := restartcheck.Field.Ask(ctx, client.SeedBrokers()[0], struct{}{})
	switch {
	case err == nil:
		return verdict
	case errors.Is(err, protocol.ErrNotAnswered):
		return restartcheck.Verdict{Final: true, Reasons: []string{"the broker is no gateway, or too old for this command"}}
	}
	return restartcheck.Verdict{Final: denied(err), Reasons: []string{fmt.Sprint("the gateway does not answer: ", simplifyError(err))}}
}

type restartReport restartcheck.Verdict

func (r restartReport) table(t *table) {
	answer := "NO"
	if r.Safe {
		answer = "YES"
	}
	for _, reason := range r.Reasons {
		t.row(answer, reason)
		answer = " "
	}
}
