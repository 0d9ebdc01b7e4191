package compat_test

import (
	"bytes"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/storage/format"
)

// These tests cover the formats that have more than one version.

func requireEveryVersion(t *testing.T, f format.Format, found []int) {
	t.Helper()
	for version := 1; version <= f.Latest; version++ {
		require.Contains(t, found, version, "no fixture has this version of the %s", f.Name)
	}
}

func TestEveryEmbeddedVersionHasAFixture(t *testing.T) {
	t.Parallel()
	fixtures, err := filepath.Glob("testdata/*/embedded-*")
	require.NoError(t, err)
	var layouts, snapshots []int
	for _, fixture := range fixtures {
		for key, value := range pebbleValues(t, openEmbedded(t, fixture)) {
			switch {
			case key == "f":
				layout, err := strconv.Atoi(string(value))
				require.NoError(t, err)
				layouts = append(layouts, layout)
			case strings.HasPrefix(key, "u"):
				snapshots = append(snapshots, int(value[1])) // after the version of its wrapper
			}
		}
	}
	requireEveryVersion(t, format.EmbeddedLayout, layouts)
	requireEveryVersion(t, format.GroupSnapshot, snapshots)
}

func TestEveryJournalVersionHasAFixture(t *testing.T) {
	t.Parallel()
	fixtures, err := filepath.Glob("testdata/*/iggy-*")
	require.NoError(t, err)
	var versions []int
	for _, fixture := range fixtures {
		for _, topic := range readDump(t, fixture) {
			for _, message := range slices.Concat(topic.Partitions...) {
				if _, record, found := bytes.Cut(message, []byte("KGJ")); found && topic.Stream == internalStream {
					versions = append(versions, int(record[0]))
				}
			}
		}
	}
	requireEveryVersion(t, format.JournalRecord, versions)
}
