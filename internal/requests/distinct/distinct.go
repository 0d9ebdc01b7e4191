// Package distinct finds duplicates among the topics and partitions of a request. A client may name the same
// partition several times. Kafka's broker keeps them in maps, so the last entry counts. This package gives each
// distinct topic and partition a number, in the order of first appearance, which a handler can use as an index into a
// slice.
//
// This package is for authors of handlers whose requests list partitions, as those of Produce and Fetch do.
package distinct

import "github.com/google/uuid"

// Partitions numbers the topics and partitions of one request. Older versions identify a topic by name, and newer
// ones by ID (KIP-516). Two entries are the same topic if both their names and their IDs are equal.
type Partitions struct {
	topics     map[topic]int // nil: the request names one partition, the usual case
	partitions map[partition]int
	nextTopic  int
	next       int
}

type topic struct {
	name string
	id   uuid.UUID
}

type partition struct {
	topic int
	index int32
}

// New returns a Partitions for a request with the given total numbers of topic entries and partition entries.
func New(topics, partitions int) *Partitions {
	p := &Partitions{}
	if partitions > 1 {
		p.topics, p.partitions = make(map[topic]int, topics), make(map[partition]int, partitions)
	}
	return p
}

// Topic returns a topic's number, counted from 0, and whether this is its first appearance.
func (p *Partitions) Topic(name string, id uuid.UUID) (number int, first bool) {
	return numbered(p.topics, topic{name, id}, &p.nextTopic)
}

// Partition returns a partition's number, and whether this is its first appearance. topic is a result of
// [Partitions.Topic]. The partitions of all topics are numbered together, from 0.
func (p *Partitions) Partition(topic int, index int32) (number int, first bool) {
	return numbered(p.partitions, partition{topic, index}, &p.next)
}

// numbered returns the number of key, and assigns the next one if key is new. With a nil map, every key is new.
func numbered[K comparable](numbers map[K]int, key K, next *int) (int, bool) {
	if number, seen := numbers[key]; seen {
		return number, false
	}
	number := *next
	*next++
	if numbers != nil {
		numbers[key] = number
	}
	return number, true
}
