package faults

import (
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// groupFields are kmsg's names for the fields that hold a group or a list of groups.
var groupFields = []string{"Group", "GroupID", "Groups", "GroupIDs", "CoordinatorKey", "CoordinatorKeys"}

// hasGroups reports whether the requests of req's API can name groups.
func hasGroups(req kmsg.Request) bool {
	fields := reflect.Indirect(reflect.ValueOf(req))
	return fields.Kind() == reflect.Struct && slices.ContainsFunc(groupFields, func(name string) bool { return fields.FieldByName(name).IsValid() })
}

// groupsOf returns the groups that a request names.
func groupsOf(req kmsg.Request) []string {
	if find, ok := req.(*kmsg.FindCoordinatorRequest); ok && find.CoordinatorType != 0 { // its keys are not groups
		return nil
	}
	return appendGroups(nil, reflect.ValueOf(req))
}

func appendGroups(groups []string, part reflect.Value) []string {
	switch part = reflect.Indirect(part); part.Kind() {
	case reflect.String:
		groups = append(groups, part.String())
	case reflect.Slice:
		for i := range part.Len() {
			groups = appendGroups(groups, part.Index(i))
		}
	case reflect.Struct:
		for _, name := range groupFields {
			groups = appendGroups(groups, part.FieldByName(name))
		}
	}
	return groups
}
