package inspect

import (
	"context"
	"fmt"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"go.uber.org/zap"
)

const raiseFileLimit = "raise it with ulimit -n, LimitNOFILE or Docker's --ulimit nofile"

// CheckOpenFiles reports a server that is near its limit on open files.
func (i Inspector) CheckOpenFiles(ctx context.Context) {
	stats, err := i.Server.Stats(ctx) // CheckServer reports a missing permission
	switch {
	case err != nil, i.Server.Capabilities().Segments == nil:
	case stats.OpenFilesLimit == 0:
		i.estimateOpenFiles09(stats)
	case stats.OpenFilesCount > stats.OpenFilesLimit/4*3:
		i.warn("Iggy is near its limit on open files, and each partition takes four; "+raiseFileLimit,
			zap.Uint64("open_files", stats.OpenFilesCount), zap.Uint64("limit", stats.OpenFilesLimit))
	}
}

// usualFileLimit is the soft limit on open files that most systems give a process.
const usualFileLimit = 1024

// estimateOpenFiles09 says how many files Iggy 0.9 needs at its next start, if that is near the usual limit. At a start,
// it opens two files for each segment, although it may have been running with far fewer. It does not report its limit.
func (i Inspector) estimateOpenFiles09(stats *iggcon.Stats) {
	if files := 2*(int64(stats.SegmentsCount)+int64(stats.PartitionsCount)) + int64(stats.ClientsCount); files > usualFileLimit*3/4 {
		i.note("Iggy needs many open files, and does not start again if its limit is lower; the usual limit is 1,024, so "+raiseFileLimit,
			zap.String("open_files", fmt.Sprint("about ", files)))
	}
}
