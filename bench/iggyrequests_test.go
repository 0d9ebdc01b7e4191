package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestIggyRequestsOfAPhase(t *testing.T) {
	page := func(polls, readBacks int) iggyRequestCounts {
		counts, err := parseIggyRequests(strings.NewReader(fmt.Sprintf(`# TYPE kafka_gateway_iggy_request_duration_seconds histogram
kafka_gateway_iggy_request_duration_seconds_count{operation="poll"} %d
kafka_gateway_iggy_request_duration_seconds_count{operation="ping"} %[1]d
kafka_gateway_iggy_request_duration_seconds_count{operation="send"} 3
# TYPE kafka_gateway_iggy_requests_total counter
kafka_gateway_iggy_requests_total{cause="read_back",operation="poll"} %d
`, polls, readBacks)))
		require.NoError(t, err)
		return counts
	}
	rep := newReport(nil, 2)
	put := rep.sink(&target{name: batchName})
	page(15, 5).since(page(5, 1)).put("produce", 1, put)
	page(35, 5).since(page(15, 5)).put("produce", 1, put)
	var out strings.Builder
	printIggyRequests(&out, rep.rows(), 2)
	require.Equal(t, "\nphase\trequests to Iggy\tbatch\nproduce\tpoll\t15.00\nproduce\tpoll: read_back\t2.00\n", out.String())
}

func TestMeansOfIggyRequestsNeedEveryRound(t *testing.T) {
	rep := newReport(nil, 2)
	put := rep.sink(&target{name: batchName})
	afterAnotherRound := func() string {
		put("produce", "MB/s", 100)
		iggyRequestCounts{"send": 8}.put("produce", 1, put)
		var out strings.Builder
		comparison{}.printFormats(&out, rep)
		return out.String()
	}
	require.NotContains(t, afterAnotherRound(), "requests to Iggy")
	require.Regexp(t, `produce +send +8\.00`, afterAnotherRound())
}
