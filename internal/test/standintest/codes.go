package standintest

// Statuses of replies, named as Iggy names its errors.
const (
	errInvalidCommand          = 3
	errInvalidFormat           = 4
	errInvalidIdentifier       = 6
	errResourceNotFound        = 20
	errUnauthenticated         = 40
	errUnauthorized            = 41
	errInvalidCredentials      = 42
	errInvalidUsername         = 43
	errInvalidPassword         = 44
	errUserExists              = 46
	errUserInactive            = 47
	errCannotDeleteUser        = 48
	errCannotChangePermissions = 49
	errTokenAlreadyExists      = 51
	errTokenExpired            = 54
	errStreamNotFound          = 1009
	errStreamExists            = 1012
	errInvalidTopicSize        = 1019
	errTopicNotFound           = 2010
	errTopicExists             = 2013
	errTooManyPartitions       = 2015
	errTooManyTopics           = 2021
	errConsumerOffsetNotFound  = 3021
	errUnsupportedOption       = 4041
	errInvalidOption           = 4042
	errInvalidPartitions       = 2019
	errPartitionNotFound       = 3007
	errInvalidMessagesCount    = 4009
	errTooBigUserHeaders       = 4017
	errTooBigMessagePayload    = 4022
	errInvalidChecksum         = 4027
	errNonZeroOffset           = 4031
	errNonZeroTimestamp        = 4032
	errMissingIndex            = 4033
	errInvalidOffset           = 4100
	errMessagesSize            = 4036
	errCannotWriteToFile       = 10006
	errIndexPosition           = 10011
	errDisconnected            = 8
)

// Statuses that only the fake of server 0.10 gives.
const (
	errNotCommitted         = 57
	errNotAccepted          = 58
	errFirstMessageTooLarge = 80
	errRequestTooOld        = 85
	errOtherIncarnation     = 87
	errLifecycleBusy        = 88
	errNotPrimary           = 89
	errTooManyWaits         = 90
	errSequenceGap          = 92
	errEpochFenced          = 93
	errUnknownProducer      = 94
	errPartitionRequired    = 95
	errInvalidReplication   = 2018
	errPartitionLimit       = 2022
	errResizeDisabled       = 2023
	errCannotReadMessage    = 4011
	errNotUpdatable         = 4103
	errNotResettable        = 4104
	errCannotModifyRoot     = 4108
	errGroupNotFound        = 5000
	errGroupNameNotFound    = 5003
	errGroupExists          = 5004
	errPartitionNotOwned    = 5009
)
