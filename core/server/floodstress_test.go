//go:build stress

package server

import "testing"

func TestStressFlood(t *testing.T) { survivesFlood(t, 10_000) }
