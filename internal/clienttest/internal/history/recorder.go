package history

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// forever is the progress of a client that has finished.
const forever = math.MaxInt64

// recorder collects a History from concurrent clients.
type recorder struct {
	pause time.Duration
	clock atomic.Int64
	idle  atomic.Bool // clients begin no new round
	// awaited is when the test last began to wait for progress.
	awaited atomic.Int64

	mu      sync.Mutex
	history History
	// progress holds, by client, when its latest completed work began.
	progress map[string]int64
	// stored holds, by partition, when the latest acknowledged send began.
	stored [partitions]int64
	errs   []error
	// read is history.Read as a set.
	read map[Content]bool
	// dated has the partition and the timestamp of each acknowledged record in history.Sent.
	dated []Lookup
	// obstacles holds, by client, why its last Action made no progress.
	obstacles map[string]error

	produceStall, commitStall stallTimer
}

func newRecorder(pause time.Duration) *recorder {
	return &recorder{pause: pause, progress: map[string]int64{}, read: map[Content]bool{}, obstacles: map[string]error{}}
}

// now returns a time that is later than all that it returned before.
func (r *recorder) now() int64 { return r.clock.Add(1) }

func (r *recorder) addSend(send Send) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.history.Sends = append(r.history.Sends, send)
}

func (r *recorder) addSent(content Content, partition int32, acknowledged bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.history.Sent = append(r.history.Sent, content)
	if acknowledged {
		r.dated = append(r.dated, Lookup{Time: content.Timestamp, Position: Position{Partition: partition}})
	}
}

// addRead notes the content of a record of the workload's topic, and decodes it.
func (r *recorder) addRead(record *kgo.Record) Record {
	decoded := decode(record)
	content := contentOf(decoded.Value, record)
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.read[content] {
		r.read[content], r.history.Read = true, append(r.history.Read, content)
	}
	return decoded
}

// nextLookup returns a lookup without its result. Every other one is for a recent record.
func (r *recorder) nextLookup(n int) Lookup {
	r.mu.Lock()
	defer r.mu.Unlock()
	among := len(r.dated)
	if n%2 == 0 {
		among = min(among, 20)
	}
	return r.dated[len(r.dated)-1-n*7919%among]
}

func (r *recorder) addLookup(lookup Lookup) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.history.Lookups = append(r.history.Lookups, lookup)
}

func (r *recorder) addTransaction(transaction Transaction) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.history.Transactions = append(r.history.Transactions, transaction)
}

func (r *recorder) addRun(run []Record) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.history.Runs = append(r.history.Runs, run)
}

func (r *recorder) addCommit(commit Commit) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.history.Commits = append(r.history.Commits, commit)
	if commit.Acknowledged {
		r.progress[committer(commit.Partition)] = commit.Start
		r.commitStall.event()
	}
}

func (r *recorder) addOffsetRead(read OffsetRead) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.history.OffsetReads = append(r.history.OffsetReads, read)
}

func (r *recorder) addUpdates(updates []Update) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.history.Updates = append(r.history.Updates, updates...)
}

func (r *recorder) addRestore(restore Restore) {
	r.mu.Lock()
	defer r.mu.Unlock()
	restore.Updates = len(r.history.Updates)
	r.history.Restores = append(r.history.Restores, restore)
}

func (r *recorder) addFailure(failure Failure) {
	r.mu.Lock()
	defer r.mu.Unlock()
	failure.At = time.Now()
	r.history.Failures = append(r.history.Failures, failure)
}

// addProgress notes that a client has completed work that began at start.
func (r *recorder) addProgress(client string, start int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.progress[client] = max(r.progress[client], start)
}

// addResult notes the result of an Action that began at start.
func (r *recorder) addResult(client string, start int64, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.obstacles[client] = err
	if err == nil {
		r.progress[client] = start
	}
}

// addStored notes that a partition has acknowledged a send that began at start.
func (r *recorder) addStored(partition int32, start int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stored[partition] = max(r.stored[partition], start)
	r.produceStall.event()
}

func (r *recorder) storedSince(partition int32, since int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.stored[partition] > since
}

// addError notes an error that no fault may cause.
func (r *recorder) addError(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.errs = append(r.errs, err)
}

func (r *recorder) err() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return errors.Join(r.errs...)
}

// expect registers a client that has to make progress after each fault.
func (r *recorder) expect(client string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.progress[client] = 0
}

// stalled lists the clients that have completed no work that began after since.
func (r *recorder) stalled(since int64) (clients []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for client, start := range r.progress {
		if start <= since {
			if err := r.obstacles[client]; err != nil {
				client = fmt.Sprintf("%s (%v)", client, err)
			}
			clients = append(clients, client)
		}
	}
	slices.Sort(clients)
	return clients
}

func committer(partition int32) string { return fmt.Sprint("consumer of partition ", partition) }

// acknowledged returns the records that a partition has acknowledged, in offset order.
func (r *recorder) acknowledged(partition int32) (records []Record) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, send := range r.history.Sends {
		if send.Acknowledged && send.Partition == partition && send.Offset != unknownOffset {
			records = append(records, send.Record)
		}
	}
	slices.SortFunc(records, func(a, b Record) int { return cmp.Compare(a.Offset, b.Offset) })
	return records
}
