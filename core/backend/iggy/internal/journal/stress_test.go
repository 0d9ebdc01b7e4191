//go:build stress

package journal

import (
	"testing"
)

func TestStressServerKilledUnderLoad(t *testing.T) { serverKilledUnderLoad(t, 5) }

func TestStressGatewayKilledUnderLoad(t *testing.T) { gatewayKilledUnderLoad(t, 5) }
