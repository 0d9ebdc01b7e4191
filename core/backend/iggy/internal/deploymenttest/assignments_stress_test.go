//go:build stress && synctests

package deploymenttest

import "testing"

func TestStressTenGatewaysAndTenThousandPartitions(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) { manyPartitions(t, c, 10, 1000) })
}
