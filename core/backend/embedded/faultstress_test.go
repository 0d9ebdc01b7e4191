//go:build stress

package embedded_test

import "testing"

func TestStressFaults(t *testing.T) { testFaults(t, 1000) }

func TestStressDurability(t *testing.T) { testDurability(t, 1000, 2000) }

func TestStressSizeLimitIsDurable(t *testing.T) { testDurability(t, 1000, 500, underSizeLimit) }
