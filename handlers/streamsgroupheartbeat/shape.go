package streamsgroupheartbeat

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/guard"
)

var (
	namesShape   = guard.Array[string](guard.String())
	indexesShape = guard.Array[int16](guard.Int16())
	tasksShape   = guard.Array[kmsg.TaskIDs](guard.String(), guard.Array[int32](guard.Int32())).Nullable()
	offsetsShape = guard.Array[kmsg.TaskOffset](guard.String(), guard.Int32(), guard.Int64()).Nullable()
	topicsShape  = guard.Array[kmsg.TopicInfo](
		guard.String(), // name
		guard.Int32(),  // partitions
		guard.Int16(),  // replication factor
		guard.Array[kmsg.TopicInfoConfig](guard.String(), guard.String()),
	)
)

// shape is the request schema for all supported versions.
var shape = guard.Body(0,
	guard.String(),            // group
	guard.String(),            // member ID
	guard.Int32(),             // member epoch
	guard.Int32(),             // endpoint information epoch
	guard.String().Nullable(), // instance ID
	guard.String().Nullable(), // rack
	guard.Int32(),             // rebalance timeout
	guard.NullableStruct[kmsg.StreamsGroupHeartbeatRequestTopology](
		guard.Int32(), // epoch
		guard.Array[kmsg.StreamsGroupHeartbeatRequestTopologySubtopology](
			guard.String(), // ID
			namesShape,     // source topics
			namesShape,     // regular expressions
			topicsShape,    // changelog topics
			namesShape,     // repartition sink topics
			topicsShape,    // repartition source topics
			guard.Array[kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup](indexesShape, indexesShape, indexesShape),
		),
	),
	tasksShape,                // active
	tasksShape,                // standby
	tasksShape,                // warm-up
	guard.String().Nullable(), // process ID
	guard.NullableStruct[kmsg.StreamsGroupHeartbeatRequestUserEndpoint](guard.String(), guard.Int16()),
	guard.Array[kmsg.StreamsGroupHeartbeatRequestClientTag](guard.String(), guard.String()).Nullable(),
	offsetsShape, // task offsets
	offsetsShape, // task end offsets
	guard.Bool(), // shutdown
)
