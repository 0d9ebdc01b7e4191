package main

import (
	"math"
	"slices"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
)

// iggy08 is the protocol of Iggy 0.8. A request begins with its length and code, and a response
// with its status and length.
type iggy08 struct{}

const iggy08Header = 8

func (iggy08) header(c iggyCommand, size int) []byte {
	return le.AppendUint32(le.AppendUint32(nil, uint32(4+size)), c.code)
}

func (iggy08) receive(c *iggyConn, _ iggyCommand) ([]byte, error) {
	header, err := c.buffer.read(c, iggy08Header)
	if err != nil {
		return nil, err
	}
	if status := le.Uint32(header); status != 0 {
		return nil, iggyStatus(status)
	}
	return c.buffer.read(c, le.Uint32(header[4:]))
}

func (iggy08) login(c *iggyConn, user, password string) error {
	_, err := c.call(iggyLogin, le.AppendUint64(appendIggyName(appendIggyName(nil, user), password), 0)) // no version and no context
	return err
}

func (iggy08) newTopic(name string, partitions uint32) []byte {
	b := append(le.AppendUint32(appendIggyID(nil, iggyStream), partitions), byte(iggcon.CompressionAlgorithmNone))
	b = le.AppendUint64(le.AppendUint64(b, math.MaxUint64), math.MaxUint64) // no expiry and no size limit
	return appendIggyName(append(b, 0), name)                               // no replication factor
}

// messages begins with an index.
func (iggy08) messages(n int, payload []byte) []byte {
	const indexEntry = 16
	header := iggcon.NewMessageHeader(iggcon.MessageID{}, uint32(len(payload)), 0)
	message := append(header.ToBytes(), payload...)
	index := make([]byte, n*indexEntry)
	for i := range n {
		le.PutUint32(index[i*indexEntry+4:], uint32((i+1)*len(message))) // where the message ends
	}
	return append(index, slices.Repeat(message, n)...)
}
