package main

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"time"
)

// pingIggy returns nil if an Iggy server of any version responds at an address.
func pingIggy(address string) error {
	c, err := net.DialTimeout("tcp", address, connectTimeout)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := c.SetDeadline(time.Now().Add(connectTimeout)); err != nil {
		return err
	}
	if _, err := c.Write(iggyPingFrame()); err != nil {
		return err
	}
	const shortestResponse = 8 // that of Iggy 0.8
	if _, err := io.ReadFull(c, make([]byte, shortestResponse)); err != nil {
		return fmt.Errorf("no response from an Iggy server at %s: %w", address, err)
	}
	return nil
}

// iggyPingFrame returns a request that is a ping in both of Iggy's protocols. Iggy 0.8 reads a length and
// a code from its first 8 bytes, and later servers read all of it as a header.
func iggyPingFrame() []byte {
	const frameBytes, pingCode, kindRequest, operationRead = 256, 1, 5, 2
	const atSize, atKind, atClientID, atOperation, atCode = 48, 60, 128, 176, 196 // in that header
	le, frame := binary.LittleEndian, make([]byte, frameBytes)
	le.PutUint32(frame, frameBytes-4)
	le.PutUint32(frame[4:], pingCode)

	le.PutUint32(frame[atSize:], frameBytes)
	frame[atKind] = kindRequest
	copy(frame[atClientID:], randomBytes(16))
	frame[atOperation] = operationRead
	le.PutUint32(frame[atCode:], pingCode)
	return frame
}
