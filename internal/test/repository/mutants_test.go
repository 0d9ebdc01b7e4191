package repository

import (
	"path"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/test/mutate/planter"
	"github.com/iggykafka/gateway/internal/test/tier"
)

// The lists quote source text, so a mere rename can outdate them. That fails CI, but not `make test`.
func TestNamedMutantsApply(t *testing.T) {
	tier.Long(t)
	p, err := planter.New(root)
	require.NoError(t, err)
	var folders []string
	for _, file := range goFiles(t) {
		folders = append(folders, path.Dir(file))
	}
	slices.Sort(folders)
	for _, folder := range slices.Compact(folders) {
		for _, list := range glob(t, path.Join(folder, "testdata/mutants.txt")) {
			require.NoError(t, p.PlantAll(Read(t, list)), list)
		}
	}
	require.NotEmpty(t, p.Mutants)
}
