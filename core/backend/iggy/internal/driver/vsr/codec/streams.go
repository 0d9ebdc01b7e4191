package codec

// DeleteStream deletes a stream with its topics.
func DeleteStream(name string) Request {
	const opDeleteStream = 130
	return write(opDeleteStream, newWriter().id(name))
}

// GetStreams lists the streams.
func GetStreams() Request {
	const codeGetStreams = 201
	return read(codeGetStreams, newWriter())
}

// DecodeStreamNames decodes the list.
func (d Dialect) DecodeStreamNames(body []byte) ([]string, error) {
	r := reader{rest: body}
	var names []string
	for r.more() {
		r.take(4 + 8 + 4 + 8 + 8) // id, creation time, topics, size, messages
		names = append(names, r.name())
		r.bytes32() // options
		if d == V010 {
			r.bytes32() // their defaults
		}
	}
	return names, r.err
}
