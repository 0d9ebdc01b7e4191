package standintest

import (
	"maps"
	"math"
	"slices"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest/internal/v09test"
)

const (
	maxTopics      = 4096
	minSegmentSize = 1 << 20
)

// defaultOptions returns every topic option that the server knows.
func (s *Server) defaultOptions() v09test.Options {
	o := v09test.Options{
		v09test.Compression: v09test.Text("none"),
		v09test.Expiry:      v09test.Uint64(math.MaxUint64),
		v09test.MaxSize:     v09test.Uint64(math.MaxUint64),
		v09test.SegmentSize: v09test.Uint64(defaultSegmentSize),
		v09test.SaveAfter:   v09test.Uint32(1024),

		"size_of_messages_required_to_save": v09test.Uint64(1 << 20),
		"preallocate_segments":              v09test.Bool(false),
	}
	if s.options.Build == Build09Prerelease {
		o[v09test.Fsync] = v09test.Bool(false)
	} else {
		o[v09test.Durability], o["consumer_offset_durability"] = v09test.Text("replicated"), v09test.Text("replicated")
	}
	if s.is010() {
		o[v09test.ResizePolicy], o[v09test.ReplicationFactor] = v09test.Text("mutable"), v09test.Uint32(uint32(len(s.nodes())))
	}
	return o
}

func (s *Server) describeOptions(*conn, *reader) (uint32, []byte) {
	defaults := s.defaultOptions()
	var w writer
	w.u32(uint32(len(defaults)))
	for _, key := range slices.Sorted(maps.Keys(defaults)) {
		w.string8(key)
		w.u8(defaults[key].Kind)
		w.string32(defaults[key].Bytes)
		w.string32("") // description
	}
	return 0, w
}

// readOptions reads the rest of a body. A number that is 0 stands for the default.
func (s *Server) readOptions(body *reader) (v09test.Options, uint32) {
	options, ok := v09test.ParseOptions(body.rest)
	if !ok || body.failed != 0 {
		return nil, errInvalidCommand
	}
	defaults := s.defaultOptions()
	for key, value := range options {
		switch known, ok := defaults[key]; {
		case !ok:
			return nil, errUnsupportedOption
		case value.Kind != known.Kind:
			return nil, errInvalidOption
		case value == v09test.Uint64(0):
			delete(options, key)
		case s.is010():
			if status := s.checkOption010(key, value); status != 0 {
				return nil, status
			}
		}
	}
	return options, 0
}

// option returns the effective value of one of a topic's options.
func (t *topic) option(key string) v09test.Value {
	if v, ok := t.explicit[key]; ok {
		return v
	}
	return t.derived[key]
}

// setOptions merges options into a topic's.
func (t *topic) setOptions(options v09test.Options) {
	const none, gzip = 1, 2
	for key, value := range options {
		t.explicit[key] = value
		delete(t.derived, key)
	}
	t.expiry, t.maxSize, t.compression = t.option(v09test.Expiry).Number(), t.option(v09test.MaxSize).Number(), none
	if t.option(v09test.Compression).Bytes == "gzip" {
		t.compression = gzip
	}
}

func (s *Server) createTopic09(_ *conn, body *reader) (uint32, []byte) {
	t, status := s.addTopic(body)
	if status != 0 {
		return status, nil
	}
	var w writer
	t.describeAll(&w, 0)
	return 0, w
}

func (s *Server) addTopic(body *reader) (*topic, uint32) {
	at, count, name := body.identifier(), body.u32(), body.name()
	options, status := s.readOptions(body)
	if status != 0 {
		return nil, status
	}
	t := &topic{name: name, created: stamp(), explicit: v09test.Options{}, derived: s.defaultOptions()}
	t.setOptions(options)
	st, segmentSize := s.stream(at), t.option(v09test.SegmentSize).Number()
	switch {
	case segmentSize < minSegmentSize || segmentSize > defaultSegmentSize || segmentSize%512 != 0:
		return nil, errInvalidOption
	case count > maxPartitions:
		return nil, errTooManyPartitions
	case t.maxSize < segmentSize:
		return nil, errInvalidTopicSize
	case st == nil:
		return nil, errStreamNotFound
	case st.topicNamed(name) != nil:
		return nil, errTopicExists
	case len(st.topics.entries)-len(st.topics.free) >= maxTopics:
		return nil, errTooManyTopics
	}
	t.grow(int(count), t.created)
	t.id = st.topics.add(t)
	return t, 0
}

func (s *Server) updateTopic09(_ *conn, body *reader) (uint32, []byte) {
	streamID, topicID, name := body.identifier(), body.identifier(), body.name()
	options, status := s.readOptions(body)
	if status != 0 {
		return status, nil
	}
	for key := range options {
		if key != v09test.Compression && key != v09test.Expiry && key != v09test.MaxSize {
			return errUnsupportedOption, nil
		}
	}
	st, t, status := s.find(streamID, topicID)
	if status != 0 {
		return status, nil
	}
	if size, ok := options[v09test.MaxSize]; ok && size.Number() < t.option(v09test.SegmentSize).Number() {
		return errInvalidTopicSize, nil
	}
	if other := st.topicNamed(name); other != nil && other != t {
		return errTopicExists, nil
	}
	t.name = name
	t.setOptions(options)
	return 0, nil
}

func (s *Server) deleteSegments(_ *conn, body *reader) (uint32, []byte) {
	streamID, topicID, id, count := body.identifier(), body.identifier(), body.u32(), body.u32()
	_, t, status := s.find(streamID, topicID)
	if status != 0 {
		return status, nil
	}
	p := t.partition(id)
	if p == nil {
		return errPartitionNotFound, nil
	}
	if n := min(int(count), len(p.segments)-1); p.segments[n].start <= 1 {
		return 0, nil // the server reads "up to offset 0" as "nothing"
	}
	for ; count > 0 && len(p.segments) > 1; count-- {
		for _, m := range p.messages[:p.segments[0].entries] {
			p.drop(m)
		}
		p.messages, p.segments = p.messages[p.segments[0].entries:], p.segments[1:]
		p.first = p.segments[0].start
	}
	return 0, nil
}

// deleteConsumerOffset finds none, because the fake has no request that stores one.
func (s *Server) deleteConsumerOffset(*conn, *reader) (uint32, []byte) {
	return errConsumerOffsetNotFound, nil
}
