package peer

import (
	"bytes"
	"encoding/gob"
	"io"
	"reflect"
	"sync"

	lru "github.com/hashicorp/golang-lru/v2"
)

// A body is a gob stream of its own: type definitions, and then one value. Compiling the
// definitions costs more than the rest of a call, so decoders that have read them are reused.
// Each process numbers its types in its own way, hence the limit.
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

// lastMessage skips the others by their lengths. A length is one byte below 128, or the negated
// number of the big-endian bytes that follow.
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
