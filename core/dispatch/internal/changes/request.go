// Package changes describes admin requests and their outcomes for the audit log. It copies only
// explicitly listed fields, and never an error message, so that no secret is logged.
package changes

import (
	"fmt"
	"path"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/groups/failedjobs"
)

const (
	// maxDetails is the most details, such as configs or partitions, that are listed for one change.
	// It exceeds the number of topic configs.
	maxDetails = 64
	// The estimated memory of a change with its result, and of each of its details, in bytes.
	changeMemory, detailMemory = 256, 64
	// preferredElection is the type of ElectLeaders that changes nothing. It previews a loss of records.
	preferredElection = 0
)

// List holds the changes that one request asks for.
type List struct {
	entries []entry
	reserve func(bytes int64) error
	err     error
}

type entry struct {
	security.Change
	id string // identifies the item of the response that reports on the change, such as a topic name
}

// Audited reports whether the requests of req's API are audited.
func Audited(req kmsg.Request) bool {
	return (&List{reserve: func(int64) error { return nil }}).addChanges(req)
}

// Requested lists the changes in a request. A validate-only request has none. It calls reserve with
// the memory that each change takes, and fails if reserve does.
func Requested(req kmsg.Request, reserve func(bytes int64) error) (*List, error) {
	l := &List{reserve: reserve}
	if validateOnly := reflect.ValueOf(req).Elem().FieldByName("ValidateOnly"); !validateOnly.IsValid() || !validateOnly.Bool() {
		l.addChanges(req)
	}
	return l, l.err
}

// add appends a change. id identifies the item of the response that reports on it.
func (l *List) add(id, resourceType, resource string, details ...string) {
	if l.err == nil {
		l.err = l.reserve(changeMemory + detailMemory*int64(len(details)))
	}
	if l.err == nil {
		l.entries = append(l.entries, entry{security.Change{ResourceType: resourceType, Resource: resource, Details: details}, id})
	}
}

func (l *List) addTopic(name string, details ...string) { l.add(name, "TOPIC", name, details...) }

// addChanges adds the changes in a request. It returns false if the API is not audited.
func (l *List) addChanges(req kmsg.Request) bool {
	switch req := req.(type) {
	case *kmsg.CreateTopicsRequest:
		for _, t := range req.Topics {
			l.addTopic(t.Topic, describeEach(t.Configs, func(c kmsg.CreateTopicsRequestTopicConfig) string { return config(c.Name, c.Value) })...)
		}
	case *kmsg.DeleteTopicsRequest:
		for _, name := range req.TopicNames {
			l.addTopic(name)
		}
		for _, t := range req.Topics {
			l.addTopic(valueOr(t.Topic, topicID(t.TopicID)))
		}
	case *kmsg.CreatePartitionsRequest:
		for _, t := range req.Topics {
			l.addTopic(t.Topic, fmt.Sprint("partitions=", t.Count))
		}
	case *kmsg.DeleteRecordsRequest:
		for _, t := range req.Topics {
			l.addTopic(t.Topic, describeEach(t.Partitions, func(p kmsg.DeleteRecordsRequestTopicPartition) string {
				return fmt.Sprintf("partition %d before offset %d", p.Partition, p.Offset)
			})...)
		}
	case *kmsg.AlterPartitionAssignmentsRequest:
		for _, t := range req.Topics {
			l.addTopic(t.Topic, describeEach(t.Partitions, func(p kmsg.AlterPartitionAssignmentsRequestTopicPartition) string {
				return fmt.Sprintf("partition %d to %d", p.Partition, p.Replicas[:min(len(p.Replicas), maxDetails)])
			})...)
		}
	case *kmsg.ElectLeadersRequest:
		if req.ElectionType == preferredElection {
			break
		}
		for _, t := range req.Topics {
			l.addTopic(t.Topic, describeEach(t.Partitions, func(p int32) string { return fmt.Sprintf("partition %d, election type %d", p, req.ElectionType) })...)
		}
	case *kmsg.WriteTxnMarkersRequest:
		for _, m := range req.Markers {
			id := fmt.Sprint(m.ProducerID)
			l.add(id, "PRODUCER", id, describeEach(m.Topics, func(t kmsg.WriteTxnMarkersRequestMarkerTopic) string {
				return fmt.Sprintf("topic %s, commit=%t", t.Topic, m.Committed)
			})...)
		}
	case *kmsg.AlterConfigsRequest:
		for _, r := range req.Resources {
			l.add(configID(r.ResourceType, r.ResourceName), r.ResourceType.String(), r.ResourceName,
				describeEach(r.Configs, func(c kmsg.AlterConfigsRequestResourceConfig) string { return config(c.Name, c.Value) })...)
		}
	case *kmsg.IncrementalAlterConfigsRequest:
		for _, r := range req.Resources {
			l.add(configID(r.ResourceType, r.ResourceName), r.ResourceType.String(), r.ResourceName,
				describeEach(r.Configs, func(c kmsg.IncrementalAlterConfigsRequestResourceConfig) string {
					return c.Op.String() + " " + config(c.Name, c.Value)
				})...)
		}
	case *kmsg.CreateACLsRequest:
		for i, a := range req.Creations {
			l.add(strconv.Itoa(i), a.ResourceType.String(), a.ResourceName, acl(a.Principal, a.Host, a.PermissionType, a.Operation, a.ResourcePatternType)...)
		}
	case *kmsg.DeleteACLsRequest:
		for i, f := range req.Filters {
			l.add(strconv.Itoa(i), f.ResourceType.String(), valueOr(f.ResourceName, "<any>"),
				acl(valueOr(f.Principal, "<any>"), valueOr(f.Host, "<any>"), f.PermissionType, f.Operation, f.ResourcePatternType)...)
		}
	case *kmsg.AlterUserSCRAMCredentialsRequest:
		for _, u := range req.Deletions {
			l.add(u.Name, "USER", u.Name, "DELETE "+scramMechanisms[u.Mechanism])
		}
		for _, u := range req.Upsertions {
			l.add(u.Name, "USER", u.Name, "SET "+scramMechanisms[u.Mechanism])
		}
	case *kmsg.AlterClientQuotasRequest:
		for _, e := range req.Entries {
			name := entity(e.Entity)
			l.add(name, "QUOTA", name, describeEach(e.Ops, quota)...)
		}
	case *kmsg.DeleteGroupsRequest:
		for _, group := range req.Groups {
			l.add(group, "GROUP", group)
		}
	case *kmsg.OffsetDeleteRequest:
		for _, t := range req.Topics {
			l.add(t.Topic, "GROUP", req.Group, describeEach(t.Partitions, func(p kmsg.OffsetDeleteRequestTopicPartition) string {
				return fmt.Sprintf("topic %s partition %d", t.Topic, p.Partition)
			})...)
		}
	case *kmsg.AlterShareGroupOffsetsRequest:
		for _, t := range req.Topics {
			if change, _ := failedjobs.ChangeTag.In(&t.UnknownTags); change != nil {
				l.add(t.Topic, "GROUP", req.GroupID, fmt.Sprintf("topic %s: %.100s", t.Topic, change))
				continue
			}
			l.add(t.Topic, "GROUP", req.GroupID, describeEach(t.Partitions, func(p kmsg.AlterShareGroupOffsetsRequestTopicPartition) string {
				return fmt.Sprintf("topic %s partition %d to offset %d", t.Topic, p.Partition, p.StartOffset)
			})...)
		}
	case *kmsg.DeleteShareGroupOffsetsRequest:
		for _, t := range req.Topics {
			l.add(t.Topic, "GROUP", req.GroupID, "topic "+t.Topic)
		}
	default:
		return false
	}
	return true
}

var scramMechanisms = map[int8]string{1: "SCRAM-SHA-256", 2: "SCRAM-SHA-512"}

// A config's value is logged only if its name ends in one of the plainSuffixes. Any other value may
// be a secret: clients send configs that the gateway does not know, and plugins add their own.
var plainSuffixes = []string{".ms", ".bytes", ".messages", ".policy", ".type", ".enable", ".replicas", ".ratio"}

// config describes a config, with its value only if that cannot be a secret.
func config(name string, value *string) string {
	if value == nil || !slices.Contains(plainSuffixes, path.Ext(name)) {
		return name
	}
	return name + "=" + *value
}

// topicID names a topic by its ID, in a form that is not a valid topic name.
func topicID(id uuid.UUID) string { return "id:" + id.String() }

func configID(t kmsg.ConfigResourceType, name string) string { return t.String() + " " + name }

func acl(principal, host string, permission kmsg.ACLPermissionType, op kmsg.ACLOperation, pattern kmsg.ACLResourcePatternType) []string {
	return []string{permission.String() + " " + op.String(), "principal=" + principal, "host=" + host, "pattern=" + pattern.String()}
}

func quota(op kmsg.AlterClientQuotasRequestEntryOp) string {
	if op.Remove {
		return "DELETE " + op.Key
	}
	return "SET " + op.Key + "=" + strconv.FormatFloat(op.Value, 'f', -1, 64)
}

// entity formats a quota's entity, such as "client-id=a,user=b". The parts are sorted, so that a
// request and its response give the same string.
func entity[E kmsg.AlterClientQuotasRequestEntryEntity | kmsg.AlterClientQuotasResponseEntryEntity](parts []E) string {
	names := describeEach(parts, func(e E) string {
		part := kmsg.AlterClientQuotasRequestEntryEntity(e)
		return part.Type + "=" + valueOr(part.Name, "<default>")
	})
	slices.Sort(names)
	return strings.Join(names, ",")
}

// describeEach describes the first maxDetails items, and counts the rest.
func describeEach[T any](items []T, describe func(T) string) (details []string) {
	for i, item := range items {
		if i == maxDetails {
			return append(details, fmt.Sprintf("and %d more", len(items)-i))
		}
		details = append(details, describe(item))
	}
	return details
}

func valueOr(s *string, otherwise string) string {
	if s == nil {
		return otherwise
	}
	return *s
}
