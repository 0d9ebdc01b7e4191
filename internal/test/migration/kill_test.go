package migration

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/replication/migrate"
	"github.com/iggykafka/gateway/internal/replication/migrate/migratetest"
	"github.com/iggykafka/gateway/internal/replication/mirror"
)

// The requests that change the target for a topic with one partition and one group, in order.
const (
	stepCreateState = iota + 1
	stepClaim
	stepStoreSkips
	stepCreateTopic
	stepBegin
	stepAnnounceCommit
	stepCommit
	stepCommitDone
	stepIntent
	stepRecords
	stepCopied
	steps = stepCopied + 3 // and the commit of an offset that needs the records
)

// tap passes the requests that change the target to a function, which says whether to send them.
type tap struct {
	mu      sync.Mutex
	seen    int
	dead    bool
	configs bool // changes of configs count too
	decide  func(step int, request []byte) bool
}

type tappedConn struct {
	net.Conn
	*tap
}

func (c tappedConn) Write(request []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	send := !c.dead
	if key := kmsg.Key(binary.BigEndian.Uint16(request[4:])); send && (key == kmsg.Produce || key == kmsg.OffsetCommit ||
		key.Int16() == mirror.ImportKey || key == kmsg.IncrementalAlterConfigs && c.configs ||
		key == kmsg.CreateTopics && !validatesOnly(request)) {
		c.seen++
		send = c.decide(c.seen, slices.Clone(request))
	}
	if !send {
		_ = c.Close()
	}
	return c.Conn.Write(request)
}

// validatesOnly reads the last field of a CreateTopics request, before its empty tags.
func validatesOnly(request []byte) bool { return request[len(request)-2] == 1 }

// tapped runs with a tap. After kill, nothing more reaches the target.
func (p *pair) tapped(decide func(step int, request []byte, kill func()) bool) (*migrate.Summary, error) {
	ctx, cancel := context.WithCancel(p.t.Context())
	defer cancel()
	tap := &tap{configs: p.options.Offsets == migrate.Same}
	tap.decide = func(step int, request []byte) bool {
		return decide(step, request, func() { tap.dead = true; cancel() })
	}
	client := p.target.NewClient(p.t, kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return tappedConn{conn, tap}, nil
	}))
	defer client.Close()
	return with(p, client, func(m *migrate.Migration) (*migrate.Summary, error) {
		if p.tapFinish {
			return m.Finish(ctx, migrate.RunOptions{})
		}
		return m.Run(ctx, migrate.RunOptions{Rate: p.rate})
	})
}

// killAt kills a run in place of a request, and returns that request.
func (p *pair) killAt(at int) (withheld []byte) {
	_, err := p.tapped(func(step int, request []byte, kill func()) bool {
		if step == at {
			withheld = request
			kill()
		}
		return step != at
	})
	require.Error(p.t, err)
	require.NotNil(p.t, withheld)
	return withheld
}

// deliver sends a request to the target, and waits for the response.
func (p *pair) deliver(request []byte) {
	conn, err := net.Dial("tcp", p.target.Addr)
	if assert.NoError(p.t, err) {
		defer conn.Close()
		_, _ = conn.Write(request)
		_, err = io.ReadFull(conn, make([]byte, 4))
		assert.NoError(p.t, err)
	}
}

// runWithLate resumes, and lets a killed run's request arrive just before one of this run's, or after it.
func (p *pair) runWithLate(late []byte, before int) *migrate.Summary {
	summary, err := p.tapped(func(step int, _ []byte, _ func()) bool {
		if step == before {
			p.deliver(late)
			late = nil
		}
		return true
	})
	require.NoError(p.t, err, "%+v", summary)
	if late != nil {
		p.deliver(late)
	}
	return summary
}

// scenes gives each subtest a topic, a group and a state topic of one name, in the same two gateways.
// The topic has offsets 3 to 19. The group is at 3, which needs no records, and later at 12.
func scenes(t *testing.T, target *migratetest.Side) func(name string, test func(t *testing.T, p *pair, topic string)) {
	source := start(t)
	return func(name string, test func(t *testing.T, p *pair, topic string)) {
		t.Run(name, func(t *testing.T) {
			p := newPair(t, source, target)
			p.options = migrate.Options{
				StateTopic: "__" + name, Selection: migrate.Selection{TopicPatterns: []string{name}, GroupPatterns: []string{name, name + "-lagging"}},
				Offsets: migrate.Translated, SkipACLs: true, SkipQuotas: true, Timeout: migratetest.Patience,
			}
			source.Create(t, name, 1)
			source.Produce(t, migratetest.Numbered(name, 0, 0, 20)...)
			source.Trim(t, name, 0, 3)
			source.Commit(t, name, name, 0, 3)
			source.Commit(t, name+"-lagging", name, 0, 12)
			test(t, p, name)
		})
	}
}

func TestLostResponseAtEveryStep(t *testing.T) {
	eachBackend(t, func(t *testing.T, target *migratetest.Side) {
		scene := scenes(t, target)
		for at := 1; at <= steps; at++ {
			scene(fmt.Sprint("step-", at), func(t *testing.T, p *pair, topic string) {
				var last int
				summary, err := p.tapped(func(step int, request []byte, _ func()) bool {
					if last = step; step == at {
						p.deliver(request)
					}
					return step != at
				})
				require.NoError(t, err)
				require.Empty(t, summary.Findings)
				require.Contains(t, []int{steps, steps + 1}, last, "the list of steps is complete")
				migratetest.RequireCopy(t, p.source, target, topic, topic, topic+"-lagging")
			})
		}
	})
}

// A run is killed at each step, and its last request is lost or arrives during the next run. The
// source grows in between.
func TestKillAtEveryStep(t *testing.T) {
	eachBackend(t, func(t *testing.T, target *migratetest.Side) {
		scene := scenes(t, target)
		for at := 1; at <= steps; at++ {
			arrivals := []int{1, 2} // before and after the claim
			if at == stepRecords || at == stepCopied {
				arrivals = []int{1, 2, 3, 4, 99} // then the intent, the records and their confirmation
			}
			for _, before := range append(arrivals, 0) {
				scene(fmt.Sprint("step-", at, "-late-", before), func(t *testing.T, p *pair, topic string) {
					late := p.killAt(at)
					p.source.Produce(t, migratetest.Numbered(topic, 0, 20, 5)...)
					if before == 0 {
						require.Empty(t, p.run().Findings)
					} else {
						require.Empty(t, p.runWithLate(late, before).Findings)
					}
					migratetest.RequireCopy(t, p.source, target, topic, topic, topic+"-lagging")
				})
			}
		}
	})
}

// The next run has a rate limit, with which it fetches less and makes smaller batches.
func TestLateBatchOfAnotherSize(t *testing.T) {
	eachBackend(t, func(t *testing.T, target *migratetest.Side) {
		scene := scenes(t, target)
		for before := 2; before <= 6; before++ {
			scene(fmt.Sprint("late-", before), func(t *testing.T, p *pair, topic string) {
				for i := range 4 {
					record := migratetest.Numbered(topic, 0, 20+i, 1)[0]
					record.Value = make([]byte, 3000)
					_, _ = rand.NewChaCha8([32]byte{byte(i)}).Read(record.Value)
					p.source.Produce(t, record)
				}
				late := p.killAt(stepRecords)
				p.rate = 32 << 10
				p.runWithLate(late, before)
				migratetest.RequireCopy(t, p.source, target, topic, topic+"-lagging")
			})
		}
	})
}

// The source deletes a part of the batch in doubt, and the next run's batch is as long. The target
// takes the second of them for a retry of the first.
func TestLateBatchOfDeletedRecords(t *testing.T) {
	eachBackend(t, func(t *testing.T, target *migratetest.Side) {
		scene := scenes(t, target)
		for before := 1; before <= 6; before++ {
			scene(fmt.Sprint("late-", before), func(t *testing.T, p *pair, topic string) {
				late := p.killAt(stepRecords)
				p.source.Produce(t, migratetest.Numbered(topic, 0, 20, 5)...)
				want := p.source.Read(t, topic)[0]
				p.source.Trim(t, topic, 0, 8)
				summary := p.runWithLate(late, before)
				if before <= 4 { // the claim, the deletion, the intent, the records
					require.Zero(t, summary.DeletedBeforeCopy)
				} else {
					require.EqualValues(t, 5, summary.DeletedBeforeCopy)
					want = want.From(8)
				}
				got := target.Read(t, topic)[0]
				require.Equal(t, want.Contents(), got.Contents())
				require.Equal(t, "value 12", string(got.From(target.Committed(t, topic+"-lagging", topic, 0).At)[0].Value))
			})
		}
	})
}

// Something else writes after the run has checked the partition.
func TestForeignWriteDuringRun(t *testing.T) {
	t.Parallel()
	target := start(t)
	scenes(t, target)("raced", func(t *testing.T, p *pair, topic string) {
		summary, err := p.tapped(func(step int, _ []byte, _ func()) bool {
			if step == stepRecords {
				assert.NoError(t, target.Client.ProduceSync(t.Context(), migratetest.Numbered(topic, 0, 99, 1)...).FirstErr())
			}
			return true
		})
		require.ErrorIs(t, err, migrate.ErrIncomplete)
		require.Contains(t, text(summary.Findings), "something else has written to the target, at offset 0")
		require.Contains(t, p.fail(), "something else has written to the target, at offset 0")
		require.Len(t, target.Read(t, topic)[0], 18)
		require.EqualValues(t, -1, target.Committed(t, topic+"-lagging", topic, 0).At)
	})
}
