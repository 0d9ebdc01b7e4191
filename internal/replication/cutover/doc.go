// Package cutover has the steps that open the target's topics to producers, which cannot be undone. To finish a topic
// is to open it and give it the source's configs. For a mirror, which keeps the source's offsets, that is called a
// promotion. The package also has the commands with which an operator lets a replica lose something.
//
// These invariants hold:
//
//  1. [Finish] finishes a topic only if the verdict on the latest snapshot has no problem with it,
//     other than those that the operator has accepted by name.
//  2. [Promote] is for disasters, and needs only the target. It waits for nothing that it only
//     reports, and what is unknown is a warning. It fails only if a topic stays a mirror, or a
//     change is refused.
//  3. Neither lets the target's retention delete records that the source keeps. Finish refuses,
//     and Promote raises the limit.
//  4. Both begin with a claim in the state topic, which ends any run, and both can be repeated. If mirrors are
//     left, a gateway's own run resumes for them. After any other run, both warn that nothing is being copied.
//
// # Waiting for producers
//
// finish --wait promotes the busy topics once the whole source has been quiet for --observe. A topic that gets records
// only now and then must be quiet for four times the longest recent gap between them, but at most for --max-quiet. The
// gaps come from the timestamps of the last minute with records, and from what finish sees while it waits.
//
// promote leaves a topic a mirror while a running consumer's commit lies beyond its end. If the topic's retention would
// make finish refuse, promote raises the limit and says so. save reads past an open transaction, and decides from the
// later markers which records are committed.
//
// A mirror makes producers retry until it is promoted. The list shows how long each client does so with its defaults,
// and how many records it buffers meanwhile. Both were measured once, with records of 1 KiB for one partition: the time
// at one record per second, and the buffer at full speed.
//
//   - franz-go 1.22 fails after over 340 s. Records buffered: 50,000, then blocks.
//   - librdkafka 2.16 fails after 300 s. Records buffered: 100,000, then fails.
//   - Java 4.4 fails after 120 s. Records buffered: 30,720, then blocks 60 s and fails.
//   - kafka-python 2.2 fails after 120 s. Records buffered: over 100,000.
//   - aiokafka 0.14 fails after 40 s. Records buffered: 17, then blocks.
//   - kafka-go 0.4 (RequireAll, Async) fails after 8.5 s; 119 s with MaxAttempts 120. Records buffered: over
//     100,000.
//   - KafkaJS 2.2 fails after 8 s; 267 s with retries 15. Records buffered: over 100,000.
//   - Sarama 1.61 fails after 0.3 s; 138 s with Retry.Max 1200. Records buffered: over 100,000 with that
//     setting.
package cutover
