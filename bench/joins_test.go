package main

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app/cli"
	"github.com/iggykafka/gateway/app/gatewaytest"
)

func TestJoinsHasAFigureForEachSizeAndLeavesNoGroup(t *testing.T) {
	gateway, err := newTarget("A", gatewaytest.Start(t), "", cli.Connection{})
	require.NoError(t, err)
	o := defaults()
	o.members = []int{2, 5}
	var figures []string
	require.NoError(t, joins(t.Context(), gateway, o, func(figure, _ string, _ float64) { figures = append(figures, figure) }))
	require.Equal(t, []string{"2 members join one by one", "5 members join one by one"}, figures)

	c, err := gateway.dial(t.Context())
	require.NoError(t, err)
	defer c.Close()
	groups, err := ask[*kmsg.ListGroupsResponse](c, &kmsg.ListGroupsRequest{Version: 4})
	require.NoError(t, err)
	require.Empty(t, groups.Groups)
}
