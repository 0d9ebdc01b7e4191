//go:build stress

package embedded_test

import "testing"

func TestStressKill(t *testing.T) { killLoop(t, 60, 20) }
