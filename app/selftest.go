package app

import (
	"context"
	"errors"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/app/doctor"
	"github.com/iggykafka/gateway/app/internal/terminal"
	"github.com/iggykafka/gateway/core/backend/chosen"
	"github.com/iggykafka/gateway/core/backend/iggy"
)

// selfTest implements "doctor --self-test". It checks that the Iggy server in the configuration l
// behaves as the gateway assumes, and prints the report.
func (p program) selfTest(ctx context.Context, l loaded, json bool) error {
	if l.Storage.Backend != string(chosen.Iggy) {
		return errors.New("--self-test checks an Iggy server; give it the gateway's configuration, or --storage.backend iggy and --iggy.address")
	}
	progress := terminal.StartProgress(p.err, "testing")
	results, err := iggy.SelfTest(ctx, l.Iggy, zap.NewNop())
	progress.Stop()
	var report doctor.Report
	for _, r := range results {
		finding := doctor.Finding{Check: r.Name, Status: doctor.OK, Text: r.Assumption}
		if r.Err != nil {
			finding.Status, finding.Text = doctor.Fail, "expected: "+r.Assumption+"; found: "+r.Err.Error()
		}
		report = append(report, finding)
	}
	summary := doctor.Finding{Check: "self-test", Status: doctor.Fail}
	switch {
	case err != nil && ctx.Err() != nil:
		summary.Text = "interrupted"
	case err != nil:
		summary.Text, summary.Remedy = err.Error(), "start the Iggy server, correct the iggy section of the configuration, or give its user the permission manage_streams"
	case !report.Healthy():
		summary.Text = "the Iggy server at " + l.Iggy.Address + " does not behave as the gateway assumes"
		summary.Remedy = "if a second run fails too, do not rely on this setup, and report the output with the server's version"
	default:
		summary.Status, summary.Text = doctor.OK, "the Iggy server at "+l.Iggy.Address+" passed; crashes and elections were not tested"
	}
	return p.printReport(append(report, summary), json)
}
