package app

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/app/doctor"
	"github.com/iggykafka/gateway/app/internal/terminal"
	"github.com/iggykafka/gateway/core/backend/chosen"
	"github.com/iggykafka/gateway/core/backend/iggy"
	"github.com/iggykafka/gateway/internal/util/network"
)

// selfTest implements "doctor --self-test". It checks that the Iggy server in the configuration l
// behaves as the gateway assumes, and prints the report. It also writes reportFile, unless that is empty.
func (p program) selfTest(ctx context.Context, l loaded, json bool, reportFile string) error {
	if l.Storage.Backend != string(chosen.Iggy) {
		return errors.New("--self-test checks an Iggy server; give it the gateway's configuration, or --storage.backend iggy and --iggy.address")
	}
	var exchanges bytes.Buffer
	if reportFile != "" {
		ctx = network.WithTranscript(ctx, &exchanges)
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
		summary.Remedy = "if a second run fails too, do not rely on this setup, and attach the file of --report FILE to a bug report"
	default:
		summary.Status, summary.Text = doctor.OK, "the Iggy server at "+l.Iggy.Address+" passed; crashes and elections were not tested"
	}
	report = append(report, summary)
	verdict := p.printReport(report, json)
	if reportFile != "" {
		if err := writeBugReport(reportFile, report, exchanges.Bytes()); err != nil {
			return fmt.Errorf("--report: %w", err)
		}
	}
	return verdict
}

// writeBugReport saves the gateway's version, the results of a self-test, and its exchanges with the server.
func writeBugReport(file string, report doctor.Report, exchanges []byte) error {
	var text bytes.Buffer
	writeVersion(&text, readBuild())
	text.WriteString("\n")
	if err := report.Text(&text); err != nil {
		return err
	}
	text.WriteString("\nThe headers of requests (>) and responses (<), with the seconds since the start and the connection:\n")
	text.Write(exchanges)
	return os.WriteFile(file, text.Bytes(), 0o600)
}
