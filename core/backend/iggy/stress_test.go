//go:build stress

package iggy

import (
	"strings"
	"testing"

	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

func TestStressKillsWhileWriting(t *testing.T) { killsWhileWriting(t, 6) }

func TestStressKillsTearNothing(t *testing.T) { killsTearNothing(t, 8) }

// A zero byte takes two bytes in a key, so this group has the longest keys possible.
func TestStressDeleteTopicOfLongGroups(t *testing.T) {
	deleteTopicOfLongGroups(t, strings.Repeat("\x00", 1<<15-1), 600)
}

func TestStressLargestMessage(t *testing.T) { largeMessage(t, message.MaxPayload) }
