package loss

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/logend"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

func TestSurvivorsMustPredateTheLoss(t *testing.T) {
	at := func(position message.Position, appended uint64) logend.Landmark {
		return logend.Landmark{Position: position, Appended: appended}
	}
	// The log has skipped the positions from 2 to 99, and now ends at 103.
	log := []logend.Landmark{at(0, 10), at(1, 10), at(100, 20), at(101, 50), at(102, 60)}
	ask := func(q Question) (Answer, error) {
		for _, m := range log {
			if m.Position >= q.Position {
				return Answer{Message: m}, nil
			}
		}
		return Answer{}, nil
	}
	for name, c := range map[string]struct {
		known Survivors
		want  message.Position
	}{
		"a crash within one batch":           {Survivors{Last: at(104, 60)}, 103},
		"a crash, and a clock that is wrong": {Survivors{Last: at(104, 70), CompleteBy: 5}, 103},
		"a crash, with no known message":     {Survivors{CompleteBy: 60}, 103},
		"a crash after an earlier loss":      {Survivors{Last: at(4, 15), CompleteBy: 70}, 103},
		"newer than the last message":        {Survivors{Last: at(104, 30), CompleteBy: 70}, 101},
		"the last message is replaced":       {Survivors{Last: at(101, 30), CompleteBy: 70}, 101},
		"only older messages were read":      {Survivors{Last: at(1, 10), CompleteBy: 30}, 101},
		"the last message was only sent":     {Survivors{Last: at(104, 0), CompleteBy: 55}, 102},
		"replaced from the gap on":           {Survivors{CompleteBy: 15}, 2},
		"all are replaced":                   {Survivors{CompleteBy: 5}, 0},
	} {
		c.known.Shortfall = Shortfall{FirstLost: 103, LogEnd: 103, NoticedAt: 90}
		verdict, err := Inquire(c.known, ask)
		require.NoError(t, err)
		require.Equal(t, c.want, verdict.Shortfall.FirstLost, name)
		require.Equal(t, c.want < 103, verdict.Shortfall.NoticedAt == 0, name)
	}
}
