package inspect

import (
	"context"
	"testing"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// reporting is a server with fixed statistics.
type reporting struct {
	driver.Driver
	driver.Segments
	stats iggcon.Stats
}

func (r reporting) Stats(context.Context) (*iggcon.Stats, error) { return &r.stats, nil }
func (r reporting) Capabilities() driver.Capabilities            { return driver.Capabilities{Segments: r} }

func TestOpenFilesAreComparedWithTheReportedLimit(t *testing.T) {
	findings := func(stats iggcon.Stats) (found []Finding) {
		Inspector{Server: reporting{stats: stats}, Report: func(f Finding) { found = append(found, f) }}.CheckOpenFiles(t.Context())
		return found
	}
	require.Empty(t, findings(iggcon.Stats{SegmentsCount: 5000, OpenFilesCount: 700, OpenFilesLimit: 1024}), "full segments take no files")
	require.True(t, findings(iggcon.Stats{OpenFilesCount: 800, OpenFilesLimit: 1024})[0].Serious)
	require.False(t, findings(iggcon.Stats{SegmentsCount: 5000})[0].Serious, "without a limit, it is only an estimate")
}
