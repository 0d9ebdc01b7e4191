package faults

import (
	"bytes"
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/goleak"
)

// internal/test/faults tests the plugin in a whole gateway.

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestGroupsOf(t *testing.T) {
	for req, want := range map[kmsg.Request][]string{
		&kmsg.JoinGroupRequest{Group: "a"}:                                             {"a"},
		&kmsg.ShareFetchRequest{GroupID: new("a")}:                                     {"a"},
		&kmsg.ShareFetchRequest{}:                                                      nil,
		&kmsg.ShareGroupDescribeRequest{GroupIDs: []string{"a", "b"}}:                  {"a", "b"},
		&kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{{Group: "a"}}}: {"", "a"},
		&kmsg.FindCoordinatorRequest{CoordinatorKeys: []string{"a"}}:                   {"", "a"},
		&kmsg.FindCoordinatorRequest{CoordinatorKey: "a", CoordinatorType: 1}:          nil,
	} {
		require.True(t, hasGroups(req), "%T", req)
		require.Equal(t, want, groupsOf(req), "%T", req)
	}
	require.False(t, hasGroups(new(kmsg.ListGroupsRequest)))
}

func TestAnErrorHasItsCurrentAndItsFormerName(t *testing.T) {
	for name, want := range map[string]*kerr.Error{
		"NOT_LEADER_OR_FOLLOWER": kerr.NotLeaderForPartition, "NOT_LEADER_FOR_PARTITION": kerr.NotLeaderForPartition,
		"unknown_server_error": kerr.UnknownServerError, "STREAMS_TOPOLOGY_FENCED": kerr.StreamsTopologyFenced,
	} {
		found, err := findError(name)
		require.NoError(t, err)
		require.Equal(t, want, found)
	}
}

func FuzzReadRule(f *testing.F) {
	f.Add([]byte(`{"api": "Produce", "topic": "a", "partition": 0, "skip": 1, "times": 2, "delay": "1h30m", "close": true, "after": true}`))
	f.Add([]byte(`{"api": "Heartbeat", "group": "g", "client_id": "c", "error": "NOT_COORDINATOR", "delay": "1500ns"}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		rule, err := readRule(bytes.NewReader(body))
		if err != nil {
			return
		}
		written, err := json.Marshal(rule)
		require.NoError(t, err)
		again, err := readRule(bytes.NewReader(written))
		require.NoError(t, err)
		require.Equal(t, rule, again)
	})
}
