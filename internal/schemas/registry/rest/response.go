package rest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strconv"

	"github.com/iggykafka/gateway/internal/schemas/registry/catalog"
)

// A response is a stream, or any value that can be encoded as JSON.
type response any

// A stream is a response that writes itself.
type stream interface{ writeTo(io.Writer) error }

// WriteError writes an error response. Every one needs a code and a message, or clients fail to parse it.
func WriteError(w http.ResponseWriter, err error) {
	refusal, ok := errors.AsType[*catalog.Error](err)
	if !ok {
		refusal = &catalog.Error{Code: catalog.StorageFailed, Message: "The registry's storage has failed; see the gateway's log."}
		if errors.Is(err, context.DeadlineExceeded) {
			refusal = &catalog.Error{Code: catalog.TimedOut, Message: "The operation has timed out."}
		}
	}
	if refusal.Status() >= http.StatusInternalServerError { // a retry may then reach another gateway
		w.Header().Set("Connection", "close")
	}
	write(w, refusal.Status(), refusal)
}

// write ignores errors, which mean that the client has left.
func write(w http.ResponseWriter, status int, body response) {
	w.Header().Set("Content-Type", contentType)
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(status)
	if s, ok := body.(stream); ok {
		_ = s.writeTo(w)
		return
	}
	_ = newEncoder(w).Encode(body)
}

func newEncoder(w io.Writer) *json.Encoder {
	e := json.NewEncoder(w)
	e.SetEscapeHTML(false)
	return e
}

// rawText is a response that is not encoded.
type rawText string

func (t rawText) writeTo(w io.Writer) error {
	_, err := io.WriteString(w, string(t))
	return err
}

// list is a JSON array that is encoded one element at a time, because it can hold the whole registry.
type list[T any] []T

func (l list[T]) writeTo(w io.Writer) error {
	pending := bytes.NewBufferString("[")
	encoder := newEncoder(pending)
	for i, element := range l {
		if i > 0 {
			pending.WriteByte(',')
		}
		_ = encoder.Encode(element)         // all elements are plain, or were decoded from JSON
		pending.Truncate(pending.Len() - 1) // the encoder's line break
		if _, err := pending.WriteTo(w); err != nil {
			return err
		}
	}
	pending.WriteString("]\n")
	_, err := pending.WriteTo(w)
	return err
}

// page applies the parameters offset and limit.
func page[T any](r *request, all []T) list[T] {
	offset, _ := strconv.Atoi(r.query.Get("offset"))
	all = all[min(max(offset, 0), len(all)):]
	if limit, _ := strconv.Atoi(r.query.Get("limit")); limit > 0 {
		all = all[:min(limit, len(all))]
	}
	return all
}
