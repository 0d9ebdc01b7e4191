//go:build stress

package embedded_test

import "testing"

func TestStressFaults(t *testing.T) { testFaults(t, 1000) }
