package compat_test

import (
	"fmt"
	"html"
	"io"
	"io/fs"
	"mime"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// routesFile has a line "PATH STATUS MEDIA-TYPE" for each HTTP route.
const routesFile = "routes.txt"

type page struct {
	status    int
	mediaType string
	body      string
}

func get(t *testing.T, address, path string) page {
	t.Helper()
	client := http.Client{
		Timeout:       timeout,
		Transport:     &http.Transport{DisableKeepAlives: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	response, err := client.Get("http://" + address + path)
	require.NoError(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	mediaType, _, err := mime.ParseMediaType(response.Header.Get("Content-Type"))
	require.NoError(t, err, path)
	return page{response.StatusCode, mediaType, string(body)}
}

func routeLine(path string, p page) string { return fmt.Sprint(path, " ", p.status, " ", p.mediaType) }

func requireRoutes(t *testing.T, dir, address string) {
	for _, line := range readLines(t, dir, routesFile) {
		path := strings.Fields(line)[0]
		require.Equal(t, line, routeLine(path, get(t, address, path)))
	}
}

var (
	routePattern = regexp.MustCompile(`"GET (/[a-z/]*)(?:\{\$\})?"`)
	link         = regexp.MustCompile(`(?:href|src|data-part)="(/[^"#]*)`)
	queryValue   = regexp.MustCompile(`=[^&]*`)
)

// shortened keeps the profiles that sample for a while short.
var shortened = map[string]string{"/debug/pprof/profile": "?seconds=1", "/debug/pprof/trace": "?seconds=0.01"}

// recordRoutes requests the patterns that the admin packages register, and follows
// the links of the pages. It keeps one URL for each path and set of parameters.
func recordRoutes(t *testing.T, address string) (lines []string) {
	var queue []string
	require.NoError(t, filepath.WalkDir("../../../admin", func(path string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go") {
			for _, m := range routePattern.FindAllStringSubmatch(readFile(t, path), -1) {
				queue = append(queue, m[1]+shortened[m[1]])
			}
		}
		return err
	}))
	seen := map[string]bool{}
	for ; len(queue) > 0; queue = queue[1:] {
		path := queue[0]
		shape := queryValue.ReplaceAllString(path, "")
		if seen[shape] {
			continue
		}
		seen[shape] = true
		p := get(t, address, path)
		if p.status == http.StatusNotFound {
			continue // the recorded binary is older than the working tree
		}
		require.NotEqual(t, "application/json", p.mediaType, "%s: record its fields with noteJSON", path)
		lines = append(lines, routeLine(path, p))
		for _, m := range link.FindAllStringSubmatch(p.body, -1) {
			queue = append(queue, html.UnescapeString(m[1]))
		}
	}
	slices.Sort(lines)
	return lines
}
