package scripts

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/iggykafka/gateway/internal/test/repository"
)

// job is a job of a GitHub workflow.
type job struct {
	Uses, If    string
	Needs       []string
	Permissions map[string]string
	Strategy    struct{ Matrix struct{ Steps []string } }
}

func jobsOf(t *testing.T, file string) map[string]job {
	var workflow struct{ Jobs map[string]job }
	require.NoError(t, yaml.Unmarshal([]byte(repository.Read(t, ".github/workflows/"+file)), &workflow))
	return workflow.Jobs
}

func TestGitHubRunsEveryStep(t *testing.T) {
	_, all, _ := strings.Cut(newCheckout(t, ".ci/run").run(0, ".ci/run --help"), "\nSteps: ")
	run := []string{"test-iggy"}
	for _, steps := range jobsOf(t, "ci.yml")["run"].Strategy.Matrix.Steps {
		run = append(run, strings.Fields(steps)...)
	}
	slices.Sort(run)
	require.ElementsMatch(t, strings.Fields(all), slices.Compact(run))
}

func TestPublishingWaitsForTheTests(t *testing.T) {
	jobs := jobsOf(t, "release.yml")
	var tested func(name string) bool
	tested = func(name string) bool {
		require.Empty(t, jobs[name].If, "a condition can run %s after a failure", name)
		return jobs[name].Uses == "./.github/workflows/ci.yml" || slices.ContainsFunc(jobs[name].Needs, tested)
	}
	require.Contains(t, jobs, "push")
	for name, job := range jobs {
		for scope, permission := range job.Permissions {
			require.True(t, permission == "read" || tested(name), "%s can write %s before the tests have passed", name, scope)
		}
	}
}
