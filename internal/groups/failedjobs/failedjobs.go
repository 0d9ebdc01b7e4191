// Package failedjobs lists, retries and drops the failed jobs of share groups. It has the messages that a gateway
// serves for that, and a [Client] that sends them.
//
// A job is a record that a share group reads. A failed job is either kept or has an open dead letter. A kept job is
// still in its share partition, where it waits for a later delivery or for its dead letter. A dead letter is open until
// an operator retries or drops its job, or until retention deletes the letter.
//
// The messages travel in tagged fields of DescribeShareGroupOffsets and AlterShareGroupOffsets; see tags.go. Each
// concerns one topic, and a page of at most [PageSize] jobs. A [Cursor] leads from one page to the next, so neither
// side holds more than a page.
package failedjobs

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/topicname"
)

// PageSize is the most jobs that one response lists, and the most dead letters that one request handles.
const PageSize = 1000

// ID names a job.
type ID struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
}

// String returns TOPIC:PARTITION:OFFSET.
func (id ID) String() string { return fmt.Sprintf("%s:%d:%d", id.Topic, id.Partition, id.Offset) }

// ParseID reads the result of [ID.String].
func ParseID(text string) (ID, error) {
	topic, rest, _ := strings.Cut(text, ":")
	partitionText, offsetText, _ := strings.Cut(rest, ":")
	partition, partitionErr := strconv.ParseInt(partitionText, 10, 32)
	offset, offsetErr := strconv.ParseInt(offsetText, 10, 64)
	if topicname.Check(topic) != nil || partitionErr != nil || offsetErr != nil || partition < 0 || offset < 0 {
		return ID{}, fmt.Errorf("%q is not a job; write TOPIC:PARTITION:OFFSET, such as jobs:0:17", text)
	}
	return ID{topic, int32(partition), offset}, nil
}

// State says where a failed job is.
type State string

// The first three states are those of kept jobs.
const (
	Resting        State = "resting"         // it waits for its next delivery
	Running        State = "running"         // a worker is trying it again
	AwaitingLetter State = "awaiting-letter" // its dead letter has not been written yet
	DeadLetter     State = "dead-letter"
	Expired        State = "expired" // it has an open dead letter, but its record is gone, so it cannot be retried
)

// Cause says why a job is listed.
type Cause string

// The causes. A release, a crash and an expired lock all count as a failed delivery.
const (
	Failed   Cause = "failed"
	Rejected Cause = "rejected"
)

// Job is a failed job.
type Job struct {
	ID
	State      State `json:"state"`
	Cause      Cause `json:"cause"`
	Deliveries int16 `json:"deliveries"`
	// NextTry is the time from which a resting job is offered again. It is zero in all other states.
	NextTry time.Time `json:"next_try,omitzero"`
	// Letter is where the job's dead letter is, and LetterTime when it was written. Both are zero for a kept job.
	Letter     ID        `json:"letter,omitzero"`
	LetterTime time.Time `json:"letter_time,omitzero"`
}

// Counts are the numbers of a group's failed jobs.
type Counts struct {
	Kept int64 `json:"kept"`
	// OpenLetters is -1 if it is unknown.
	OpenLetters int64 `json:"open_letters"`
	// Stopped is set if a partition has so many kept jobs that it delivers no new ones.
	Stopped bool `json:"stopped"`
}

// Plus returns the sum of two counts.
func (c Counts) Plus(other Counts) Counts {
	sum := Counts{c.Kept + other.Kept, c.OpenLetters + other.OpenLetters, c.Stopped || other.Stopped}
	if c.OpenLetters < 0 || other.OpenLetters < 0 {
		sum.OpenLetters = -1
	}
	return sum
}

// Cursor says where the next page begins. The zero value is the beginning. A client passes it back unchanged.
type Cursor struct {
	// Partition and Offset name the next kept job. Kept jobs come first, until KeptDone is set.
	Partition int32 `json:"partition,omitzero"`
	Offset    int64 `json:"offset,omitzero"`
	KeptDone  bool  `json:"kept_done,omitzero"`
	// Letters are the parts of dead-letter topics that are left. Their ends are fixed, so that a retry of all jobs ends
	// even if these fail again.
	Letters []LetterRange `json:"letters,omitzero"`
}

// LetterRange is a part of a dead-letter topic's partition, from Next up to but excluding End.
type LetterRange struct {
	Topic     uuid.UUID `json:"topic"`
	Partition int32     `json:"partition"`
	Next      int64     `json:"next"`
	End       int64     `json:"end"`
}

// Query asks about a group's jobs in one topic. Without Reset, it asks for the page at Cursor.
type Query struct {
	Cursor Cursor `json:"cursor,omitzero"`
	// Job limits the result to one job. It comes in a single page.
	Job *ID `json:"job,omitzero"`
	// Reset asks for the effect of these start offsets, by partition.
	Reset map[int32]int64 `json:"reset,omitzero"`
}

// Report is the response to a Query.
type Report struct {
	Jobs []Job `json:"jobs,omitzero"`
	// Next is nil after the last page.
	Next  *Cursor     `json:"next,omitzero"`
	Reset ResetEffect `json:"reset,omitzero"`
}

// ResetEffect says what new start offsets would do to a group's jobs. Like a lag, it counts offsets, including those of
// transaction markers and compacted records.
type ResetEffect struct {
	// Repeated counts the finished jobs that would run again.
	Repeated int64 `json:"repeated"`
	// SkippedKept counts the kept jobs that would never run, and get no dead letter.
	SkippedKept int64 `json:"skipped_kept"`
}

// Action is what an operator does with failed jobs.
type Action string

// The actions.
const (
	Retry Action = "retry" // offers a job to its group again, with all its deliveries
	Drop  Action = "drop"  // gives a job up
)

// Change asks for one step of an action on a group's failed jobs in one topic.
type Change struct {
	Action Action `json:"action"`
	// Job selects one job, which takes a single step. If it is nil, the action concerns all jobs.
	Job    *ID    `json:"job,omitzero"`
	Cursor Cursor `json:"cursor,omitzero"`
}

// String describes the change for the audit log.
func (c Change) String() string {
	if c.Job == nil {
		return fmt.Sprintf("%s all failed jobs", c.Action)
	}
	return fmt.Sprintf("%s the failed job at partition %d offset %d", c.Action, c.Job.Partition, c.Job.Offset)
}

// Tally counts the jobs that an action has handled, or would handle.
type Tally struct {
	Kept    int64 `json:"kept"`
	Letters int64 `json:"letters"`
	// Expired counts the letters whose jobs cannot be retried. It is 0 for Drop. A retry leaves such letters open.
	Expired int64 `json:"expired"`
}

// Plus returns the sum of two tallies.
func (t Tally) Plus(other Tally) Tally {
	return Tally{t.Kept + other.Kept, t.Letters + other.Letters, t.Expired + other.Expired}
}

// Total returns the number of all jobs in the tally.
func (t Tally) Total() int64 { return t.Kept + t.Letters + t.Expired }

// Step is the response to a Change.
type Step struct {
	Tally
	// Next is nil after the last step.
	Next *Cursor `json:"next,omitzero"`
	// Waiting is set if no further job can be retried until the group's workers have taken some of the earlier ones.
	Waiting bool `json:"waiting,omitzero"`
}
