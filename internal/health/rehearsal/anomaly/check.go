package anomaly

import (
	"cmp"
	"fmt"
	"slices"
)

// Kind is a class of anomaly.
type Kind string

// The kinds of anomaly.
const (
	Lost               Kind = "lost"                // an acknowledged or consumed record is not in the log
	Duplicated         Kind = "duplicated"          // one value is at two positions
	Conflict           Kind = "conflict"            // two values are at one position
	Reordered          Kind = "reordered"           // a producer's or a consumer's order differs from the log's
	Skipped            Kind = "skipped"             // a consumer passed over a record of the log
	Phantom            Kind = "phantom"             // a value was read that nobody sent
	CommitWentBack     Kind = "commit went back"    // a committed offset fell without a commit that explains it
	AbortedRead        Kind = "aborted read"        // a record of an aborted transaction was read
	PartialTransaction Kind = "partial transaction" // the log has only a part of a transaction
	WrongTable         Kind = "wrong table"         // a compacted topic does not have the last committed value of a key
	DeadEnd            Kind = "dead end"            // a reader cannot reach the high watermark
	ClientFailed       Kind = "client failed"       // a producer or a transaction failed without a Reason
)

// Anomaly is an observation that Kafka's guarantees rule out.
type Anomaly struct {
	Kind   Kind
	Detail string
}

func (a Anomaly) Error() string { return string(a.Kind) + ": " + a.Detail }

// Check returns the anomalies of a history. Consumers must have used read_committed if
// it has transactions.
func (h History) Check() []Anomaly {
	c := checker{History: h, inLog: make(map[Value]int, len(h.Log)), outcomes: map[Value]Outcome{}, reported: map[subject]bool{}}
	for i, r := range h.Log {
		c.inLog[r.Value] = i
	}
	for _, transaction := range h.Transactions {
		for _, v := range transaction.Values {
			c.outcomes[v] = transaction.Outcome
		}
	}
	c.checkPositions()
	c.checkSends()
	c.checkReads()
	c.checkContents()
	c.checkLookups()
	c.checkProducerOrder()
	c.checkConsumerOrder()
	c.checkAtomicity()
	c.checkCommits()
	c.checkCopies()
	c.checkRestores()
	for _, f := range h.Failures {
		if f.Reason() == "" {
			c.report(ClientFailed, f.String())
		}
	}
	return c.anomalies
}

type checker struct {
	History
	inLog     map[Value]int     // index in Log
	outcomes  map[Value]Outcome // only for values sent in a transaction
	anomalies []Anomaly
	reported  map[subject]bool
}

// subject is what an anomaly is about: a value, a position or both.
type subject struct {
	kind Kind
	Record
}

func (c *checker) report(kind Kind, detail string) {
	c.anomalies = append(c.anomalies, Anomaly{kind, detail})
}

// reportOnce is report for what several clients may observe, so that anomalies count records.
func (c *checker) reportOnce(kind Kind, about Record, detail string) {
	if s := (subject{kind, about}); !c.reported[s] {
		c.reported[s] = true
		c.report(kind, detail)
	}
}

// reads returns every record that a consumer or the final read received.
func (c *checker) reads() []Record {
	return append(slices.Concat(c.Runs...), c.Log...)
}

// checkPositions requires all clients to agree on one position for each value, and on
// one value for each position.
func (c *checker) checkPositions() {
	observed := c.reads()
	for _, send := range c.Sends {
		if send.Acknowledged && send.Offset != UnknownOffset {
			observed = append(observed, send.Record)
		}
	}
	positions, values := map[Value]Position{}, map[Position]Value{}
	for _, r := range observed {
		if other, ok := positions[r.Value]; ok && other != r.Position {
			c.reportOnce(Duplicated, Record{Value: r.Value}, fmt.Sprintf("%v and at %v", r, other))
		}
		if other, ok := values[r.Position]; ok && other != r.Value {
			c.reportOnce(Conflict, Record{Position: r.Position}, fmt.Sprintf("%v and %v", other, r))
		}
		positions[r.Value], values[r.Position] = r.Position, r.Value
	}
}

func (c *checker) checkSends() {
	for _, send := range c.Sends {
		outcome, transactional := c.outcomes[send.Value]
		owed := send.Acknowledged && (!transactional || outcome == Committed)
		if _, stored := c.inLog[send.Value]; owed && !stored {
			c.reportOnce(Lost, Record{Value: send.Value}, fmt.Sprintf("%v was acknowledged", send.Record))
		}
	}
}

func (c *checker) checkReads() {
	sent := make(map[Value]bool, len(c.Sends))
	for _, send := range c.Sends {
		sent[send.Value] = true
	}
	for _, r := range c.reads() {
		_, stored := c.inLog[r.Value]
		switch {
		case !sent[r.Value]:
			c.reportOnce(Phantom, r, r.String())
		case c.outcomes[r.Value] == Aborted:
			c.reportOnce(AbortedRead, Record{Value: r.Value}, r.String())
		case !stored:
			c.reportOnce(Lost, Record{Value: r.Value}, fmt.Sprintf("%v was consumed", r))
		}
	}
}

func (c *checker) checkProducerOrder() {
	type stream struct {
		producer  int
		partition int32
	}
	latest := map[stream]Record{}
	for _, r := range c.Log {
		s := stream{r.Producer, r.Partition}
		if previous, ok := latest[s]; ok && r.Sequence < previous.Sequence {
			c.report(Reordered, fmt.Sprintf("the log has %v after %v", r, previous))
		}
		latest[s] = r
	}
}

// checkConsumerOrder requires each run to follow the log record by record. Offsets need
// not be consecutive, because a log can have gaps.
func (c *checker) checkConsumerOrder() {
	offsets := map[int32][]int64{}
	for _, r := range c.Log {
		offsets[r.Partition] = append(offsets[r.Partition], r.Offset)
	}
	for _, run := range c.Runs {
		for i := 1; i < len(run); i++ {
			previous, r := run[i-1], run[i]
			log := offsets[r.Partition]
			next, _ := slices.BinarySearch(log, previous.Offset+1)
			switch {
			case r.Offset <= previous.Offset:
				c.report(Reordered, fmt.Sprintf("a consumer read %v after %v", r, previous))
			case next < len(log) && log[next] < r.Offset:
				c.report(Skipped, fmt.Sprintf("a consumer read %v and then %v, but not offset %d", previous, r, log[next]))
			}
		}
	}
}

func (c *checker) checkAtomicity() {
	for _, transaction := range c.Transactions {
		stored := 0
		for _, v := range transaction.Values {
			if _, ok := c.inLog[v]; ok {
				stored++
			}
		}
		if stored > 0 && stored < len(transaction.Values) {
			c.report(PartialTransaction, fmt.Sprintf("the log has %d of %v", stored, transaction.Values))
		}
	}
}

// checkCommits checks that no committed offset goes back. For each read of a committed offset, the floor is the
// highest offset that was known to be committed before the read began. A read below the floor is correct only if a
// consumer tried to commit that lower offset, and that commit may have taken effect after the floor's.
//
// For example, a commit of 5 times out, a commit of 9 is acknowledged, and a read returns 5. That is correct, because the
// first commit may have arrived late. Had it been acknowledged before the second began, the read would be an anomaly.
func (c *checker) checkCommits() {
	attempts := map[Position][]Commit{}
	var known []Commit
	for _, commit := range c.Commits {
		attempts[commit.Position] = append(attempts[commit.Position], commit)
		if commit.Acknowledged {
			known = append(known, commit)
		}
	}
	// A read proves that an unacknowledged commit took effect, between the start of the
	// first attempt and the end of the read.
	for _, read := range c.OffsetReads {
		if same := attempts[read.Position]; len(same) > 0 {
			first := slices.MinFunc(same, func(a, b Commit) int { return cmp.Compare(a.Start, b.Start) })
			known = append(known, Commit{Position: read.Position, Interval: Interval{first.Start, read.End}})
		}
	}
	slices.SortFunc(known, func(a, b Commit) int { return cmp.Compare(a.End, b.End) })
	reads := slices.SortedFunc(slices.Values(c.OffsetReads), func(a, b OffsetRead) int { return cmp.Compare(a.Start, b.Start) })

	highest := map[int32]Commit{}
	for _, read := range reads {
		// Raise the floors with the commits that had taken effect before this read began.
		for ; len(known) > 0 && known[0].End < read.Start; known = known[1:] {
			if floor, ok := highest[known[0].Partition]; !ok || known[0].Offset > floor.Offset {
				highest[known[0].Partition] = known[0]
			}
		}
		floor, ok := highest[read.Partition]
		mayBeLater := func(commit Commit) bool {
			endedBeforeFloor := commit.Acknowledged && commit.End <= floor.Start
			return commit.Start < read.End && !endedBeforeFloor
		}
		if ok && read.Offset < floor.Offset && !slices.ContainsFunc(attempts[read.Position], mayBeLater) {
			c.report(CommitWentBack, fmt.Sprintf("%v was committed, and then offset %d was read", floor.Position, read.Offset))
		}
	}
}

// checkCopies requires each copy to hold the input up to the group's committed offsets, once
// and in order.
func (c *checker) checkCopies() {
	for _, output := range c.Copies {
		copied, latest := map[Value]Position{}, map[int32]Record{}
		for _, r := range output.Log {
			if first, ok := copied[r.Value]; ok {
				c.report(Duplicated, fmt.Sprintf("%s has %v and at %v", output.Group, r, first))
				continue
			}
			copied[r.Value] = r.Position
			i, ok := c.inLog[r.Value]
			if !ok {
				c.report(Phantom, fmt.Sprintf("%s has %v, which is not in its input", output.Group, r))
				continue
			}
			input := c.Log[i]
			if previous, ok := latest[input.Partition]; ok && input.Offset < previous.Offset {
				c.report(Reordered, fmt.Sprintf("%s copied %v after %v", output.Group, input, previous))
			}
			latest[input.Partition] = input
			if input.Offset >= output.Offsets[input.Partition] {
				c.report(PartialTransaction, fmt.Sprintf("%s copied %v without committing its offset", output.Group, input))
			}
		}
		for _, input := range c.Log {
			if _, ok := copied[input.Value]; !ok && input.Offset < output.Offsets[input.Partition] {
				c.report(Lost, fmt.Sprintf("%s committed the offset of %v without copying it", output.Group, input))
			}
		}
	}
}

// checkRestores requires each key to have its last committed value, or a later undecided one.
func (c *checker) checkRestores() {
	// possible has the values that each key may have after the updates so far. "" means that it is absent.
	possible, applied := map[string][]string{}, 0
	for _, restore := range c.Restores {
		for _, u := range c.Updates[applied:restore.Updates] {
			if possible[u.Key] == nil {
				possible[u.Key] = []string{""}
			}
			switch u.Outcome {
			case Committed:
				possible[u.Key] = []string{u.Value}
			case Undecided:
				possible[u.Key] = append(possible[u.Key], u.Value)
			}
		}
		applied = restore.Updates
		if restore.Position < restore.HighWatermark {
			c.report(DeadEnd, fmt.Sprintf("a reader of the compacted topic stays at offset %d, and the high watermark is %d",
				restore.Position, restore.HighWatermark))
			continue
		}
		for key, value := range restore.Table {
			if possible[key] == nil {
				c.report(Phantom, fmt.Sprintf("key %q has %q", key, value))
			}
		}
		for key, values := range possible {
			// A slow consumer may read an old value of a deleted key, and reach the tombstone only after compaction has
			// removed it. The key then keeps that value, which possible no longer lists.
			missedTombstone := restore.Slow && slices.Contains(values, "")
			if value := restore.Table[key]; !slices.Contains(values, value) && !missedTombstone {
				c.report(WrongTable, fmt.Sprintf("after %d updates, key %q has %q instead of one of %q", applied, key, value, values))
			}
		}
	}
}
