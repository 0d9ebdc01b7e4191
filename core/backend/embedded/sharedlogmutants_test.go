package embedded_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var plantMutants = flag.Bool("mutants", false, "run the tests of the shared log against its mutants")

// sharedLogMutants each break an invariant in internal/wal/doc.go. PLANTED is true only in that mutant.
var sharedLogMutants = []struct{ name, file, old, new string }{
	{"1: a failed commit counts", "internal/wal/log.go", "if err == nil {\n\t\tfor _, m", "if err == nil || PLANTED {\n\t\tfor _, m"},
	{"1: a file is used after a failure", "internal/wal/log.go", "} else {\n\t\tl.seal()", "} else if !PLANTED {\n\t\tl.seal()"},
	{"1: a file's name is not synced", "internal/wal/log.go", "l.out = out", "if l.out = out; PLANTED { return nil }"},
	{"1: the directory's name is not synced", "internal/wal/log.go", "if err := syncDir(l.fs, l.fs.PathDir(l.dir));", "if PLANTED {} else if err := syncDir(l.fs, l.fs.PathDir(l.dir));"},
	{"2: a batch overtakes a large one", "sync.go", "g.logged[n].position <= g.visibleSize", "(PLANTED || g.logged[n].position <= g.visibleSize)"},
	{"3: a segment is not synced", "sharedlog.go", "if err == nil {\n\t\terr = p.syncFile(g)", "if err == nil && !PLANTED {\n\t\terr = p.syncFile(g)"},
	{"3: a replay is not synced", "sharedlog.go", "return fsyncError(file.SyncData())", "if PLANTED { return nil }; return fsyncError(file.SyncData())"},
	{"3: readable bytes count as written", "sharedlog.go", "!file.hasWritten(b.From)", "!file.hasWritten(b.From) && !PLANTED"},
	{"3: a deletion counts before it is stored", "sharedlog.go", "return errors.Is(err, fs.ErrNotExist)", "return PLANTED || errors.Is(err, fs.ErrNotExist)"},
	{"4: one segment keeps a whole file", "internal/wal/trim.go", "size, err = l.rewrite(f, kept)", "if PLANTED { return nil }; size, err = l.rewrite(f, kept)"},
	{"5: a replay creates files", "sharedlog.go", "info, err := t.fs.Stat(path)", "if PLANTED { t.fs.OpenReadWrite(path, \"\") }; info, err := t.fs.Stat(path)"},
	{"5: a replay leaves holes", "internal/wal/trim.go", "|| b.damaged {", "|| b.damaged || PLANTED {"},
	{"6: appends begin beside old entries", "sharedlog.go", "err != nil && ctx.Err() == nil", "err != nil && ctx.Err() == nil && !PLANTED"},
	{"6: an earlier removal counts as synced", "internal/wal/log.go", "l.used, l.unsettled = true, true", "l.used, l.unsettled = true, !PLANTED"},
	{"7: the log has no limit", "internal/wal/log.go", "l.size+size > l.opts.MaxBytes", "l.size+size > l.opts.MaxBytes && !PLANTED"},
	{"8: the layout is not raised", "load.go", "|| l.largeAppend > 0", "|| l.largeAppend > 0 && !PLANTED"},
	{"8: the layout is lowered too early", "store.go", "!s.trimmer.finish()", "!s.trimmer.finish() && !PLANTED"},
	{"9: compaction leaves a copy", "sharedlog.go", "if t.shared.Holds(", "if !PLANTED && t.shared.Holds("},
}

// TestMutantsOfSharedLog checks that the mutants apply. With -mutants, it builds one binary with all
// of them, and requires that the tests fail with each.
func TestMutantsOfSharedLog(t *testing.T) {
	sources := map[string]string{}
	for _, m := range sharedLogMutants {
		if sources[m.file] == "" {
			text, err := os.ReadFile(m.file)
			require.NoError(t, err)
			sources[m.file] = strings.Replace(string(text), "import (", `import ( mutantos "os"`, 1)
		}
		require.Equal(t, 1, strings.Count(sources[m.file], m.old), m.name)
		planted := fmt.Sprintf(`(mutantos.Getenv("PLANTED_MUTANT") == %q)`, m.name)
		sources[m.file] = strings.Replace(sources[m.file], m.old, strings.Replace(m.new, "PLANTED", planted, 1), 1)
	}
	if !*plantMutants {
		return
	}
	dir, replace := t.TempDir(), map[string]string{}
	for file, text := range sources {
		replace[file] = filepath.Join(dir, strings.ReplaceAll(file, "/", "-"))
		require.NoError(t, os.WriteFile(replace[file], []byte(text), 0o600))
	}
	overlay, binary := filepath.Join(dir, "overlay.json"), filepath.Join(dir, "mutants.test")
	encoded, err := json.Marshal(map[string]map[string]string{"Replace": replace})
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(overlay, encoded, 0o600))
	out, err := exec.Command("go", "test", "-vet=off", "-ldflags=-w", "-overlay", overlay, "-c", "-o", binary).CombinedOutput()
	require.NoError(t, err, "%s", out)
	run := func(mutant string) (string, error) {
		cmd := exec.Command(binary, "-test.run=^TestSharedLog", "-test.failfast", "-test.parallel=1")
		cmd.Env = append(os.Environ(), "PLANTED_MUTANT="+mutant)
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	text, err := run("")
	require.NoError(t, err, "without a mutant: %s", text)
	for _, m := range sharedLogMutants {
		text, _ := run(m.name)
		if _, failed, found := strings.Cut(text, "--- FAIL: "); found {
			t.Logf("%s: found by %s", m.name, strings.Fields(failed)[0])
		} else {
			t.Errorf("%s: survived\n%s", m.name, text)
		}
	}
}
