// Package message is the mapping between Kafka records and Iggy messages, in
// both directions and without I/O. Its layout is the one that the Kafka gateway
// of Apache Iggy writes, so that data written by either is read by both.
// Each file in testdata has a record, the bytes of its message, and what is read back.
//
// This package is for the Iggy backend, and for native Iggy programs that read or write the gateway's records.
//
// The paths that carry data are [Stream], from a producer's batch to a request, and
// [Batcher], from a response to batches for consumers. Both copy a record's value once
// and allocate nothing per record.
//
// # Mapping
//
// Each part of a Kafka record is stored as follows:
//
//	Kafka                                 Iggy
//	value                                 payload
//	null or empty value                   payload of one zero byte, and user header kafka.value = null or empty
//	key of 1 to 255 bytes                 user header kafka.key
//	header with the name NAME             user header kafka.h.NAME, in the record's order
//	key or headers that do not fit        envelope; see below
//	offset                                offset
//	producer id, epoch and sequence       message id
//	transactional record, or marker       user headers kafka.txn and kafka.producer
//	codec of a compressed batch           user header kafka.c
//	CreateTime in ms                      origin timestamp in µs, which is truncated to ms when it is read
//	no timestamp (−1)                     origin timestamp 0, which is read as the server's append time
//	timestamp 0                           origin timestamp 0, and user header kafka.ts = 0
//	timestamp below −1 or above 2^64/1000 origin timestamp 0, and user header kafka.ts = the ms
//
// A batch of Iggy 0.9 or later can span only 71 minutes, so a CreateTime outside that span is also stored in kafka.ts.
// That header is an int64 in ms, with −1 for no timestamp. Every message that a gateway writes has the layout's version
// in the user header kafka.v, which is the byte 1. Where late writes are fenced, it also has kafka.d and kafka.w.
//
// The leader epoch and the CRC of a batch are not stored. Batches are rebuilt for consumers, and only transactional
// ones have a producer.
//
// # User headers
//
// Headers are concatenated. Each key and each value is a kind (u8), a length (u32, little-endian) and the
// bytes. The kinds are 1 raw, 2 string, 3 bool, 4–8 int8 to int128, 9–13 uint8 to uint128, and 14–15 floats.
// The gateway writes string keys and, except for kafka.ts, raw values. A header name that is not UTF-8 gets a raw
// key. The server stores the block without parsing it.
//
// # Envelope
//
// Iggy's user headers have unique names, and names and values of 1 to 255 bytes. A record does not fit them if
// it has:
//
//   - a key that is empty or longer than 255 bytes (a null key fits);
//   - a header whose value is null, empty or longer than 255 bytes, or whose name is longer than 247 bytes;
//   - two headers of the same name; or
//   - headers that take more than 100,000 bytes as user headers.
//
// Tracing headers such as baggage are a common cause. Such a record is encoded whole in the payload, and its
// message has the user header kafka.envelope = the byte 1. The payload is little-endian, and an absent field has
// length 0:
//
//	u8 flags (1: key present, 2: value present), u32 length, key, u32 length, value, u32 header count
//	for each header: u32 length, name, u8 value present, u32 length, value
//
// # Message id
//
// For a record of an idempotent producer, the id is the producer id (8 bytes), epoch (2), sequence (4) and a
// tag (2), all big-endian. The tag is 4b46 for the first record of a batch and 4b66 for the others. The gateway
// can therefore recover producer state, including batch boundaries, from the end of a log.
//
// Every other batch gets a random UUID that does not end in a tag, and its records count up from it in the
// first four bytes. About one in 250,000 native ids looks like a producer's, so also check FromGateway.
//
// # Codec
//
// kafka.c is one byte, Kafka's number of the codec that the producer used: 1 gzip, 2 snappy, 3 lz4 or 4 zstd.
// It directly follows kafka.v in every message of a compressed batch, and takes 18 bytes. The payload is not
// compressed. The header only tells the gateway how to compress the record for Kafka consumers. A native client may
// ignore it. An absent or unknown value means no compression.
//
// # Transactions
//
// kafka.txn is record, commit or abort. kafka.producer is the producer id (i64) and epoch (i16), little-endian.
// Both follow kafka.v and any kafka.c, also on an envelope. A marker has a random id, and its payload is the
// coordinator epoch (i32, little-endian). Any other label or length makes the message unreadable.
//
// To read only committed records, a native consumer keeps a buffer for each partition and producer id:
//
//  1. Add each record to its producer's buffer.
//  2. At a commit, process that buffer and clear it. At an abort, only clear it.
//  3. Never store a consumer offset at or beyond the first message of a buffer.
//
// After a crash, a record can appear twice with the same message id. These steps yield commit order;
// for offset order, consumers also have to hold back what follows a buffered message. Native messages belong to no
// transaction, but read_committed consumers get them only after earlier transactions have ended.
//
// # Writer epoch
//
// kafka.w is always the last user header, and takes 33 bytes of the 100,000. Its value is two little-endian
// u64: the writer's epoch, and the id of its journal, which is the first 8 bytes of the SHA-256 of the cluster
// id. It does not change how a message is decoded. If the journal is its own, the gateway compares the epoch
// with the partition's fences, and hides the message if it is a late write. A value of 8 bytes is an epoch
// without a journal, which every gateway treats as its own.
//
// kafka.d directly precedes kafka.w, and takes 21 bytes. It names the destination of the send. Its value is a
// little-endian u32, the sum of three numbers:
//
//   - the partition's index;
//   - the first four bytes of the Kafka topic ID as a little-endian u32, but only on Iggy 0.10 or later;
//   - the high 32 bits of the u64 product of 0x9e3779b97f4a7c15 and the bytes 4 to 9 of the message id, read as
//     little-endian.
//
// If the journal is the gateway's own and the sum does not fit, a native client has copied the message. A copy is
// never a late write, and belongs to no producer and no transaction. The copy of a marker is a gap. A message without
// kafka.d counts as sent to the partition that has it.
//
// # Decoding
//
//   - No kafka.v header with a string key: a native client wrote the message (16_native). The record has a null
//     key and the payload as its value. All user headers appear under their own names with their raw bytes,
//     whatever their kind. Names are converted to valid UTF-8, because some Kafka clients fail otherwise. A
//     message without an origin timestamp gets the server's append time.
//   - kafka.v = 1: only kafka.h. headers become record headers. An unknown marker value makes the message
//     unreadable.
//   - Unreadable messages (ErrUnreadable) have another version, a corrupt envelope (14_envelope_broken) or
//     malformed user headers (17_broken_user_headers). Their offsets become gaps, because any native client can
//     set kafka.v, and must not be able to stop the gateway.
//   - Earlier versions of this gateway wrote kafka.ts as text: the ms in decimal, or the word epoch for 0. This
//     package reads that form too (21_timestamps_as_text).
//   - Apache Iggy's gateway sorts user headers by name, so the original header order is lost (18_other_gateways).
//
// # Limits
//
// A payload has 1 to 64,000,000 bytes. A larger value or envelope returns ErrTooLarge (19_too_large). User
// headers are limited to 100,000 bytes in total, with names and values of 1 to 255 bytes.
//
// # Batches
//
// Payloads alias an uncompressed batch or a poll response. The size limit applies to the messages as they are
// sent to Iggy.
//
// A rebuilt batch has up to [Batcher.BatchBytes], which is 1 MiB by default. The gateway cuts its batches at
// 128 KiB, or earlier for a small Fetch. As after compaction, a batch also covers the gaps before, between and after
// its records, so that consumers advance past them. A transactional batch instead has consecutive offsets of one
// producer and epoch, and covers no gap. A marker is a control batch of its own.
//
// # The batch format
//
// Each message holds one Kafka batch. Iggy's offset of a message is its position; Kafka's offsets are in the
// payload. wholebatch_test.go has the bytes of an example.
//
//   - The payload is one record batch of magic 2, with its base offset and leader epoch. Its attributes name the
//     codec.
//   - The user header kafka.v is the byte 2.
//   - The user header kafka.p has two little-endian i64: the position at which the writer expected the message, and
//     the largest timestamp of all earlier batches, or 0.
//   - The user headers kafka.d and kafka.w have the destination and the writer epoch, only where late writes are fenced.
//   - The message id is random, and the origin timestamp is 0.
//
// To decode a partition, take its messages in order:
//
//  1. Skip a message without this version, or whose position differs from the one in kafka.p. It is a native
//     client's, or a copy that the gateway has sent again.
//  2. Skip a late write. The fences are in the journal, but the log shows them too: drop a batch if any later
//     one that passes step 1 has the same or a lower base offset. Only the batches of a log's last send can
//     still turn out to be late.
//  3. Decode the payload as a Kafka consumer would. Offsets ascend, and have a gap only after batches that were
//     lost. Control batches are transaction markers, and empty batches cover a mirror's gaps.
//
// In a topic with iggy.rewrite, a batch without records whose last offset delta is −1 is filler. It takes no
// offset, so skip it before step 2. Its base offset is that of the next record, and the bytes after its header
// are zeros.
//
// Compaction and DeleteRecords change no message, so a native client still reads the records that they hide. A
// rewrite deletes the log's earlier messages, also those whose records Kafka clients still get. A native client
// must not write this format: the gateway trusts any message that passes step 1, including its offsets.
package message
