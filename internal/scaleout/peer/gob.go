package peer

import (
	"bytes"
	"encoding/gob"
	"io"
	"reflect"
	"sync"

	lru "github.com/hashicorp/golang-lru/v2"
)

// This file decodes the bodies of calls quickly.
//
// A body is a gob stream of its own: type definitions, and then one value. Compiling the definitions costs more than
// the rest of a call. So a decoder that has read them is kept, and for the next body with the same definitions it
// reads only the value. Each process numbers its types in its own way, so the definitions differ between senders, and
// the cache needs a limit.
var decoders, _ = lru.New[decoderKey, *sync.Pool](1024)

type decoderKey struct {
	into        reflect.Type
	definitions string
}

type decoder struct {
	*gob.Decoder
	input bytes.Reader
}

func decode[T any](body io.Reader, into *T) error {
	stream, err := io.ReadAll(body)
	if err != nil {
		return err
	}
	value := lastMessage(stream)
	key := decoderKey{reflect.TypeFor[T](), string(stream[:len(stream)-len(value)])}
	pool, ok := decoders.Get(key)
	if !ok {
		pool = new(sync.Pool)
		decoders.Add(key, pool)
	}
	d, reused := pool.Get().(*decoder)
	if reused {
		stream = value
	} else {
		d = new(decoder)
		d.Decoder = gob.NewDecoder(&d.input)
	}
	d.input.Reset(stream)
	if err = d.Decode(into); err == nil && d.input.Len() == 0 {
		pool.Put(d)
	}
	return err
}

// lastMessage returns the last message of a gob stream, which is the value, including its length prefix.
//
// Each message begins with its length. A first byte below 128 is the length itself. Otherwise, 256 minus that byte is
// the number of big-endian bytes that follow and hold the length: FE 01 00 means 256.
func lastMessage(stream []byte) []byte {
	for len(stream) > 0 {
		header, size := 1, uint64(stream[0])
		if size >= 128 {
			header, size = min(257-int(stream[0]), len(stream)), 0
			for _, b := range stream[1:header] {
				size = size<<8 | uint64(b)
			}
		}
		if size >= uint64(len(stream[header:])) {
			break
		}
		stream = stream[header:][size:]
	}
	return stream
}
