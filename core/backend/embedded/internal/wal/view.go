package wal

import (
	"io"
	"io/fs"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
)

// View returns the file system as a replay of the loaded files would leave it, for a caller that must
// change nothing. Only List, Stat, Open and ReadAt show the difference. path names a segment's file, and
// usable returns the length that Restore would get for a file of a size.
func (l *Log) View(path func(Segment) string, usable func(b *Backlog, size int64) (int64, error)) *volume.FS {
	v := &view{FS: l.fs.Unwrap(), dir: l.dir, usable: usable, backlogs: map[string]*Backlog{}}
	for segment, backlog := range l.backlogs(l.files) {
		v.backlogs[path(segment)] = backlog
	}
	return volume.NewFS(v)
}

type view struct {
	vfs.FS
	dir      string
	usable   func(b *Backlog, size int64) (int64, error)
	backlogs map[string]*Backlog
}

func (v *view) List(dir string) ([]string, error) {
	if dir == v.dir {
		return nil, fs.ErrNotExist
	}
	names, err := v.FS.List(dir)
	return slices.DeleteFunc(names, func(name string) bool { _, ok := parseWitness(name); return ok }), err
}

func (v *view) Stat(name string) (vfs.FileInfo, error) {
	if v.backlogs[name] == nil {
		return v.FS.Stat(name)
	}
	return v.replayed(name)
}

func (v *view) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	if v.backlogs[name] == nil {
		return v.FS.Open(name, opts...)
	}
	info, err := v.replayed(name)
	if err != nil {
		return nil, err
	}
	file, err := v.FS.Open(name, opts...)
	if err != nil {
		return nil, err
	}
	return replayedFile{file, info}, nil
}

func (v *view) replayed(name string) (info replayedInfo, err error) {
	info.FileInfo, err = v.FS.Stat(name)
	if err != nil {
		return info, err
	}
	length, err := v.usable(v.backlogs[name], info.FileInfo.Size())
	if err != nil {
		return info, err
	}
	err = v.backlogs[name].entries(length, func(e Entry) error {
		e.Data = slices.Clone(e.Data)
		info.entries = append(info.entries, e)
		return nil
	})
	return info, err
}

type replayedInfo struct {
	vfs.FileInfo
	entries []Entry
}

func (i replayedInfo) Size() int64 {
	if len(i.entries) == 0 {
		return i.FileInfo.Size()
	}
	return max(i.FileInfo.Size(), i.entries[len(i.entries)-1].end())
}

type replayedFile struct {
	vfs.File
	info replayedInfo
}

func (f replayedFile) ReadAt(p []byte, at int64) (int, error) {
	n, err := f.File.ReadAt(p, at)
	if err != nil && err != io.EOF {
		return 0, err
	}
	clear(p[n:])
	for _, e := range f.info.entries {
		if from := max(e.Position, at); from < min(e.end(), at+int64(len(p))) {
			copy(p[from-at:], e.Data[from-e.Position:])
		}
	}
	if left := f.info.Size() - at; left < int64(len(p)) {
		return int(max(left, 0)), io.EOF
	}
	return len(p), nil
}
