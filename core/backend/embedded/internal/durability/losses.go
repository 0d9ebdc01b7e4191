package durability

import (
	"errors"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/kv"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/wal"
)

// This file reports a shared log that has lost its end. That does not stop a start, because none of the evidence is
// proof: a device can garble an interrupted write, and a copy of a running store can lack a file of the log although
// it has that file's witness (wal/witness.go).

var flawDescriptions = map[wal.Flaw]string{
	wal.Garbled:   "the end of the shared write-ahead log is damaged",
	wal.Shortened: "a file of the shared write-ahead log is shorter than what was synced",
	wal.Missing:   "a file of the shared write-ahead log is missing",
}

// reportLosses logs and reports the flaws of a loaded log, and returns whether any may have lost records.
func reportLosses(d *volume.Dir, meta *kv.DB, log *wal.Log) (lost bool) {
	last, _ := meta.LastProcess() // the caller has read it too
	for _, found := range log.Findings(last.Witnesses) {
		file := zap.String("file", found.Path)
		if found.Flaw == wal.Interrupted {
			d.Log.Warn("ignoring the incomplete end of the shared write-ahead log, left by an interrupted write", file)
			continue
		}
		lost = true
		description := flawDescriptions[found.Flaw] + ", so acknowledged records may be lost"
		d.Log.Error(description, file)
		d.Report(volume.Problem{Path: found.Path, Description: description,
			Action: "replay the log's intact records; keep its files in " + volume.QuarantineDir})
	}
	return lost
}

// quarantineFiles puts the files of a log that has lost records in the quarantine. The operator may need them: a replay
// leaves no hole in a segment, so it also drops the intact records that follow lost ones.
func quarantineFiles(d *volume.Dir, log *wal.Log) {
	var errs error
	for _, path := range log.Paths() {
		_, err := d.KeepInQuarantine(path)
		errs = errors.Join(errs, err)
	}
	if errs != nil {
		d.Log.Warn("cannot keep a copy of the shared write-ahead log", zap.Error(errs))
	}
}
