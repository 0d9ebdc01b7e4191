// Package deadletter reads the headers with which a dead letter names its original.
package deadletter

import "github.com/iggykafka/gateway/core/topicname"

// prefixes begin the headers "topic", "partition" and "offset". They are those of share groups, Kafka Connect,
// Kafka Streams, Spring Kafka, Spring Cloud Stream and Quarkus.
var prefixes = []string{"__dlq.errors.", "__connect.errors.", "__streams.errors.", "kafka_dlt-original-", "x-original-", "dead-letter-"}

// Origin returns the topic that a dead letter names, and the prefix of its headers. Both are empty for any other record.
// header returns the value of the record's last header of a name. Any producer can write such headers.
func Origin(header func(name string) []byte) (topic, prefix string) {
	for _, prefix := range prefixes {
		topic := string(header(prefix + "topic"))
		if topic != "" && topicname.Check(topic) == nil {
			return topic, prefix
		}
	}
	return "", ""
}
