package groupconfig

import (
	"math"
	"time"

	"github.com/iggykafka/gateway/coordinator"
)

// The configs of streams groups, besides [StreamsTimeouts].
var (
	StreamsStandbyReplicas       = number("streams.num.standby.replicas", "Number of standby replicas of each stateful task.", 0, limits{0, 0, 2})
	StreamsWarmupReplicas        = number("streams.num.warmup.replicas", "Maximum number of warm-up tasks.", 2, limits{0, 0, 20})
	StreamsTaskOffsetInterval    = millis("streams.task.offset.interval.ms", "Time between a member's reports of its task offsets.", 60_000, limits{1, 15_000, math.MaxInt32})
	StreamsAcceptableRecoveryLag = long("streams.acceptable.recovery.lag", "Maximum lag of a task that counts as caught up.", 10_000, limits{0, 0, math.MaxInt64})
	StreamsRackAwareTags         = list("streams.rack.aware.assignment.tags", "Client tags over whose values standby tasks are spread.")
	StreamsAssignor              = choice("streams.assignor.name", "The task assignor.", "sticky")
	StreamsAssignmentInterval    = assignmentInterval("streams")
)

// StreamsInitialRebalanceDelay returns the config whose default is groups.streams_initial_rebalance_delay.
func StreamsInitialRebalanceDelay(cfg coordinator.Config) Key[time.Duration] {
	return millis("streams.initial.rebalance.delay.ms", "Time for which a new group waits for more members.",
		min(cfg.StreamsInitialRebalanceDelay.Milliseconds(), math.MaxInt32), limits{0, 0, math.MaxInt32})
}

var streamsDefinitions = []Definition{
	StreamsStandbyReplicas.Definition, StreamsWarmupReplicas.Definition,
	StreamsTaskOffsetInterval.Definition, StreamsAcceptableRecoveryLag.Definition, StreamsRackAwareTags.Definition,
	StreamsAssignor.Definition, StreamsAssignmentInterval.Definition, assignorOffload("streams").Definition,
}
