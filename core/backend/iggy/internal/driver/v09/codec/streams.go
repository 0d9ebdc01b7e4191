package codec

// DeleteStream deletes a stream with its topics.
func DeleteStream(name string) Request {
	const opDeleteStream = 130
	return write(opDeleteStream, newWriter().id(name))
}
