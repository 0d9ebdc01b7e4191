package wal

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
)

const syncTime, requestsEach = 2 * time.Millisecond, 500

// converse has clients send one request after another, with a pause in between. It returns the number
// of commits, and how often a request took longer than a limit of virtual time.
func converse(t *testing.T, clients int, pause, limit time.Duration) (commits, late int) {
	synctest.Test(t, func(t *testing.T) {
		l := newLog(volume.NewMemoryFS(), 1<<30)
		defer l.Close()
		l.opts.Run = func(commit func() error) error {
			commits++
			time.Sleep(syncTime)
			return commit()
		}
		var all sync.WaitGroup
		var mu sync.Mutex
		for client := range clients {
			all.Go(func() {
				for i := range int64(requestsEach) {
					time.Sleep(pause + time.Duration(client)*10*time.Microsecond)
					sent := time.Now()
					assert.NoError(t, l.Append(Entry{Segment{Base: int64(client)}, i, []byte("x")}, func() {}).Wait(t.Context()))
					mu.Lock()
					if time.Since(sent) > limit {
						late++
					}
					mu.Unlock()
				}
			})
		}
		all.Wait()
	})
	return commits, late
}

func TestRequestsInFlightShareOneCommit(t *testing.T) {
	commits, _ := converse(t, 5, syncTime/10, 0)
	require.InDelta(t, requestsEach, commits, 2)
}

func TestLoneRequestWaitsForNoOther(t *testing.T) {
	_, late := converse(t, 1, 0, syncTime)
	require.Zero(t, late)
}

func TestCommitsRarelyWaitForSlowClients(t *testing.T) {
	_, late := converse(t, 5, 3*syncTime/2, 2*syncTime)
	require.Less(t, late, 5*requestsEach/20)
}
