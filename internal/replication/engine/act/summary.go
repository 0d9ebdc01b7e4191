package act

import (
	"errors"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
)

// Summary is what a run has done. The migrate command prints it at the end, as text or as JSON.
type Summary struct {
	Topics     int     `json:"topics"`
	Partitions int     `json:"partitions"`
	Records    int64   `json:"records"`
	Bytes      int64   `json:"bytes"`
	Seconds    float64 `json:"seconds"`
	// Groups counts the groups whose offsets on the target are the source's.
	Groups int `json:"groups"`
	// ACLs and Quotas count those that the run has added or changed.
	ACLs   int `json:"acls"`
	Quotas int `json:"quotas"`
	// DeletedBeforeCopy counts the offsets that the source deleted before any run copied them.
	DeletedBeforeCopy int64    `json:"deleted_before_copy"`
	Finished          []string `json:"finished"`
	// Unfinished counts the topics that finish has yet to complete. They are still mirrors, or lack the source's
	// retention and compaction.
	Unfinished int              `json:"unfinished"`
	Findings   []assess.Finding `json:"findings"`
	// Exclusions names what the operator has excluded from the copy, such as "the topic logs" or "the ACLs".
	Exclusions []string `json:"left_out,omitempty"`
	// Offsets says whether the records keep their offsets, or get translated ones.
	Offsets pair.Offsets `json:"offsets"`
}

// ErrIncomplete says that a run has done what it could, and that its findings include errors.
var ErrIncomplete = errors.New("not everything was copied")

// Result returns the summary of a run that has ended with err. If err is nil but the findings include errors, it
// returns ErrIncomplete, so that the command does not report success.
func (r *Run) Result(err error) (*Summary, error) {
	summary := r.summary()
	if err == nil && assess.HasErrors(summary.Findings) {
		err = ErrIncomplete
	}
	return summary, err
}

// summary combines the run's counters and findings with its last verdict. It also works before the first review.
func (r *Run) summary() *Summary {
	summary := &Summary{
		Records: r.Progress.Records.Load(), Bytes: r.Progress.Bytes.Load(), Seconds: time.Since(r.beganAt).Seconds(),
		Finished: []string{}, Offsets: r.pair.Offsets(),
	}
	if r.access != nil { // it is nil until the run has started
		summary.ACLs, summary.Quotas = r.access.aclCount, r.access.quotaCount
	}
	var all assess.Findings // a set, so a finding of both the verdict and the run appears once
	if r.Verdict != nil {
		all.Put(assess.FindingsOf(r.Verdict.Problems)...)
		r.countTopics(summary)
		r.countGroups(summary) // may add to r.Findings, so it comes before those are collected
		summary.Exclusions = r.Verdict.Exclusions
	}
	all.Put(r.Findings.Sorted()...)
	summary.Findings = all.Sorted()
	return summary
}

// countTopics adds the copies of the last review to the summary. It leaves out those that wait for an operator.
func (r *Run) countTopics(summary *Summary) {
	for i, topic := range r.Snapshot.Topics {
		if topic.Stored == nil || assess.WhyBlocked(topic) != "" {
			continue
		}
		summary.Topics++
		summary.Partitions += len(topic.Stored.Partitions)
		summary.DeletedBeforeCopy += r.Verdict.Topics[i].DeletedBeforeCopy
		if !topic.Stored.FullyFinished {
			summary.Unfinished++
		}
	}
}

// countGroups counts the groups whose commits are all on the target. It adds a finding for each group that has
// committed an offset which the copy has not reached.
func (r *Run) countGroups(summary *Summary) {
	severity := assess.Warning
	if r.kind.is(finishing) { // no later run will copy the missing commit
		severity = assess.Error
	}
	for _, group := range r.Snapshot.Groups {
		// A consumer group without offsets is one whose offsets cannot be read, so it does not count as copied. A share
		// group may really have none, and is still copied, because it has configs too.
		offsetsHidden := len(group.Offsets) == 0 && group.Share == nil
		if group.ActiveOnTarget() || offsetsHidden {
			continue
		}
		if group.FullyCopied() && group.Bookmarks != nil {
			continue // they are a part of their share group
		}
		if group.FullyCopied() {
			summary.Groups++
		} else if why := group.WhyNotCommittable(); why != "" {
			r.Findings.Add(severity, group.Subject(), "%s", why)
		}
	}
}
