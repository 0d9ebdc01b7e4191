package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/health/clusterhealth"
	"github.com/iggykafka/gateway/internal/util/backoff"
	"github.com/iggykafka/gateway/internal/util/parse"
)

var errUnhealthy = errors.New("the cluster has problems, or not all of it could be checked")

func clusterHealth(o *options) *cobra.Command {
	c := &cobra.Command{
		Use: "health", Short: "Find gateways that are down, and what cannot be served", Args: none,
		Long: "Name the gateways and Iggy nodes that are down, the partitions that cannot take or serve\n" +
			"records or whose copies are behind, the transactions that hang, and the problems of a\n" +
			"replica. The exit code is 1 if there is any, or if something could not be checked.\n" +
			"--timeout limits each check of the cluster.",
		Example: "  kafka-gateway cluster health --timeout 10s",
	}
	watch := c.Flags().BoolP("watch", "w", false, "check until Ctrl-C, print each change, and exit with the last result")
	interval := c.Flags().Duration("interval", 5*time.Second, "pause between the checks of --watch")
	c.RunE = func(c *cobra.Command, _ []string) error {
		if o.timeout <= 0 || *interval <= 0 {
			return UsageError{errors.New("--timeout and --interval must be above 0")}
		}
		o.runningCommand = c
		return escaped(o.watchHealth(c.Context(), c.OutOrStdout(), *watch, *interval))
	}
	return c
}

// watchHealth checks the cluster once or, with watch, until ctx ends. Each check uses a new client. That client also
// gets the addresses that the previous check has found, in case the gateway at the bootstrap address fails.
func (o *options) watchHealth(ctx context.Context, out io.Writer, watch bool, interval time.Duration) error {
	attempt, addresses, err := o.healthSeeds(ctx)
	if err != nil {
		return err
	}
	var last clusterhealth.Report
	for outcome := errInterrupted; ; {
		report := o.checkHealth(ctx, attempt, slices.Compact(slices.Sorted(slices.Values(slices.Concat(addresses, last.Addresses)))))
		if ctx.Err() != nil {
			return outcome
		}
		if !slices.Equal(report.Findings, last.Findings) {
			if err := o.printHealth(out, report, watch); err != nil {
				return err
			}
		}
		last, outcome = report, errUnhealthy
		if report.Healthy {
			outcome = nil
		}
		if !watch || backoff.Sleep(ctx, interval) != nil {
			return outcome
		}
	}
}

// healthSeeds returns how and where a check connects. It does not connect, because a cluster that is down is a result.
func (o *options) healthSeeds(ctx context.Context) (*connectionAttempt, []string, error) {
	attempt, err := o.connection.newAttempt(ctx)
	if err != nil {
		return nil, nil, err
	}
	addresses, err := seedAddresses(o.addresses(attempt.properties), attempt.tls != nil)
	if err != nil {
		return nil, nil, UsageError{fmt.Errorf("--bootstrap: %w", err)}
	}
	return attempt, addresses, nil
}

func (o *options) checkHealth(ctx context.Context, attempt *connectionAttempt, addresses []string) clusterhealth.Report {
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()
	client, err := attempt.connectToFastest(ctx, addresses)
	if err != nil {
		return clusterhealth.Unreachable(err)
	}
	defer client.Close()
	report := clusterhealth.Check(ctx, client, o.timeout/4) // a quarter, because several requests may wait for one gateway that hangs
	report.Findings = append(attempt.shortcut.warnings(ctx), report.Findings...)
	return report
}

// connectToFastest returns a client whose only seed is the address that responds first. An ordinary
// client tries one after another, and a gateway that hangs would use up the time.
func (a *connectionAttempt) connectToFastest(ctx context.Context, addresses []string) (*kgo.Client, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var (
		fastest atomic.Pointer[kgo.Client]
		all     sync.WaitGroup
	)
	errs := make([]error, len(addresses))
	for i, address := range addresses {
		all.Go(func() {
			var client *kgo.Client
			if client, errs[i] = a.connect(ctx, []string{address}, nil); errs[i] != nil {
				return
			}
			cancel()
			if !fastest.CompareAndSwap(nil, client) {
				client.Close()
			}
		})
	}
	all.Wait()
	if fastest.Load() == nil {
		return nil, errors.Join(errs...)
	}
	return fastest.Load(), nil
}

func (o *options) printHealth(out io.Writer, report clusterhealth.Report, watch bool) error {
	switch {
	case watch && o.json:
		return writeJSON(out, report, "")
	case watch:
		fmt.Fprintf(out, "\n%s\n", report.Time.Format(time.RFC3339))
	}
	return o.print(out, healthReport(report))
}

type healthReport clusterhealth.Report

// table groups the findings that differ only in their subject into one row.
func (r healthReport) table(t *table) {
	subjects, rows := map[clusterhealth.Finding][]string{}, []clusterhealth.Finding{}
	for _, f := range r.Findings {
		row := f
		row.Subject = ""
		if subjects[row] == nil {
			rows = append(rows, row)
		}
		subjects[row] = append(subjects[row], f.Subject)
	}
	for _, row := range rows {
		t.row(strings.ToUpper(string(row.Status)), row.Check, strings.TrimPrefix(list(subjects[row])+": "+row.Message, ": "))
		if !row.Since.IsZero() {
			t.row(" ", " ", "since "+row.Since.Format(time.RFC3339)+"; "+row.Remedy)
		}
	}
}

func clusterUnregister(o *options) *cobra.Command {
	return &cobra.Command{
		Use: "unregister NODE_ID", Short: "Forget a gateway that has stopped for good", Args: requireOneName("gateway"),
		Long: "Forget a gateway that has stopped for good, so that cluster health no longer reports it.\n" +
			"It registers again if it starts.",
		Example: "  kafka-gateway cluster unregister 3",
		RunE: o.runWithAdmin(func(ctx context.Context, admin adminClient, args []string) (result, error) {
			id, err := parse.Int(args[0], 32)
			if err != nil {
				return nil, UsageError{fmt.Errorf("the node ID: %w", err)}
			}
			brokers, err := admin.ListBrokers(ctx)
			if err != nil {
				return nil, err
			}
			// Kafka would remove even a broker that is running.
			if slices.Contains(brokers.NodeIDs(), int32(id)) { // #nosec G115 -- parsed with 32 bits
				return nil, fmt.Errorf("gateway %d is a broker of the cluster; stop it first, or wait until its lease has ended", id)
			}
			resp, err := (&kmsg.UnregisterBrokerRequest{BrokerID: int32(id)}).RequestWith(ctx, admin.kgoClient) // #nosec G115 -- the same
			if err != nil {
				return nil, err
			}
			var report changeReport
			report.add(fmt.Sprint("gateway ", id), "unregistered", withMessage(kerr.ErrorForCode(resp.ErrorCode), orEmpty(resp.ErrorMessage)))
			return report.resultAndErrors()
		})}
}
