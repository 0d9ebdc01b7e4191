package doctor

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strings"

	"github.com/dustin/go-humanize/english"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/replicastatus"
)

// This file reports the status of a replica, which is a gateway with replica.source.

// shownMirrors is the maximum number of mirrors that the report lists by name.
const shownMirrors = 10

var (
	replicaNotChecked = found("replica", Note, "the state of the replica was not checked", "authenticate as a user who may DESCRIBE the cluster")
	notRestarted      = found("replica", Fail, "replica.source is set, but the running gateway is no replica", "restart the gateway")
)

// replica asks the cluster for its replica status, as a Kafka client. It returns no finding if the cluster is no
// replica and is not configured as one.
func (s Setup) replica(ctx context.Context, client *kgo.Client) []Finding {
	if s.wouldBeDenied() {
		return s.localReplica(ctx)
	}
	switch status, err := replicastatus.Ask(ctx, client); {
	case cluster.Denied(err):
		return []Finding{replicaNotChecked}
	case err != nil && !cluster.Unsupported(err):
		return []Finding{found("replica", Warn, "the cluster does not say whether it is a replica: "+err.Error(), "look at its log")}
	case status != nil:
		return replicaFindings(status)
	case s.Replica:
		return []Finding{notRestarted}
	}
	return nil
}

// localReplica asks the admin listener of the gateway on this machine, which needs no credentials.
func (s Setup) localReplica(ctx context.Context) []Finding {
	if !s.Replica {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	response, err := s.probe(ctx, "/replicaz")
	if err != nil {
		return []Finding{replicaNotChecked}
	}
	defer response.Body.Close()
	var status replicastatus.Status
	if response.StatusCode == http.StatusNotFound {
		return []Finding{notRestarted}
	} else if json.NewDecoder(io.LimitReader(response.Body, 64<<20)).Decode(&status) != nil {
		return []Finding{replicaNotChecked}
	}
	return replicaFindings(&status)
}

func replicaFindings(status *replicastatus.Status) []Finding {
	summary := ok("replica", "%s", status.Summary())
	if status.State == replicastatus.Promoted {
		summary = found("replica", Note, summary.Text, "give this gateway a replica of its own, unless it has one")
	} else if !status.Healthy() {
		summary.Status = Note // the findings for its problems, below, report the failure
	}
	findings := []Finding{summary}
	if len(status.Mirrors) > 0 {
		var names []string
		for _, m := range status.Mirrors[:min(len(status.Mirrors), shownMirrors)] {
			names = append(names, m.Topic+" ("+english.Plural(int(m.Records), "record", "")+" known to be left)")
		}
		if len(status.Mirrors) > shownMirrors {
			names = append(names, "…")
		}
		findings = append(findings, found("replica", Note, "these topics are mirrors, which refuse producers: "+strings.Join(names, ", "), ""),
			found("replica", Note, replicastatus.DescribeComparison(status.RecordsCompared), ""))
	}
	if len(status.LeftOut) > 0 {
		findings = append(findings, found("replica", Note, "it leaves out "+replicastatus.DescribeLeftOut(status.LeftOut), ""))
	}
	for _, p := range status.Problems {
		finding := Finding{Check: "replica", Status: Warn}
		if p.Error {
			finding.Status = Fail
		}
		finding.Text, finding.Remedy, _ = strings.Cut(strings.TrimPrefix(p.Subject+": "+p.Message, "replica: "), "; ")
		findings = append(findings, finding)
	}
	return findings
}
