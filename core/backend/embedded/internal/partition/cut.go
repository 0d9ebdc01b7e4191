package partition

import (
	"cmp"
	"fmt"
	"time"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/segment"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
)

// logEnd is where a log ended at one instant. It includes the batches that consumers did not see yet, because
// the metadata may already describe their producers.
type logEnd struct {
	segments int
	last     volume.KeptFile
}

// Cut returns the files of logs as they were at one instant, and how long it has stopped the logs for that. It calls
// atInstant while all logs are stopped, so atInstant must do no I/O. The caller must have paused the checkpoints,
// which keeps the segments in their logs. Cut fails if a partition is offline.
//
// Stopping one log at a time would not do. A client could append to a log that Cut has passed, and after
// the acknowledgment to one that it has not reached. The result would have only the second of those writes.
func Cut(logs []*Log, atInstant func()) (files []*volume.KeptFile, pause time.Duration, err error) {
	ends := make([]logEnd, len(logs))
	began := time.Now()
	for i, p := range logs {
		ends[i] = p.freeze()
	}
	atInstant()
	for _, p := range logs {
		p.thaw()
	}
	pause = time.Since(began)

	for i, p := range logs {
		log, err := p.Snapshot(0)
		if err != nil {
			return nil, pause, fmt.Errorf("a partition is offline: %w", err)
		}
		if end := &ends[i]; end.segments > 0 {
			for _, g := range log.Segments[:end.segments-1] {
				files = append(files, new(keptFile(&g)))
			}
			files = append(files, &end.last)
		}
	}
	return files, pause, nil
}

func keptFile(g *segment.Segment) volume.KeptFile {
	return volume.KeptFile{Path: g.Name, Size: g.Size, Written: cmp.Or(g.Written, g.Created)}
}
