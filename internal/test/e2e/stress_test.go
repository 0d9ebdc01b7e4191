//go:build stress

package e2e

import (
	"testing"

	"github.com/iggykafka/gateway/core/handlertest"
)

func TestStressEveryKeyRefusesHostileBodies(t *testing.T) { everyKeyRefuses(t, handlertest.Hostile) }

// Five million requests on one connection.
func TestStressSoakRequests(t *testing.T) { throughSoaked(t, 5000, soakRequests) }

// Half a million Produce requests with acks=0.
func TestStressSoakSilence(t *testing.T) { throughSoaked(t, 500, soakSilence) }

func TestStressLargestFramesOverTLS(t *testing.T) { largestFramesOverTLS(t, 400) }

func TestStressResetsOverTLS(t *testing.T) { resetsOverTLS(t, 5000) }
