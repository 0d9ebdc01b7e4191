// Package errorresponse builds an error response for a request of any API, without applying the request. It uses
// reflection, and relies on kmsg giving matching fields of requests and responses the same names.
// For example, a request with a list of topics and partitions gets a response with the same list,
// and with the error code on each partition.
package errorresponse

import (
	"bytes"
	"context"
	"errors"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
)

// identifiers are the fields by which a client matches an entry of a response to its request.
var identifiers = []string{"Topic", "TopicID", "Partition", "Group", "GroupID", "TransactionalID", "ProducerID", "ResourceType", "ResourceName", "Type", "Name", "Entity"}

// unknowns are the fields that are -1 next to an error, because kmsg's defaults would look like valid values.
var unknowns = []string{"Offset", "BaseOffset", "HighWatermark", "LowWatermark", "NodeID", "Port"}

// ErrNoPlace closes the connection of a request whose response cannot show an error.
var ErrNoPlace error = &handler.Refusal{Err: errors.New("the response to the failed request has no place for an error")}

// For is the default of handler.Spec.Fail: it returns a response that reports f for the whole request, in the place
// that placement.go selects.
//
// Some responses have error codes only on their entries. If a request names no entries because it asks for all topics,
// an empty response would falsely say that there are none, so For returns [ErrNoPlace]. A request that really asks for
// nothing gets an empty response.
func For(ctx context.Context, call handler.Call, req kmsg.Request, f handler.Failure) (kmsg.Response, error) {
	builder := responseBuilder{
		Failure:   f,
		placement: placementOf(req, f.Code),
		reserve:   func(bytes int64) error { return call.Reserve(ctx, bytes) },
	}
	resp := req.ResponseKind()
	if err := builder.fillResponse(req, reflect.ValueOf(resp).Elem()); err != nil {
		return nil, err
	}
	if metadata, ok := resp.(*kmsg.MetadataResponse); ok && metadata.ErrorCode == 0 && call.Served != nil {
		return withBrokers(ctx, call, metadata)
	}
	return resp, nil
}

// withBrokers asks the handler for the brokers alone, because clients discard a Metadata response that has none.
func withBrokers(ctx context.Context, call handler.Call, failed *kmsg.MetadataResponse) (kmsg.Response, error) {
	resp, err := call.Served.Handle(ctx, call, &kmsg.MetadataRequest{Version: failed.Version, Topics: []kmsg.MetadataRequestTopic{}})
	if err != nil {
		return nil, err
	}
	if cluster, ok := resp.(*kmsg.MetadataResponse); ok {
		failed.Brokers = cluster.Brokers
		failed.ClusterID = cluster.ClusterID
		failed.ControllerID = cluster.ControllerID
	}
	return failed, nil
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
	placement placement
	reserve   func(bytes int64) error
}

// fillResponse puts the error into the response to req.
func (b responseBuilder) fillResponse(req kmsg.Request, to reflect.Value) error {
	if moves, ok := req.(*kmsg.AlterReplicaLogDirsRequest); ok { // its response has no level for the directories
		for _, dir := range moves.Dirs {
			if err := b.fillLists(reflect.ValueOf(dir), to); err != nil {
				return err
			}
		}
		return nil
	}
	from := reflect.Indirect(reflect.ValueOf(req))
	switch b.placement {
	case nowhere:
		return ErrNoPlace
	case innermost, everyLevel:
		return b.fillInnermost(from, to)
	}
	if b.setError(to) && encodesCode(req) {
		// Kafka sends the epoch -1 with an InitProducerId error.
		copyIfCompatible(reflect.ValueOf(int16(-1)), to.FieldByName("ProducerEpoch"))
		return nil
	}
	return b.fillLists(from, to)
}

// fillEntry puts the error into one entry of a response, or into its nested lists.
func (b responseBuilder) fillEntry(from, to reflect.Value) error {
	switch {
	case from.Kind() != reflect.Struct:
		b.setError(to)
	case b.placement != outermost:
		return b.fillInnermost(from, to)
	case !b.setError(to):
		return b.fillLists(from, to)
	}
	return nil
}

// fillInnermost follows a request's groups, topics and partitions, and sets the error where they end.
func (b responseBuilder) fillInnermost(from, to reflect.Value) error {
	if b.placement == everyLevel {
		b.setError(to)
	}
	for _, name := range []string{"Groups", "Topics", "Partitions"} {
		if entries := from.FieldByName(name); entries.IsValid() && entries.Len() > 0 {
			return b.appendEntries(entries, to.FieldByName(name))
		}
	}
	b.setError(to)
	// ShareFetch has a separate error code for acknowledgements. If it stayed 0, the member would believe that its
	// acknowledgements have succeeded.
	if acks := from.FieldByName("AcknowledgementBatches"); acks.IsValid() && acks.Len() > 0 {
		copyIfCompatible(reflect.ValueOf(b.Code), to.FieldByName("AcknowledgeErrorCode"))
		copyIfCompatible(reflect.ValueOf(b.Message), to.FieldByName("AcknowledgeErrorMessage"))
	}
	if leader := to.FieldByName("CurrentLeader"); leader.IsValid() { // the share APIs' default would name broker 0
		setUnknown(leader, "LeaderID", "LeaderEpoch")
	}
	return nil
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
	setUnknown(to, unknowns...)
	// Kafka sends these as empty, and some clients cannot read a null.
	copyIfCompatible(reflect.ValueOf(new("")), to.FieldByName("Metadata"))
	copyIfCompatible(reflect.ValueOf([]byte{}), to.FieldByName("RecordBatches"))
	copyIfCompatible(reflect.ValueOf([]byte{}), to.FieldByName("Records"))
	return true
}

// setUnknown sets those of the named numbers to -1 that a struct has.
func setUnknown(to reflect.Value, names ...string) {
	for _, name := range names {
		if field := to.FieldByName(name); field.CanInt() {
			field.SetInt(-1)
		}
	}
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
// (from), after reserving memory for them.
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
		if err := b.fillEntry(from.Index(i), entry); err != nil {
			return err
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
