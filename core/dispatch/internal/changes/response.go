package changes

import (
	"fmt"
	"iter"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/requests/outcome"
)

// A "change" is one thing that an admin request asks for, such as the creation of one topic. For
// the audit log, this file finds the item of the response that reports on each change, and reads
// its error codes. It uses reflection, so that the same code works for every type of response.

// Outcomes yields each requested change with the outcome that resp reports for it. resp is nil if
// the handler has failed.
func (l *List) Outcomes(resp kmsg.Response) iter.Seq[security.Change] {
	return func(yield func(security.Change) bool) {
		topLevelCode, results := resultsOf(resp)
		for i, e := range l.entries {
			r := results[e.id]
			if len(r.codes) == 0 && topLevelCode != 0 {
				r.codes = []int16{topLevelCode}
			}
			// outcome.Of derives from the error codes whether the change was made.
			e.Resource, e.Outcome = valueOr(r.name, e.Resource), outcome.Of(r.codes...)
			e.Errors = slices.DeleteFunc(slices.Clone(r.codes), func(code int16) bool { return code == 0 })
			changes := []security.Change{e.Change}
			if deleted, ok := resp.(*kmsg.DeleteACLsResponse); ok && e.Outcome == security.ChangeMade {
				changes = deletedACLs(deleted.Results[i]) // log the deleted ACLs instead of the request's filter
			}
			for _, c := range changes {
				if !yield(c) {
					return
				}
			}
		}
	}
}

func deletedACLs(r kmsg.DeleteACLsResponseResult) (changes []security.Change) {
	for _, a := range r.MatchingACLs {
		changes = append(changes, security.Change{
			ResourceType: a.ResourceType.String(), Resource: a.ResourceName, Outcome: outcome.Of(a.ErrorCode),
			Details: acl(a.Principal, a.Host, a.PermissionType, a.Operation, a.ResourcePatternType),
		})
	}
	return changes
}

// result is what a response reports about one change.
type result struct {
	codes []int16 // the error codes, without duplicates
	name  *string // the name of a topic that was deleted by ID
}

// resultsOf returns a response's top-level error code, and the result of each item in its lists,
// keyed by the ID of the change (entry.id).
func resultsOf(resp kmsg.Response) (topLevelCode int16, results map[string]result) {
	results = map[string]result{}
	v := reflect.Indirect(reflect.ValueOf(resp))
	if v.Kind() != reflect.Struct {
		return 0, results
	}
	for i, item := range items(v) {
		id := idOf(item, i)
		r := result{codes: appendCodes(results[id].codes, item)}
		results[id] = r
		// DeleteTopics may identify a topic by ID instead of by name, so add that key too.
		if t, ok := item.Interface().(kmsg.DeleteTopicsResponseTopic); ok {
			results[topicID(t.TopicID)] = result{r.codes, t.Topic}
		}
	}
	topLevelCode, _ = codeOf(v)
	return topLevelCode, results
}

// idOf returns the ID of the change that an item of a response reports on. Configs and
// quotas have compound IDs. Any other item is identified by the topic, group, user or producer that
// it names or, failing that, by its index in the response.
func idOf(item reflect.Value, index int) string {
	switch r := item.Interface().(type) {
	case kmsg.AlterConfigsResponseResource:
		return configID(r.ResourceType, r.ResourceName)
	case kmsg.IncrementalAlterConfigsResponseResource:
		return configID(r.ResourceType, r.ResourceName)
	case kmsg.AlterClientQuotasResponseEntry:
		return entity(r.Entity)
	}
	for _, name := range []string{"Topic", "Group", "User", "ProducerID"} {
		if field := item.FieldByName(name); field.IsValid() {
			return fmt.Sprint(reflect.Indirect(field))
		}
	}
	return fmt.Sprint(index)
}

// appendCodes adds an item's error code to codes, unless it is already there. For an item without
// an ErrorCode field, it adds the codes of the nested items, such as a topic's partitions.
func appendCodes(codes []int16, item reflect.Value) []int16 {
	if code, ok := codeOf(item); !ok {
		for _, inner := range items(item) {
			codes = appendCodes(codes, inner)
		}
	} else if !slices.Contains(codes, code) {
		codes = append(codes, code)
	}
	return codes
}

// codeOf returns the ErrorCode field of a struct. ok is false if there is no such field.
func codeOf(v reflect.Value) (code int16, ok bool) {
	if field := v.FieldByName("ErrorCode"); field.IsValid() {
		return reflect.TypeAssert[int16](field)
	}
	return 0, false
}

// items yields the elements of every field of v that is a slice of structs, each with its index.
func items(v reflect.Value) iter.Seq2[int, reflect.Value] {
	return func(yield func(int, reflect.Value) bool) {
		for field, list := range v.Fields() {
			if !field.IsExported() || list.Kind() != reflect.Slice || field.Type.Elem().Kind() != reflect.Struct {
				continue
			}
			for i := range list.Len() {
				if !yield(i, list.Index(i)) {
					return
				}
			}
		}
	}
}
