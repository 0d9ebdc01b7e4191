package driver

import (
	"fmt"

	ierror "github.com/apache/iggy/foreign/go/errors"

	"github.com/iggykafka/gateway/core/backend"
)

// This file classifies the error codes that a server can return for the gateway's requests.

// Effect is what an error code proves about its request.
type Effect uint8

const (
	// Unlisted is for a code that no supported server returns for such a request, or that reports a failed
	// disk. It proves nothing about a send.
	Unlisted Effect = iota
	// Undecided means that a write may have had an effect, or may still have one. A read can be repeated.
	Undecided
	// Postponed means that the request had no effect, and that another node or a later attempt may accept it.
	Postponed
	// Refused means that the request had no effect, and that the same request would fail again.
	Refused
)

// meaning is a row of the table of codes.
type meaning struct {
	effect Effect
	// kind is the error of package backend, which selects the Kafka error code, and reason is the text for the client.
	// Both are empty if the code is an expected result, which the sender of the request interprets.
	kind   error
	reason Reason
}

var (
	expected  = meaning{effect: Refused}
	malformed = meaning{Refused, backend.ErrStorage, "the Iggy server takes the gateway's request for malformed; see its log"}
	damaged   = meaning{Refused, backend.ErrStorage, "the Iggy server has found a wrong checksum"}
	badOption = meaning{effect: Refused, kind: &backend.ConfigError{
		Name: "retention.ms, retention.bytes or segment.bytes", Reason: "the Iggy server refuses the topic option that is derived from it",
	}}
)

// The table has every code that the source of Iggy 0.10.0 returns for those requests, and those that older servers add.
// Its first part, sendCodes, has those that a send can get. No other code proves that a send has stored nothing.
var sendCodes = map[ierror.Code]meaning{
	// Any request.
	ierror.TransientNotAcceptedCode:         {effect: Postponed},
	ierror.NotPrimaryCode:                   {effect: Postponed},
	ierror.LifecycleBusyCode:                {effect: Postponed},
	ierror.DeferredPollCapacityExceededCode: {effect: Postponed},
	ierror.TransientNotCommittedCode:        {effect: Undecided},
	ierror.ShardCommunicationErrorCode:      {effect: Undecided},
	ierror.RequestAlreadyAppliedCode:        {effect: Undecided}, // the server no longer has the result
	ierror.RequestTooOldCode:                {effect: Undecided}, // likewise
	ierror.StaleClientCode:                  {effect: Undecided}, // the session has ended, perhaps during the request
	ierror.UnauthenticatedCode:              {effect: Undecided}, // likewise
	// Only an operator can grant the permission, so this is a failure of the storage, and not the Kafka client's.
	ierror.UnauthorizedCode:          {Refused, backend.ErrStorage, "the gateway's own Iggy user lacks a permission for this topic"},
	ierror.FeatureUnavailableCode:    {Refused, backend.ErrStorage, "the Iggy server lacks a feature that the gateway needs"},
	ierror.InvalidCommandCode:        malformed,
	ierror.InvalidFormatCode:         malformed,
	ierror.InvalidIdentifierCode:     malformed,
	ierror.InvalidNumberEncodingCode: malformed,
	ierror.ResourceNotFoundCode:      expected,
	ierror.StreamIdNotFoundCode:      expected,
	ierror.StreamNameNotFoundCode:    expected,
	ierror.TopicIdNotFoundCode:       expected,
	ierror.TopicNameNotFoundCode:     expected,
	ierror.PartitionNotFoundCode:     expected,
	ierror.HistoryUnavailableCode:    expected, // the partition has another incarnation

	// Sends.
	ierror.InvalidMessagesSizeCode:          {Refused, backend.ErrTooLarge, "the batch exceeds the 64 MiB that Iggy stores at once, after decompression and any encryption"},
	ierror.TooBigMessagePayloadCode:         {Refused, backend.ErrTooLarge, "a record's value exceeds Iggy's limit"},
	ierror.TooBigUserHeadersCode:            {Refused, backend.ErrTooLarge, "a record's key and headers exceed Iggy's limit"},
	ierror.TooManyMessagesCode:              {Refused, backend.ErrTooLarge, "the batch has more records than Iggy accepts at once"},
	ierror.TopicFullCode:                    {Refused, backend.ErrStorage, "the topic has reached its size limit in Iggy"},
	ierror.CannotEncryptDataCode:            {Refused, backend.ErrStorage, "the Iggy server cannot encrypt the records"},
	ierror.InvalidMessageChecksumCode:       damaged,
	ierror.InvalidBatchChecksumCode:         damaged,
	ierror.InvalidMessagesCountCode:         malformed,
	ierror.EmptyMessagePayloadCode:          malformed,
	ierror.InvalidMessageTimestampDeltaCode: malformed,
}

var otherCodes = map[ierror.Code]meaning{
	// Sessions. A refused login is an eviction, and has no code.
	ierror.IncompatibleProtocolVersionCode: expected,

	// Polls.
	ierror.CannotReadMessageCode: expected, // see ErrFailedRead
	ierror.CannotDecryptDataCode: {Refused, backend.ErrStorage, "the Iggy server cannot decrypt the records"},
	ierror.InvalidSizeBytesCode:  malformed,

	// Consumer offsets and groups, which serve as pins and barriers.
	ierror.InvalidOffsetCode:                  expected,
	ierror.ConsumerOffsetNotFoundCode:         expected,
	ierror.ConsumerGroupIdNotFoundCode:        expected,
	ierror.ConsumerGroupNameNotFoundCode:      expected,
	ierror.ConsumerGroupNameAlreadyExistsCode: expected,
	ierror.TooManyConsumerOffsetsCode:         {Refused, backend.ErrStorage, "the partition has reached Iggy's limit on consumer offsets"},
	ierror.TooManyConsumerGroupsCode:          {Refused, backend.ErrStorage, "the topic has reached Iggy's limit on consumer groups"},

	// Streams, topics, partitions and segments.
	ierror.InvalidConfigurationCode:        {Refused, backend.ErrStorage, "the Iggy server's configuration does not allow the request; see its log"},
	ierror.StreamNameAlreadyExistsCode:     expected,
	ierror.TopicNameAlreadyExistsCode:      expected,
	ierror.TooManyStreamsCode:              {Refused, backend.ErrTooManyTopics, "the Iggy server has reached its limit on streams"},
	ierror.TooManyTopicsCode:               {Refused, backend.ErrTooManyTopics, "the Iggy stream is full; delete topics, or map this one to another stream with iggy.topic_map"},
	ierror.PartitionsLimitReachedCode:      {Refused, backend.ErrTooManyTopics, "the Iggy server would exceed its limit on partitions, metadata.partitions_max"},
	ierror.TooManyPartitionsCode:           {Refused, backend.ErrTooManyTopics, "the topic would exceed Iggy's limit on partitions"},
	ierror.PartitionIdSpaceExhaustedCode:   {Refused, backend.ErrTooManyTopics, "the topic would exceed Iggy's limit on partitions"},
	ierror.InvalidPartitionsCountCode:      {Refused, backend.ErrPartitionCount, "the Iggy server refuses this number of partitions"},
	ierror.PartitionResizeDisabledCode:     {Refused, backend.ErrPartitionCount, "the topic's partition_resize_policy in Iggy fixes its number of partitions"},
	ierror.StreamEncryptionUnavailableCode: {Refused, backend.ErrStorage, "the Iggy server has no key for encrypted streams"},
	ierror.InvalidStreamNameCode:           {effect: Refused, kind: &backend.ConfigError{Name: "iggy.topic_map", Reason: "the Iggy server refuses the name of the topic's stream"}},
	ierror.InvalidTopicNameCode:            {effect: Refused, kind: &backend.ConfigError{Name: "iggy.topic_map", Reason: "the Iggy server refuses the topic's name"}},
	ierror.InvalidReplicationFactorCode:    {effect: Refused, kind: &backend.ConfigError{Name: "replication.factor", Reason: "the Iggy cluster has too few nodes for it"}},
	ierror.InvalidTopicSizeCode: {effect: Refused, kind: &backend.ConfigError{
		Name: "retention.bytes", Reason: "multiplied by the number of partitions, it is below the Iggy server's segment size; raise it, or lower the server's system.segment.size",
	}},
	ierror.InvalidOptionValueCode:        badOption,
	ierror.UnsupportedOptionKeyCode:      badOption,
	ierror.UnsupportedCriticalOptionCode: badOption,
	ierror.OptionsBlockTooLargeCode:      badOption,
	ierror.OptionNotUpdatableCode:        badOption,
	ierror.OptionNotResettableCode:       badOption,
	ierror.ReadOnlyOptionCode:            badOption,
	// Only for a deletion of segments does this prove that nothing was done.
	ierror.PartitionHistoryChangedCode: {effect: Undecided},
}

func meaningOf(code ierror.Code) meaning {
	if m, ok := sendCodes[code]; ok {
		return m
	}
	return otherCodes[code]
}

// EffectOf returns what a code proves about a request other than a send.
func EffectOf(code ierror.Code) Effect { return meaningOf(code).effect }

// EffectOnSend returns what a code proves about a send.
func EffectOnSend(code ierror.Code) Effect { return sendCodes[code].effect }

// Refusal translates the error of a request that the server has refused for good. kind is the error of package backend
// that is nearest to it, and explained is err with a Reason for Kafka clients. If the table has no translation, kind is
// nil and explained is err.
func Refusal(err error) (kind, explained error) {
	m := meaningOf(Code(err))
	if m.reason == "" {
		return m.kind, err
	}
	return m.kind, fmt.Errorf("%w: %w", m.reason, err)
}
