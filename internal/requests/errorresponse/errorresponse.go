// Package errorresponse builds an error response for a request of any API, without calling its handler. It uses
// reflection, and relies on kmsg giving matching fields of requests and responses the same names.
// For example, a request with a list of topics and partitions gets a response with the same list,
// and with the error code on each partition.
package errorresponse

import (
	"bytes"
	"context"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
)

// identifiers are the fields by which a client matches an entry of a response to its request.
var identifiers = []string{"Topic", "TopicID", "Partition", "Group", "GroupID", "TransactionalID", "ResourceType", "ResourceName", "Type", "Name", "Entity"}

// sessionErrors are the only errors that clients expect at the top level of a Fetch response.
var sessionErrors = []int16{kerr.FetchSessionIDNotFound.Code, kerr.InvalidFetchSessionEpoch.Code, kerr.FetchSessionTopicIDError.Code}

// For is the default of handler.Spec.Fail: it returns a response that reports f for the whole
// request. The error goes into the top-level error code if this version has one. Otherwise the
// response gets one entry with the error for each entry of the request.
func For(ctx context.Context, call handler.Call, req kmsg.Request, f handler.Failure) (kmsg.Response, error) {
	resp := req.ResponseKind()
	builder := responseBuilder{Failure: f, reserve: func(bytes int64) error { return call.Reserve(ctx, bytes) }}
	to := reflect.ValueOf(resp).Elem()
	if fetch, ok := req.(*kmsg.FetchRequest); ok && len(fetch.Topics) > 0 && !slices.Contains(sessionErrors, f.Code) {
		return resp, builder.appendEntries(reflect.ValueOf(fetch.Topics), to.FieldByName("Topics"))
	}
	if builder.setError(to) && encodesCode(req) {
		// Kafka sends the epoch -1 with an InitProducerId error.
		copyIfCompatible(reflect.ValueOf(int16(-1)), to.FieldByName("ProducerEpoch"))
		return resp, nil
	}
	if err := builder.fillLists(reflect.ValueOf(req).Elem(), to); err != nil {
		return nil, err
	}
	return resp, nil
}

// encodesCode reports whether the response's top-level ErrorCode is sent in this request's version.
// kmsg does not expose that, so it encodes two responses with different codes and compares them.
func encodesCode(req kmsg.Request) bool {
	probe := req.ResponseKind()
	without := probe.AppendTo(nil)
	reflect.ValueOf(probe).Elem().FieldByName("ErrorCode").SetInt(1)
	return !bytes.Equal(without, probe.AppendTo(nil))
}

// responseBuilder copies the structure of a request to its response.
type responseBuilder struct {
	handler.Failure
	reserve func(bytes int64) error
}

// setError sets the error in a struct, and reports whether the struct has a
// field for it.
func (b responseBuilder) setError(to reflect.Value) bool {
	code := to.FieldByName("ErrorCode")
	if !code.IsValid() {
		return false
	}
	code.SetInt(int64(b.Code))
	copyIfCompatible(reflect.ValueOf(b.Message), to.FieldByName("ErrorMessage"))
	// kmsg's defaults for these fields would look like valid offsets.
	for _, offset := range []string{"Offset", "BaseOffset", "HighWatermark"} {
		copyIfCompatible(reflect.ValueOf(int64(-1)), to.FieldByName(offset))
	}
	// Kafka sends these as empty, and some clients cannot read a null.
	copyIfCompatible(reflect.ValueOf(new("")), to.FieldByName("Metadata"))
	copyIfCompatible(reflect.ValueOf([]byte{}), to.FieldByName("RecordBatches"))
	return true
}

// fillLists fills the slice fields of a response struct. Each such field gets one entry for every
// entry in the request's slice of the same name. A request slice without a namesake in the response
// contributes its entries too.
func (b responseBuilder) fillLists(from, to reflect.Value) error {
	for target, list := range to.Fields() {
		if !target.IsExported() || list.Kind() != reflect.Slice || target.Type.Elem().Kind() != reflect.Struct {
			continue
		}
		for source, entries := range from.Fields() {
			if !source.IsExported() || entries.Kind() != reflect.Slice {
				continue
			}
			if source.Name == target.Name || !to.FieldByName(source.Name).IsValid() {
				if err := b.appendEntries(entries, list); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// appendEntries appends one entry to a response slice (to) for each entry of a request slice
// (from), after reserving memory for them. If an entry has no error code field, the error goes into
// its nested lists.
func (b responseBuilder) appendEntries(from, to reflect.Value) error {
	// An entry takes memory twice: as a struct, and in the encoded response.
	size := 2 * int64(to.Type().Elem().Size()) // #nosec G115 -- the size of a struct
	if b.Message != nil {
		size += int64(len(*b.Message))
	}
	if err := b.reserve(size * int64(from.Len())); err != nil {
		return err
	}
	to.Grow(from.Len())
	for i := range from.Len() {
		to.SetLen(to.Len() + 1)
		entry := to.Index(to.Len() - 1)
		if withDefaults, ok := entry.Addr().Interface().(interface{ Default() }); ok { // a plugin's type may have none
			withDefaults.Default()
		}
		copyIdentifiers(from.Index(i), entry)
		if !b.setError(entry) && from.Index(i).Kind() == reflect.Struct {
			if err := b.fillLists(from.Index(i), entry); err != nil {
				return err
			}
		}
	}
	return nil
}

// copyIdentifiers copies the identifying fields from a request entry to a response entry. If the
// request entry is not a struct but a plain name or number, it is copied to the first field of a
// matching type.
func copyIdentifiers(from, to reflect.Value) {
	for field, value := range to.Fields() {
		switch {
		case from.Kind() != reflect.Struct:
			if field.Name != "ErrorMessage" && copyIfCompatible(from, value) {
				return
			}
		case slices.Contains(identifiers, field.Name):
			copyIfCompatible(from.FieldByName(field.Name), value)
		case field.Name == "User":
			copyIfCompatible(from.FieldByName("Name"), value) // the SCRAM requests call this field Name
		}
	}
}

// copyIfCompatible copies a value to a field if both exist and their types are compatible, and
// reports whether it did.
func copyIfCompatible(from, to reflect.Value) bool {
	switch {
	case !from.IsValid() || !to.CanSet():
		return false
	case from.Type() == to.Type():
		to.Set(from)
	case from.CanAddr() && from.Addr().Type() == to.Type():
		to.Set(from.Addr())
	case from.Kind() == reflect.Slice && to.Kind() == reflect.Slice && to.Type().Elem().Kind() == reflect.Struct: // the parts of a quota's entity
		to.Set(reflect.MakeSlice(to.Type(), from.Len(), from.Len()))
		for i := range from.Len() {
			copyIdentifiers(from.Index(i), to.Index(i))
		}
	default:
		return false
	}
	return true
}
