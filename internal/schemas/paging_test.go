package schemas

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// listingRegistry has count subjects with three versions each, which it cannot show. It lists 1,000 subjects or two
// versions at a time.
func listingRegistry(t *testing.T, count int, pages bool) *Registry {
	var names []string
	for i := range count {
		names = append(names, fmt.Sprintf("s%04d", i))
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		offset, _ := strconv.Atoi(r.URL.Query().Get("offset"))
		if !pages {
			offset = 0
		}
		switch r.URL.Path {
		case "/subjects":
			_ = json.NewEncoder(w).Encode(names[offset:min(offset+1000, count)])
		case "/subjects/s0000/versions":
			_ = json.NewEncoder(w).Encode([]int{1, 2, 3}[offset:min(offset+2, 3)])
		case "/config":
			fmt.Fprint(w, `{"compatibilityLevel":"NONE"}`)
		default:
			http.Error(w, `{"error_code":40401}`, http.StatusNotFound)
		}
	}))
	t.Cleanup(server.Close)
	return open(t, Settings{URL: server.URL})
}

func TestListsAreReadToTheirEnd(t *testing.T) {
	t.Parallel()
	r := listingRegistry(t, 2020, true)
	subjects, err := r.Subjects(t.Context(), true)
	require.NoError(t, err)
	require.Len(t, subjects, 2020)
	all, live, err := r.Numbers(t.Context(), "s0000")
	require.NoError(t, err)
	require.Equal(t, [][]int{{1, 2, 3}, {1, 2, 3}}, [][]int{all, live})
}

func TestACopyReportsThatTheListMayBeCut(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		count             int
		pages, fail, note bool
	}{{1020, false, true, false}, {1000, true, false, false}, {999, false, false, true}, {20, false, false, true}} {
		var copying copier
		_, err := copying.readSource(t.Context(), listingRegistry(t, c.count, c.pages))
		require.NoError(t, err)
		require.Equal(t, c.fail, strings.Contains(fmt.Sprint(copying.report.Failures), "apicurio.ccompat.max-subjects"), c)
		require.Equal(t, c.note, strings.Contains(fmt.Sprint(copying.report.Notes), "may be incomplete"), c)
	}
}

// limitedUntil responds with 429 before a time.
type limitedUntil struct {
	end        time.Time
	retryAfter string
	requests   int
}

func (l *limitedUntil) RoundTrip(*http.Request) (*http.Response, error) {
	l.requests++
	if time.Now().Before(l.end) {
		return &http.Response{StatusCode: http.StatusTooManyRequests, Header: http.Header{"Retry-After": {l.retryAfter}}, Body: http.NoBody}, nil
	}
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
}

func TestRateLimitsAreWaitedOut(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		retryAfter       string
		waits            bool
		status, requests int
	}{
		{"60", true, http.StatusOK, 2},
		{"Sat, 01 Jan 2000 00:01:00 GMT", true, http.StatusOK, 2}, // synctest's clock starts a minute earlier
		{"", true, http.StatusOK, 12},
		{"3600", true, http.StatusTooManyRequests, 1},
		{"60", false, http.StatusTooManyRequests, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, server := t.Context(), &limitedUntil{end: time.Now().Add(time.Minute), retryAfter: c.retryAfter}
			if c.waits {
				ctx = waitingOutRateLimits(ctx)
			}
			req, err := http.NewRequestWithContext(ctx, http.MethodGet, anyRegistry, nil)
			require.NoError(t, err)
			resp, err := rateWaiter{&http.Client{Transport: server, Timeout: time.Second}}.RoundTrip(req)
			require.NoError(t, err)
			require.NoError(t, resp.Body.Close())
			require.Equal(t, []int{c.status, c.requests}, []int{resp.StatusCode, server.requests}, c)
		})
	}
}
