//go:build synctests

package simulation

import (
	"errors"
	"flag"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/test/mutate/planter"
)

var (
	mutate = flag.Bool("mutants", false, "build and run the mutants")
	budget = flag.Int("budget", 40, "how many suitable seeds a mutant may survive")
)

// test returns the test whose seeds must find the mutant.
func (m mutant) test() string {
	if strings.HasPrefix(m.name, "replica: ") {
		return "TestReplica"
	}
	if strings.HasPrefix(m.name, "rewrite: ") {
		return "TestRewrite"
	}
	if strings.HasPrefix(m.name, "volume: ") {
		return "TestVolume"
	}
	if strings.HasPrefix(m.name, "health: ") {
		return "TestHealth"
	}
	if strings.HasPrefix(m.name, "pool: ") {
		return "TestPool"
	}
	if strings.HasPrefix(m.name, "quorum: ") {
		return "TestQuorum"
	}
	return "TestSeeds"
}

// plan returns what a seed of that test chooses.
func (m mutant) plan(seed uint64) plan {
	if m.test() == "TestRewrite" {
		return newRewritePlan(seed).plan
	}
	return newPlan(seed, "")
}

// seeds returns the first seeds that can find the mutant. They draw their own formats.
func (m mutant) seeds() (suitable []uint64) {
	for seed := *first; len(suitable) < *budget && seed < *first+10_000; seed++ {
		if m.needs(m.plan(seed)) {
			suitable = append(suitable, seed)
		}
	}
	return suitable
}

// plantMutants fails unless all mutants apply.
func plantMutants(t *testing.T) *planter.Planter {
	p, err := planter.New(filepath.Join("..", "..", ".."))
	require.NoError(t, err)
	for _, m := range mutants {
		err = errors.Join(err, p.Plant(planter.Patch{Name: m.name, In: m.in, Old: m.old, New: m.new}))
	}
	require.NoError(t, err)
	return p
}

func TestMutantsApply(t *testing.T) {
	plantMutants(t)
	for _, m := range mutants {
		t.Run(m.name, func(t *testing.T) {
			require.Len(t, m.seeds(), *budget, "seeds that can find it")
		})
	}
}

func TestMutantsAreFound(t *testing.T) {
	if !*mutate {
		t.Skip("run make mutants")
	}
	binary := filepath.Join(t.TempDir(), "simulator")
	require.NoError(t, plantMutants(t).Build(t.Context(), ".", binary))
	selected := 0
	for _, m := range mutants {
		t.Run(m.name, func(t *testing.T) {
			selected++
			t.Parallel()
			finding := regexp.MustCompile("(" + m.finding + ").{0,120}")
			for i, seed := range m.seeds() {
				log, _, err := runProcess(t, binary, m.test(), seed, "", t.TempDir(), m.name)
				if err == nil {
					continue
				}
				if found := finding.Find(failure(log)); found != nil {
					fmt.Printf("%s: found by seed %d, try %d: %s\n", m.name, seed, i+1, found)
					return
				}
				t.Logf("seed %d fails in another way (%v):\n%s", seed, err, verdict(log))
			}
			t.Errorf("the mutant has survived the seeds %v", m.seeds())
		})
	}
	require.NotZero(t, selected, "MUTANT matches the name of no mutant")
}
