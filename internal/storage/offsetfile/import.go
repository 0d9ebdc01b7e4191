package offsetfile

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/util/smallfile"
)

const (
	// maxLine is the maximum length of a line, in bytes. It is well above the longest group name and metadata.
	maxLine = 1 << 20
	// maxFile is the maximum size of a file, in bytes: about eight million offsets.
	maxFile = 1 << 30
	// maxFaults is how many errors Faults describes. It only counts the others.
	maxFaults = 50
)

// Faults is an error that lists the invalid lines of a file, each with its line number.
type Faults struct {
	lines []string
	more  int
}

// Error returns one line of text for each invalid line.
func (f *Faults) Error() string {
	text := strings.Join(f.lines, "\n")
	if f.more > 0 {
		text += fmt.Sprintf("\nand %d more errors", f.more)
	}
	return text
}

func (f *Faults) add(number int, format string, args ...any) {
	if len(f.lines) == maxFaults {
		f.more++
		return
	}
	f.lines = append(f.lines, fmt.Sprintf("line %d %s", number, fmt.Sprintf(format, args...)))
}

func (f *Faults) orNil() error {
	if len(f.lines) == 0 {
		return nil
	}
	return f
}

// File is a file that has been read and is well-formed. It has not been compared with any backend's topics yet.
type File struct{ lines []numbered }

type numbered struct {
	line
	number int
}

// Read reads a file, and skips its empty lines. If lines are invalid, the error is a *Faults. Any other error comes
// from the reader, or says that the file is too large or that a newer version wrote it.
func Read(r io.Reader) (File, error) {
	var f File
	faults := &Faults{}
	type place struct {
		group, topic string
		partition    int32
	}
	seen := map[place]int{}
	limited := &io.LimitedReader{R: r, N: maxFile + 1}
	in := bufio.NewScanner(smallfile.TextReader(limited))
	in.Buffer(nil, maxLine)
	in.Split(smallfile.ScanLines)
	number := 0
	for in.Scan() {
		number++
		text := bytes.TrimSpace(in.Bytes())
		if len(text) == 0 {
			continue
		}
		if text[0] == '[' && len(f.lines)+len(faults.lines) == 0 {
			faults.add(number, "begins a JSON array; write one JSON object on each line, as jq -c '.[]' does")
			return File{}, faults
		}
		if err := checkVersion(text); err != nil {
			return File{}, fmt.Errorf("line %d: %w", number, err)
		}
		l, err := decode(text)
		if err != nil {
			faults.add(number, "%v", err)
			continue
		}
		at := place{l.group(), l.Topic, *l.Partition}
		if first := seen[at]; first > 0 {
			faults.add(number, "is for the same group, topic and partition as line %d", first)
			continue
		}
		seen[at] = number
		f.lines = append(f.lines, numbered{l, number})
	}
	if limited.N == 0 {
		return File{}, fmt.Errorf("is larger than %d bytes; split it and import each part", maxFile)
	}
	if err := in.Err(); errors.Is(err, bufio.ErrTooLong) {
		faults.add(number+1, "is longer than %d bytes", maxLine)
	} else if err != nil {
		return File{}, err
	}
	return f, faults.orNil()
}

// Imported counts the offsets and groups that an import has committed.
type Imported struct{ Offsets, Groups int }

// Import commits the file's offsets, one group at a time. The groups keep their offsets for other partitions.
//
// If the file names a topic or a partition that does not exist, the error is a *Faults, and nothing has been written.
// After any other error, some groups may have been imported. The result counts them, and the import can be repeated.
func Import(ctx context.Context, s Store, f File, now time.Time) (Imported, error) {
	topics, err := s.AllTopics(ctx)
	if err != nil {
		return Imported{}, err
	}
	byName := map[string]backend.Topic{}
	for _, t := range topics {
		byName[t.Name] = t
	}
	commits, faults := map[string][]backend.Commit{}, &Faults{}
	for _, l := range f.lines {
		switch t, exists := byName[l.Topic]; {
		case !exists:
			faults.add(l.number, "names topic %q, which does not exist", l.Topic)
		case *l.Partition < 0 || *l.Partition >= t.Partitions:
			faults.add(l.number, "names partition %d of topic %q, which has %d", *l.Partition, l.Topic, t.Partitions)
		default:
			at := backend.Partition{Topic: t.ID, Index: *l.Partition}
			c := backend.Commit{Partition: at, CommittedOffset: l.committed(now)}
			if foreignEpoch(ctx, s, c) {
				c.LeaderEpoch = -1
			}
			commits[l.group()] = append(commits[l.group()], c)
		}
	}
	if err := faults.orNil(); err != nil {
		return Imported{}, err
	}
	var done Imported
	for _, group := range slices.Sorted(maps.Keys(commits)) {
		if err := s.CommitOffsets(ctx, group, commits[group]); err != nil {
			return done, fmt.Errorf("group %q: %w", group, err)
		}
		done.Groups++
		done.Offsets += len(commits[group])
	}
	return done, nil
}
