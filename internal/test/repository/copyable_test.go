package repository

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// notCopyable lists the handlers that may import internal packages.
var notCopyable = []string{
	"altersharegroupoffsets", "apiversions", "deletesharegroupoffsets", "describecluster", "describelogdirs",
	"describesharegroupoffsets", "describeuserscramcredentials", "fetch", "importrecords", "produce",
	"shareacknowledge", "sharefetch", "sharegroupheartbeat", "unregisterbroker",
}

// Users replace a handler by copying its folder into their module, which cannot import internal packages.
func TestHandlersCanBeCopied(t *testing.T) {
	var importing []string
	for _, file := range glob(t, "handlers/*/*.go") {
		if !strings.HasSuffix(file, "_test.go") && slices.ContainsFunc(importsOf(t, file), isInternal) {
			importing = append(importing, path.Base(path.Dir(file)))
		}
	}
	require.Equal(t, notCopyable, slices.Compact(importing), "put what a handler needs into its own package, or into a helper such as core/topicadmin")

	_, rest, _ := strings.Cut(Read(t, "core/handler/README.md"), "wrap them with `handler.Replace` instead:")
	paragraph, _, _ := strings.Cut(rest, "\n\n")
	var documented []string
	for _, name := range regexp.MustCompile("`(\\w+)`").FindAllStringSubmatch(paragraph, -1) {
		documented = append(documented, name[1])
	}
	require.Equal(t, notCopyable, documented, "core/handler/README.md lists the exceptions")
}

func isInternal(importPath string) bool {
	return slices.Contains(strings.Split(importPath, "/"), "internal")
}
