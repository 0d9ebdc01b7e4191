package iggy

// IggyTopic returns the names of the stream and the topic that hold a Kafka topic, or would hold
// it. It sends no request.
func (s *Store) IggyTopic(topic string) (stream, name string) {
	at := s.names.Locate(topic)
	return at.Stream, at.Name
}
