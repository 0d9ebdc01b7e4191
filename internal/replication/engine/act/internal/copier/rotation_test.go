package copier

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/partition"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

const (
	// responseLimit is the size limit of the model's fetches, and quotaBurst the largest response that its quota allows.
	responseLimit, quotaBurst = 1000, 10_000
	// throttleTime is how long a withheld response delays the next fetch.
	throttleTime = time.Second
)

// sourceLog is a partition of the source. Each batch has one offset.
type sourceLog struct {
	task         *task
	batches      []int // sizes
	leftOutCount int   // the delivered responses in a row that have left out its next batch
}

func (l *sourceLog) uncopied() []int { return l.batches[l.task.position():] }

// source models how a broker fills and withholds the responses to a worker's fetches.
type source struct {
	logs []*sourceLog
	now  time.Time
}

func newSource(partitions int) *source {
	s := &source{now: time.Unix(1, 0)}
	for i := range int32(partitions) {
		config := partition.Config{Source: cluster.Ref{Partition: cluster.Partition{Topic: "t", Index: i}}, Stored: new(state.Partition)}
		job := &Job{Machine: partition.New(s.now, config, cluster.Bounds{}, partition.OrdinaryRecords)}
		s.logs = append(s.logs, &sourceLog{task: &task{job: job}})
	}
	return s
}

func (s *source) tasks() (tasks []*task) {
	for _, log := range s.logs {
		tasks = append(tasks, log.task)
	}
	return tasks
}

func (s *source) logOf(t *task) *sourceLog { return s.logs[t.job.Name().Index] }

// fill returns how many batches of each task a response has, and its size.
func (s *source) fill(tasks []*task) (counts []int64, size int) {
	counts = make([]int64, len(tasks))
	for i, t := range tasks {
		limit := min(size+responseLimit/2, responseLimit)
		for _, batch := range s.logOf(t).uncopied() {
			if size > 0 && size+batch > limit {
				break
			}
			size += batch
			counts[i]++
		}
	}
	return counts, size
}

// round fetches and copies once. It reports whether the response was delivered.
func (s *source) round(r *rotation, tasks []*task, overQuota bool) bool {
	tasks = r.order(tasks)
	counts, size := s.fill(tasks)
	results := make([]cluster.Fetched, len(tasks))
	if overQuota || size > quotaBurst {
		for i := range results {
			results[i].Err = cluster.ErrThrottled
		}
		r.advance(tasks, results, s.now)
		s.now = s.now.Add(throttleTime)
		return false
	}
	for i, t := range tasks {
		results[i].Chunk = &cluster.Chunk{Next: t.position(), End: int64(len(s.logOf(t).batches))}
		if counts[i] > 0 {
			t.chunk = results[i].Chunk
		}
	}
	r.advance(tasks, results, s.now)
	for i, t := range tasks {
		log := s.logOf(t)
		log.leftOutCount++
		if counts[i] > 0 || len(log.uncopied()) == 0 {
			log.leftOutCount = 0
		}
		t.job.Stored.SourcePosition += counts[i]
		t.chunk = nil
	}
	s.now = s.now.Add(time.Millisecond)
	return true
}

// unevenTraffic returns a source with many empty partitions, the few that get records, and a function that writes to those.
func unevenTraffic(random *rand.Rand) (s *source, active []*sourceLog, write func()) {
	s = newSource(8 + random.IntN(60))
	for _, i := range random.Perm(len(s.logs))[:2+random.IntN(7)] {
		active = append(active, s.logs[i])
	}
	trickling := 1 + random.IntN(len(active)-1)
	sizes := []int{10, 200, responseLimit / 2, responseLimit + 1, quotaBurst}
	return s, active, func() {
		for i, log := range active {
			switch {
			case i < trickling && random.IntN(10) > 0:
				log.batches = append(log.batches, 10)
			case i >= trickling && len(log.uncopied()) < 10:
				log.batches = append(log.batches, sizes[random.IntN(len(sizes))], sizes[random.IntN(len(sizes))])
			}
		}
	}
}

func TestEveryPartitionGetsItsTurn(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		s, active, write := unevenTraffic(random)
		// A steady quota withholds the same number of responses after each that it delivers.
		withheld, steady := random.IntN(5), random.IntN(2) == 0
		var r rotation
		for range 100 {
			write()
			if !steady {
				withheld = random.IntN(5)
			}
			for range withheld {
				s.round(&r, s.tasks(), true)
			}
			s.round(&r, s.tasks(), false)
			for _, log := range active {
				require.LessOrEqual(t, log.leftOutCount, len(active), "seed %d, %v", seed, log.task.job.Name())
			}
		}
	}
}

// Over a slow link, the pool divides the jobs again after every round.
func TestTurnsFollowJobsToOtherWorkers(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		s, active, write := unevenTraffic(random)
		var rotations [2]rotation
		for range 100 {
			write()
			var shares [len(rotations)][]*task
			for _, task := range s.tasks() {
				i := random.IntN(len(shares))
				shares[i] = append(shares[i], task)
			}
			for i, share := range shares {
				if len(share) > 0 {
					rotations[i].resume(share)
					s.round(&rotations[i], share, false)
				}
			}
			for _, log := range active {
				require.LessOrEqual(t, log.leftOutCount, len(active), "seed %d, %v", seed, log.task.job.Name())
			}
		}
	}
}

func TestBatchBeyondTheQuotaBlocksOthersOnlyOnce(t *testing.T) {
	s := newSource(3)
	s.logs[0].batches = slices.Repeat([]int{responseLimit}, 100)
	s.logs[1].batches = []int{quotaBurst + 1}
	var r rotation
	var withheldRuns []int
	for range 20 {
		withheld := 0
		for r.resume(s.tasks()); !s.round(&r, s.tasks(), false); r.resume(s.tasks()) {
			withheld++
			require.Less(t, withheld, 100)
		}
		withheldRuns = append(withheldRuns, withheld)
	}
	want := slices.Concat([]int{0, int(maxWithheldTime/throttleTime) + 1}, slices.Repeat([]int{1}, 18))
	require.Equal(t, want, withheldRuns)
	require.EqualValues(t, 20, s.logs[0].task.position())
}
