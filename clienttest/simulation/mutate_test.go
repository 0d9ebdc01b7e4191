//go:build synctests

package simulation

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	mutate = flag.Bool("mutants", false, "build and run the mutants")
	budget = flag.Int("budget", 40, "how many suitable seeds a mutant may survive")
)

// apply returns the absolute path of the mutant's file, and its changed text.
func (m mutant) apply(t *testing.T) (path, mutated string) {
	path, err := filepath.Abs(filepath.Join("..", "..", m.file))
	require.NoError(t, err)
	source, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, 1, strings.Count(string(source), m.old), "%s must contain %q once; adapt the mutant", m.file, m.old)
	return path, strings.Replace(string(source), m.old, m.new, 1)
}

// build compiles the simulator with the mutant. It takes its build tags from GOFLAGS.
func (m mutant) build(t *testing.T) (binary string) {
	dir := t.TempDir()
	binary, replacement, overlay := filepath.Join(dir, "simulator"), filepath.Join(dir, "mutant.go"), filepath.Join(dir, "overlay.json")
	path, mutated := m.apply(t)
	encoded, err := json.Marshal(struct{ Replace map[string]string }{map[string]string{path: replacement}})
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(replacement, []byte(mutated), 0o600))
	require.NoError(t, os.WriteFile(overlay, encoded, 0o600))
	output, err := exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off", "-overlay", overlay, "-o", binary, ".").CombinedOutput()
	require.NoError(t, err, "%s", output)
	return binary
}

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

func TestMutantsApply(t *testing.T) {
	for _, m := range mutants {
		t.Run(m.name, func(t *testing.T) {
			m.apply(t)
			require.Len(t, m.seeds(), *budget, "seeds that can find it")
		})
	}
}

func TestMutantsAreFound(t *testing.T) {
	if !*mutate {
		t.Skip("run make mutants")
	}
	selected := 0
	for _, m := range mutants {
		t.Run(m.name, func(t *testing.T) {
			selected++
			t.Parallel()
			binary, finding := m.build(t), regexp.MustCompile("("+m.finding+").{0,120}")
			for i, seed := range m.seeds() {
				log, _, err := runProcess(t, binary, m.test(), seed, "", t.TempDir(), mutantFlags[m.name]...)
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
