package scripts

import (
	"encoding/binary"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	repair010    = "scripts/repair-iggy-0.10.sh"
	partition010 = "streams/0/topics/1/partitions/2/"
	frontier010  = partition010 + "prepares-9/frontier"
	// kept010 is the write-ahead log's link to the segment that begins at offset 10, in generation 3.
	kept010 = partition010 + "prepares-9/segment-3-10.log"
)

// slot is one of the two slots of a frontier file. Its checkpoint is in the segment of kept010, at offset 20.
type slot struct{ sequence, logEnd, checkpointBytes uint64 }

func (s slot) String() string {
	block := make([]byte, 4096)
	copy(block, "IGGYWAL4")
	for at, value := range map[int]uint64{128: 1 << 20, 168: s.logEnd, 176: 3, 184: 10, 192: s.checkpointBytes, 200: 20, 216: s.sequence} {
		binary.LittleEndian.PutUint64(block[at:], value)
	}
	return string(block)
}

func segment010(offset int, extension string) string {
	return fmt.Sprintf("%s%020d.%s", partition010, offset, extension)
}

// with returns a copy that has more files.
func (f files) with(more files) files {
	all := maps.Clone(f)
	maps.Copy(all, more)
	return all
}

var (
	// beforeMessages is the frontier before, and afterMessages that after messages have followed the checkpoint.
	beforeMessages = slot{sequence: 6, logEnd: 20, checkpointBytes: 100}.String()
	afterMessages  = slot{sequence: 7, logEnd: 25, checkpointBytes: 100}.String()

	// deleted010 is a data directory in which the checkpoint's segment is deleted, and messages follow it.
	deleted010 = files{
		"storage-format": "IGGY-METADATA-CHANGE-LOG-1\n", frontier010: beforeMessages + afterMessages, kept010: "expired",
		segment010(20, "log"): "later", segment010(20, "index"): "its index",
	}
	sound010 = deleted010.with(files{segment010(10, "log"): "expired"})
	// failed010 is deleted010 after a failed start.
	failed010 = deleted010.with(files{segment010(22, "log"): "", segment010(22, "index"): ""})
)

// withIggyData returns a checkout with the repair script, and with these files in a directory.
func withIggyData(t *testing.T, dir string, data files) checkout {
	if runtime.GOOS != "linux" {
		t.Skip("the server needs Linux")
	}
	c := newCheckout(t, repair010)
	c.writeAll(dir, data)
	return c
}

func (c checkout) writeAll(dir string, all files) {
	require.NoError(c.t, os.MkdirAll(filepath.Join(c.dir, dir), 0o700))
	for name, content := range all {
		c.write(filepath.Join(dir, name), content)
	}
}

func (c checkout) readAll(dir string) files {
	all := files{}
	require.NoError(c.t, fs.WalkDir(os.DirFS(filepath.Join(c.dir, dir)), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			all[name] = c.read(filepath.Join(dir, name))
		}
		return err
	}))
	return all
}

func TestRepair010(t *testing.T) {
	idle := deleted010.with(files{frontier010: beforeMessages, segment010(20, "log"): "", partition010 + "prepares-9/segment-4-20.log": ""})
	for name, test := range map[string]struct {
		before, added files
		removed       []string
	}{
		"sound":                       {before: sound010},
		"deleted":                     {before: deleted010, added: files{segment010(10, "log"): "expired"}},
		"failed start":                {before: failed010, added: files{segment010(10, "log"): "expired"}, removed: []string{segment010(22, "log"), segment010(22, "index")}},
		"no message follows":          {before: idle},
		"the first slot is newer":     {before: idle.with(files{frontier010: afterMessages + beforeMessages}), added: files{segment010(10, "log"): "expired"}},
		"the second slot is newer":    {before: idle.with(files{frontier010: beforeMessages + afterMessages}), added: files{segment010(10, "log"): "expired"}},
		"the first slot is unwritten": {before: idle.with(files{frontier010: string(make([]byte, 4096)) + afterMessages}), added: files{segment010(10, "log"): "expired"}},
		"messages beyond the log":     {before: deleted010.with(files{frontier010: beforeMessages}), added: files{segment010(10, "log"): "expired"}},
		"an empty checkpoint":         {before: deleted010.with(files{frontier010: slot{logEnd: 25}.String()})},
		"another format":              {before: failed010.with(files{frontier010: strings.Replace(afterMessages, "WAL4", "WAL5", 1)})},
		"a short frontier":            {before: failed010.with(files{frontier010: afterMessages[:100]})},
		"a state transfer":            {before: failed010.with(files{partition010 + "materialization.missing": ""})},
		"an empty active segment":     {before: sound010.with(files{segment010(25, "log"): ""})},
		"an empty segment of the log": {before: sound010.with(files{segment010(22, "log"): "", partition010 + "prepares-9/segment-4-22.log": ""})},
	} {
		t.Run(name, func(t *testing.T) {
			c := withIggyData(t, "iggy data", test.before)
			want := test.before.with(test.added)
			for _, file := range test.removed {
				delete(want, file)
			}
			out := c.run(0, repair010+" 'iggy data'")
			require.Equal(t, want, c.readAll("iggy data"))
			require.Equal(t, maps.Equal(test.before, want), out == "", "it reports exactly the changes: %s", out)
			require.Empty(t, c.run(0, repair010+" 'iggy data'"), "nothing is left to repair")
		})
	}
}

func TestRepair010NamesASegmentThatItCannotRestore(t *testing.T) {
	before := maps.Clone(deleted010)
	delete(before, kept010)
	c := withIggyData(t, "data", before)
	require.Contains(t, c.run(0, repair010+" data"), segment010(10, "log")+" is missing")
	require.Equal(t, before, c.readAll("data"))
}

// The fakes kill the script after each of its changes in turn.
func TestRepair010SurvivesAnInterruption(t *testing.T) {
	for changes := 1; changes <= 3; changes++ {
		c := withIggyData(t, "data", failed010)
		for _, program := range []string{"ln", "rm"} {
			c.fake(program, fmt.Sprintf(`/bin/%s "$@"; note done; [ "$(wc -l <~/calls)" != %d ] || kill -KILL $PPID`, program, changes))
		}
		c.run(1, repair010+" data || exit 1")
		c.run(0, repair010+" data")
		require.Equal(t, sound010, c.readAll("data"), "after %d changes", changes)
	}
}

func TestRepair010TellsAFirstStartFromAWrongPath(t *testing.T) {
	c := withIggyData(t, "data", deleted010)
	c.writeAll("empty", nil)
	c.writeAll("local_data", nil)
	c.writeAll("ext4/lost+found", nil)
	c.writeAll("interrupted", files{"storage-format.tmp": "IGGY-"})
	c.writeAll("older", files{"streams/0/file": ""})
	c.writeAll("newer", deleted010.with(files{"storage-format": "IGGY-METADATA-CHANGE-LOG-10\n"}))
	for _, line := range []string{"SCRIPT local_data", "IGGY_PATH=$PWD/empty SCRIPT empty", "IGGY_PATH=interrupted SCRIPT interrupted"} {
		require.Empty(t, c.run(0, strings.Replace(line, "SCRIPT", repair010, 1)), line)
	}
	for line, want := range map[string]string{
		"SCRIPT":                           "usage",
		"SCRIPT ''":                        "is not a directory",
		"IGGY_PATH=missing SCRIPT missing": "is not a directory",
		"SCRIPT empty":                     "Iggy would start on local_data",
		"IGGY_PATH=data SCRIPT empty":      "Iggy would start on data",
		"IGGY_PATH=empty SCRIPT data":      "Iggy would start on empty",
		"SCRIPT .":                         "is not a data directory",
		"SCRIPT data/streams":              "is not a data directory",
		"SCRIPT older":                     "upgrade-iggy.md",
		"SCRIPT newer":                     "is not a data directory",
		"SCRIPT ext4":                      "subdirectory",
	} {
		require.Contains(t, c.run(1, strings.Replace(line, "SCRIPT", repair010, 1)), want, line)
	}
	require.Equal(t, deleted010, c.readAll("data"))
}
