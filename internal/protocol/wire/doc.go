// Package wire splits a byte stream into Kafka's length-prefixed frames, and parses and writes their headers. It
// depends on no handler and no socket.
//
// This package is for the gateway's own server and dispatcher, and for tools that write raw
// frames. Handlers never see a frame.
//
// # Errors
//
// After any of these errors, no response is possible and the connection must close:
//   - [ErrFrameSize]: a length prefix below 1 or above the
//     limit. TLS hellos and HTTP requests read as such a length.
//   - [ErrHeader]: a header that runs past the end of its frame.
//   - [io.EOF]: the stream ended between frames; [io.ErrUnexpectedEOF]: inside
//     one.
//   - the errors of the source, and of the lease that a frame's memory is charged to.
//
// # Memory
//
// A length prefix reserves nothing. The buffer of a frame grows as its bytes arrive, and is never larger than twice
// what has arrived and 64 KiB more. The previous large frame counts as arrived if it ended within the last second.
// The buffer is charged to the request's lease, and [Frame.Release] returns it to the pool. Between requests, a
// connection holds only [ReadAhead] bytes.
package wire
