package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
)

// A file of the log cannot itself show that it has lost its end, or that it is gone. So each has a witness: an empty
// file whose name contains a length up to which the log's file has been synced.
//
// A witness is never synced itself. A file system with a journal stores its name during the next commit, which makes
// the log's file grow. If the stored name is outdated, it only claims a smaller length. And a witness is durably
// removed before its file is deleted or rewritten. So it never claims too much.
//
// Witnesses are outside the log's directory, so that they outlive its deletion, and so that the backup of a running
// store, which misses some files, has none.

const (
	witnessFormat = "SYNCED-%016x-%016x-%d"
	// A witness is renamed once its file has grown by 1/witnessStep, so only a few commits do that.
	witnessStep = 8
)

type witness struct {
	fileID
	length int64
}

func (w witness) name() string { return fmt.Sprintf(witnessFormat, w.sequence, w.salt, w.length) }

func parseWitness(name string) (w witness, ok bool) {
	_, err := fmt.Sscanf(name, witnessFormat, &w.sequence, &w.salt, &w.length)
	return w, err == nil && w.name() == name
}

func (l *Log) witnessPath(w witness) string { return l.fs.PathJoin(l.opts.WitnessDir, w.name()) }

// createWitness is called once a file's name is durable; writing is held. The log works without one.
func (l *Log) createWitness(f *file) {
	if out, err := l.fs.CreateFile(l.witnessPath(witness{f.fileID, 0})); err == nil {
		_ = out.Close() // it has no contents
	}
}

// advanceWitness is called after a file's sync; writing is held.
func (l *Log) advanceWitness(f *file) {
	if f.synced-f.witnessed < f.witnessed/witnessStep {
		return
	}
	_ = l.fs.Rename(l.witnessPath(witness{f.fileID, f.witnessed}), l.witnessPath(witness{f.fileID, f.synced})) // or it stays behind
	f.witnessed = f.synced
}

func (l *Log) listWitnesses() (all []witness, _ error) {
	names, err := l.fs.List(l.opts.WitnessDir)
	slices.Sort(names)
	for _, name := range names {
		if w, ok := parseWitness(name); ok {
			all = append(all, w)
		}
	}
	return all, err
}

// dismissWitnesses durably removes the witnesses of earlier processes, and those of the sealed files; trimming is
// held.
func (l *Log) dismissWitnesses(sealed []*file) error {
	if len(sealed) == 0 && len(l.inherited) == 0 {
		return nil
	}
	all, err := l.listWitnesses()
	for _, w := range all {
		if slices.Contains(l.inherited, w) || slices.ContainsFunc(sealed, func(f *file) bool { return f.fileID == w.fileID }) {
			if removeErr := l.fs.Remove(l.witnessPath(w)); !errors.Is(removeErr, fs.ErrNotExist) {
				err = errors.Join(err, removeErr)
			}
		}
	}
	if err := errors.Join(err, l.fs.SyncDir(l.opts.WitnessDir)); err != nil {
		return err
	}
	l.inherited = nil
	return nil
}

// Finding is a flaw of a file.
type Finding struct {
	Path string
	Flaw Flaw
}

// Findings returns, after Load, what is wrong with the ends of the files that are not damaged otherwise.
// witnessed says whether to believe the witnesses.
func (l *Log) Findings(witnessed bool) (found []Finding) {
	synced := map[fileID]int64{}
	for _, w := range l.inherited {
		if !witnessed {
			break
		}
		synced[w.fileID] = w.length
		if !slices.ContainsFunc(l.files, func(f *file) bool { return f.fileID == w.fileID }) {
			found = append(found, Finding{l.fs.PathJoin(l.dir, w.fileID.name()), Missing})
		}
	}
	for _, f := range l.files {
		c, _ := f.load() // Load has succeeded
		flaw := c.tail
		if flaw != Garbled && c.intact < synced[f.fileID] {
			flaw = Shortened
		}
		if flaw != 0 && !c.damaged {
			found = append(found, Finding{f.path, flaw})
		}
	}
	return found
}

// Paths returns the paths of the files that Load has found.
func (l *Log) Paths() (paths []string) {
	for _, f := range l.files {
		paths = append(paths, f.path)
	}
	return paths
}
