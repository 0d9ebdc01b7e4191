package repository

import (
	"archive/zip"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// fakeCompiler writes an empty file in place of the binary.
const fakeCompiler = `#!/bin/sh
[ "$1" = build ] || exec go "$@"
while [ "$1" != -o ]; do shift; done
mkdir -p "$(dirname "$2")" && : >"$2"
`

func TestPackagesHaveTheManualAndTheLicenses(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	run := func(t *testing.T, args ...string) {
		command := exec.CommandContext(t.Context(), args[0], args[1:]...) // #nosec G204 -- the test's own commands
		command.Env = append(os.Environ(), "GO="+dir+"/go", "DIST="+dir, "VERSION=1.2.3", "PLATFORMS=linux/amd64 windows/amd64")
		output, err := command.CombinedOutput()
		require.NoError(t, err, "%s", output)
	}
	require.NoError(t, os.WriteFile(dir+"/go", []byte(fakeCompiler), 0o700)) // #nosec G306 -- a program
	run(t, Path("scripts/dist.sh"))

	t.Run("archive", func(t *testing.T) {
		run(t, "tar", "-C", dir, "-xzf", dir+"/kafka-gateway_1.2.3_linux_amd64.tar.gz")
		checkManual(t, dir+"/kafka-gateway_1.2.3_linux_amd64")
		checkLicenses(t, dir+"/kafka-gateway_1.2.3_linux_amd64/THIRD-PARTY-LICENSES")
	})
	t.Run("Windows", func(t *testing.T) {
		const name = "kafka-gateway_1.2.3_windows_amd64"
		archive, err := zip.OpenReader(dir + "/" + name + ".zip")
		require.NoError(t, err)
		defer archive.Close()
		require.NoError(t, os.CopyFS(dir, archive))
		require.FileExists(t, dir+"/"+name+"/kafka-gateway.exe")
		require.FileExists(t, dir+"/"+name+"/docs/tasks/install.md")
		checkLicenses(t, dir+"/"+name+"/THIRD-PARTY-LICENSES")
		require.Contains(t, Read(t, dir+"/SHA256SUMS"), name+".zip")
	})
	t.Run("Debian", func(t *testing.T) {
		if _, err := exec.LookPath("dpkg-deb"); err != nil {
			t.Skip("no dpkg-deb on PATH")
		}
		run(t, "dpkg-deb", "--extract", dir+"/kafka-gateway_1.2.3_amd64.deb", dir+"/extracted")
		checkManual(t, dir+"/extracted/usr/share/doc/kafka-gateway")
		checkLicenses(t, dir+"/extracted/usr/share/doc/kafka-gateway/copyright")
		require.FileExists(t, dir+"/extracted/usr/share/kafka-gateway/deploy/production/pair.yaml")
	})
}

func checkLicenses(t *testing.T, file string) {
	text := Read(t, file)
	for _, want := range []string{
		"The Go Authors", "github.com/twmb/franz-go/pkg/kmsg@", "/NOTICE =",
		"Redistributions in binary form", "Permission is hereby granted", "Mozilla Public License",
	} {
		require.True(t, strings.Contains(text, want), "%s lacks %q", file, want)
	}
}

func checkManual(t *testing.T, unpacked string) {
	require.NoError(t, filepath.WalkDir(unpacked, func(page string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(page, ".md") {
			checkLinks(t, page)
		}
		return err
	}))
	for _, page := range ManualPages(t) {
		require.FileExists(t, unpacked+"/"+page)
	}
	require.Equal(t, Read(t, "docs/tasks/install.md"), Read(t, unpacked+"/docs/tasks/install.md"), "a page without links to code is unchanged")
	require.Contains(t, Read(t, unpacked+"/ARCHITECTURE.md"), "modules. plugins.go lists them")
	require.Contains(t, Read(t, unpacked+"/docs/tasks/replica.md"), "](../../deploy/production/pair.yaml)")
	require.FileExists(t, unpacked+"/handlers/produce/README.md")
	require.Contains(t, Read(t, unpacked+"/docs/upgrading.md"), "](../CHANGELOG.md)")
	for _, name := range []string{"deploy/production/credentials.sh", "scripts/repair-iggy-0.10.sh"} {
		script, err := os.Stat(unpacked + "/" + name)
		require.NoError(t, err)
		require.EqualValues(t, 0o755, script.Mode().Perm(), name)
	}
}
