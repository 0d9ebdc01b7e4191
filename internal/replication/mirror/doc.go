// Package mirror is the contract between the gateway and `migrate` for copying a topic with its
// offsets.
//
// # Creating a mirror
//
// A mirror is a topic that was created with the config mirror.source ([SourceConfig]). Its value
// identifies the source's cluster and topic; the gateway only compares it. CreateTopics responds
// with INVALID_CONFIG if the gateway or its backend has no mirrors, also with ValidateOnly.
// DescribeConfigs lists the config only for a mirror.
//
// A mirror can have all of its source's configs from the start. The gateway applies no retention
// to it, and imports are exempt from max.message.bytes, the timestamp configs and
// compression.type. Compaction applies. Consumers, groups, CreatePartitions and DeleteTopics work
// as usual. Produce gets NOT_ENOUGH_REPLICAS, which clients retry, and DeleteRecords gets
// POLICY_VIOLATION.
//
// # Records
//
// [ImportRequest] appends batches at their offsets. The log stays contiguous: [AppendGap] covers
// the offsets that have no committed record, including those below the source's log start offset.
// [AppendBatch] removes a batch's producer, because both clusters assign the same producer IDs,
// and the target would drop a new producer's first batch as a duplicate.
//
// An import takes effect only if it names the log end offset, so retries and concurrent runs are
// harmless, and the log end offset is the copy's progress. [ImportResult] lists the error codes.
//
// The API is advertised only to clients whose software name is [Software], and only if the
// backend has mirrors. A franz-go client needs these options:
//
//	versions := kversion.Stable()
//	versions.SetMaxKeyVersion(mirror.ImportKey, mirror.ImportVersion)
//	kgo.MaxVersions(versions), kgo.SoftwareNameAndVersion(mirror.Software, version)
//
// Send the request to the partitions' leader. It needs ALTER on the cluster and WRITE on each
// topic.
//
// # Commits
//
// Commits are copied with OffsetCommit, version 8 or later, from outside the group. Mark each
// topic with [Mark]. The gateway stores such a commit without a leader epoch. It responds
// with INVALID_TOPIC_EXCEPTION if the topic is not a mirror of that source, and with
// OFFSET_OUT_OF_RANGE if the offset is beyond the log end offset. As always, a group with members
// refuses the commit.
//
// CreatePartitions, from version 2, AlterShareGroupOffsets and DeleteShareGroupOffsets take the same
// mark, and respond with INVALID_TOPIC_EXCEPTION too.
//
// # Configs
//
// Configs are copied with IncrementalAlterConfigs. Include [KeepSource] in each topic's changes.
// mirror.source can be neither added nor changed, so all changes then fail with INVALID_CONFIG
// unless the topic is still a mirror of that source.
//
// # Users
//
// [AskForExport] adds a tagged field to DescribeUserScramCredentials. The response then has an
// [Export]: the credentials of all users, or the reason why this client does not get them.
//
// # Promotion
//
// Deleting mirror.source with IncrementalAlterConfigs ([Promote]) makes the mirror an ordinary
// topic. When the response arrives, the promotion and the records are on disk, and no import,
// marked request or change with KeepSource can take effect any more. Repeating it succeeds and
// changes nothing. Repeat it after a timeout, even if the config is gone: the leader of a partition
// may not have stopped importing yet. Send it alone: other changes in the same request would not
// be fenced.
//
// # Leader epochs
//
// Imported batches have leader epoch 0, and the topic's epoch follows the clock from its creation
// and its promotion. An import raises it above [Import.SourceEpoch], because a source gateway's epoch
// follows the clock too. Every epoch of the source therefore ends where the imported records end. A
// consumer that has stored one continues, and one that had read further detects the truncation.
//
// # Access
//
// A principal in authorization.credential_readers gets every verifier, and the names of the super users. It
// must connect over TLS or the loopback interface. The audit log records the first export on each connection,
// every later one with other content, and refusals.
//
// With replica.source, writing to the state topic needs ALTER on the cluster, because its records can make the
// replica delete users and ACLs.
package mirror
