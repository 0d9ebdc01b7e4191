// Package replicastatus is what a gateway with replica.source reports about its copy, and how a
// Kafka client asks for that.
//
// The status travels as JSON in a tagged field of DescribeCluster, which Kafka ignores.
// The client needs DESCRIBE on the cluster.
package replicastatus

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dustin/go-humanize/english"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/protocol"
)

// State says whether a replica follows its source.
type State string

// The states.
const (
	Following State = "following" // it copies, or tries to
	Waiting   State = "waiting"   // a migrate command has taken over for now
	Promoted  State = "promoted"  // it follows nothing any more
	Unknown   State = "unknown"   // the gateway that should follow reports nothing
)

// Status presents the verdict on a replica.
type Status struct {
	State State `json:"state"`
	// Source is replica.source. SourceID is the ID of the cluster whose topics the mirrors copy, if any.
	Source   string `json:"source"`
	SourceID string `json:"source_cluster_id"`
	// Commits is the time up to which the replica has all of the source's commits. It is zero if that is unknown.
	Commits time.Time `json:"commits_as_of,omitzero"`
	// Compared is when the last comparison of ACLs, quotas, users and configs began. It is zero while nothing is copied.
	Compared time.Time `json:"settings_compared_at,omitzero"`
	// RecordsCompared is the time as of which all records were last compared with the source's. It is zero until then.
	RecordsCompared time.Time `json:"records_compared_at,omitzero"`
	// LeftOut lists what is not copied on purpose.
	LeftOut []string `json:"left_out,omitempty"`
	// Time is the present time by the gateway's clock, which the other times come from.
	Time    time.Time `json:"time,omitzero"`
	Mirrors []Mirror  `json:"mirrors"`
	// Problems begin with the errors. Their messages include the remedies.
	Problems []Problem `json:"problems"`
}

// Mirror is a topic that is being copied.
type Mirror struct {
	Topic string `json:"topic"`
	// Records is the number of offsets that are known to be left to copy.
	Records int64 `json:"lag_records"`
	// Complete is the time up to which the mirror has all of the source's records. It is zero if that is unknown.
	Complete time.Time `json:"complete_until,omitzero"`
}

// Problem is a warning, or an error that makes the replica unhealthy.
type Problem struct {
	Error   bool   `json:"error"`
	Subject string `json:"subject"`
	Message string `json:"message"`
	// Difference says that the problem is an item, such as a quota, that differs between the two sides.
	Difference bool `json:"difference,omitempty"`
	// Sensitive says that the message may name ACLs, quotas, users or configs.
	Sensitive bool `json:"sensitive,omitempty"`
}

// Reporter is a gateway's replica.
type Reporter interface {
	// Status returns nil if replica.source is not set.
	Status(context.Context) *Status
}

// Healthy reports whether no problem is an error.
func (s *Status) Healthy() bool {
	return !slices.ContainsFunc(s.Problems, func(p Problem) bool { return p.Error })
}

// Summary describes the state and the lag in one line.
func (s *Status) Summary() string {
	if s.State == Promoted {
		return "it was promoted, and no longer follows " + s.Source
	}
	oldest, lag := s.Commits, "its lag is unknown"
	for _, m := range s.Mirrors {
		if m.Complete.Before(oldest) {
			oldest = m.Complete
		}
	}
	if !oldest.IsZero() {
		lag = "it has the records and commits of " + oldest.UTC().Format(time.RFC3339)
	}
	return fmt.Sprintf("it is a replica of %s with %s, and %s", s.Source, english.Plural(len(s.Mirrors), "mirror", ""), lag)
}

// shownLeftOut is the number of items that DescribeLeftOut names.
const shownLeftOut = 20

// DescribeLeftOut returns a list of what is left out as one phrase.
func DescribeLeftOut(items []string) string {
	if more := len(items) - shownLeftOut; more > 0 {
		items = append(items[:shownLeftOut:shownLeftOut], fmt.Sprintf("%d more, which the JSON lists", more))
	}
	return english.WordSeries(items, "and")
}

// DescribeComparison says when all records were last compared.
func DescribeComparison(at time.Time) string {
	if at.IsZero() {
		return "the first comparison of all records with the source's has not completed"
	}
	return "all records were last compared with the source's as of " + at.UTC().Format(time.RFC3339)
}

// Redact removes the sensitive messages, for a client that is not authenticated.
func (s *Status) Redact() {
	for i, p := range s.Problems {
		if p.Sensitive {
			s.Problems[i].Message = "the details are in the gateway's log, and doctor shows them to a user with DESCRIBE on the cluster"
		}
	}
}

// field asks for the status, and has it in the response. Kafka numbers its own tagged fields from 0. The query is never
// decoded, because some releases send one that is not JSON.
const field protocol.JSONField[struct{}, *Status] = 20000

// Asked reports whether a request comes from [Ask].
func Asked(req *kmsg.DescribeClusterRequest) bool { return field.Asked(req) }

// AddTo puts the status into the response to such a request.
func (s *Status) AddTo(resp *kmsg.DescribeClusterResponse) error {
	_, err := field.Answer(resp, s)
	return err
}

// Ask returns the status of a cluster, or nil if it has no replica.source.
func Ask(ctx context.Context, cluster kmsg.Requestor) (*Status, error) {
	status, err := field.Ask(ctx, cluster, struct{}{})
	if errors.Is(err, protocol.ErrNotAnswered) {
		return nil, nil
	}
	return status, err
}
