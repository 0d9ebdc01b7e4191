package host_test

import (
	"errors"
	"fmt"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/coordinator/transaction"
)

// A transaction writes to two partitions, sends an offset and ends. The store fails at
// each of its operations in turn, before or after the operation takes effect.
func TestCrashAtEveryStep(t *testing.T) {
	for variant := range 16 {
		c := crash{commit: variant&1 != 0, bump: variant&2 != 0, applied: variant&4 != 0, producerSurvives: variant&8 != 0}
		for reached := true; reached; c.step++ {
			t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
				run(t, func(f *fixture) { reached = c.test(f) })
			})
		}
		require.GreaterOrEqual(t, c.step, 7)
	}
}

type crash struct {
	commit, bump bool
	// step is the number of the operation that fails, and applied whether it takes effect.
	step    int
	applied bool
	// producerSurvives makes the producer retry after the restart. Otherwise it is gone.
	producerSurvives bool
}

// test reports whether the transaction has as many steps.
func (c crash) test(f *fixture) (reached bool) {
	operations := 0
	f.store.Intercept(func(_ string, apply func()) error {
		if operations < c.step || operations == c.step && c.applied {
			apply()
		}
		if operations++; operations > c.step {
			reached = true
			return errors.New("crashed")
		}
		return nil
	})
	requests := []func() transaction.Code{
		func() transaction.Code { return f.write(p0, p1) },
		func() transaction.Code { return f.sendOffset(5) },
		func() transaction.Code { return f.end(c.commit, c.bump) },
	}
	for len(requests) > 0 && requests[0]() == transaction.None {
		requests = requests[1:]
	}
	f.crash()
	if c.producerSurvives {
		for ; len(requests) > 0; requests = requests[1:] {
			f.ok(requests[0]())
		}
	}
	f.wait(deadline)

	committed := f.committed() == 5
	if len(requests) == 0 {
		require.Equal(f, c.commit, committed, "the outcome that the producer was told")
	}
	want := `^(r?A+)?$`
	if committed {
		require.True(f, c.commit)
		want = `^rC+$`
	}
	require.Regexp(f, want, f.log(p0))
	require.Regexp(f, want, f.log(p1))
	require.False(f, f.pending())
	require.False(f, f.state().Open())
	return reached
}

func TestEpochsRunOut(t *testing.T) {
	run(t, func(f *fixture) {
		for range math.MaxInt16 - 1 {
			f.ok(f.end(false, true))
		}
		last := f.producer
		require.Equal(f, transaction.Producer{ID: 1, Epoch: math.MaxInt16 - 1}, last)
		f.ok(f.write(p0))
		f.store.Fail("marker")
		f.ok(f.end(true, true))
		require.Equal(f, transaction.Producer{ID: 2}, f.producer)

		f.crash()
		require.Equal(f, transaction.Producer{ID: 1, Epoch: math.MaxInt16}, f.store.Log(p0)[1].Producer)
		f.producer = last
		f.ok(f.end(true, true))
		require.Equal(f, transaction.Producer{ID: 2}, f.producer, "a retry gets the same identity")
		f.ok(f.write(p0))
	})
}
