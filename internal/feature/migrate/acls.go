package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/feature/migrate/cluster"
)

const aclSubject = "ACLs"

type acl struct {
	resource        kmsg.ACLResourceType
	name            string
	pattern         kmsg.ACLResourcePatternType
	principal, host string
	operation       kmsg.ACLOperation
	permission      kmsg.ACLPermissionType
}

func (a acl) String() string {
	return fmt.Sprintf("%v %s from %s to %v %v %v %s", a.permission, a.principal, a.host, a.operation, a.pattern, a.resource, a.name)
}

// missingACLs returns the ACLs that the target lacks. A migration never deletes any.
func (m *Migration) missingACLs(ctx context.Context, s scope, f *findings) ([]acl, error) {
	missing, extra, err := m.diffACLs(ctx, s, f)
	if m.same() {
		reportExtraACLs(extra, f)
	} else if len(extra) > 0 {
		f.add(Warning, aclSubject, "the target keeps %d that the source does not have", len(extra))
	}
	return missing, err
}

func reportExtraACLs(extra []string, f *findings) {
	for _, a := range extra {
		f.add(Warning, aclSubject, "the target keeps one that the source does not have: %s", a)
	}
}

// diffACLs returns the ACLs that the target lacks, and describes those that the source lacks.
func (m *Migration) diffACLs(ctx context.Context, s scope, f *findings) (missing []acl, extra []string, err error) {
	if m.options.SkipACLs {
		return nil, nil, nil
	}
	only := map[acl]bool{}
	missing, err = m.compareACLs(ctx, s, only, f)
	if err != nil && !fatal(ctx, err) {
		f.add(Error, aclSubject, "they cannot be copied: %v; --skip-acls leaves them out", needing(err, "DESCRIBE on the cluster"))
		return nil, nil, nil
	}
	for a := range only {
		extra = append(extra, a.String())
	}
	slices.Sort(extra)
	return missing, extra, err
}

// compareACLs adds the ACLs that only the target has to only.
func (m *Migration) compareACLs(ctx context.Context, s scope, only map[acl]bool, f *findings) ([]acl, error) {
	wanted, err := describeACLs(ctx, m.source)
	if errors.Is(err, kerr.SecurityDisabled) {
		return nil, nil
	}
	if wanted = slices.DeleteFunc(wanted, s.excludes); err != nil || len(wanted) == 0 && !m.same() {
		return nil, err
	}
	present, err := describeACLs(ctx, m.target)
	if errors.Is(err, kerr.SecurityDisabled) {
		if len(wanted) > 0 {
			f.add(Warning, aclSubject, "%d are not copied, because the target has no authorizer: every client may do everything there", len(wanted))
		}
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	for _, a := range slices.DeleteFunc(present, s.excludes) {
		only[a] = true
	}
	return slices.DeleteFunc(wanted, func(a acl) bool {
		defer delete(only, a)
		return only[a]
	}), nil
}

// excludes reports whether an ACL names exactly one topic or group, which is not selected.
func (s scope) excludes(a acl) bool {
	if a.pattern != kmsg.ACLResourcePatternTypeLiteral || a.name == "*" {
		return false
	}
	return a.resource == kmsg.ACLResourceTypeTopic && !selected(s.Topics, s.ExcludeTopics, a.name) && s.earlier[a.name] == nil ||
		a.resource == kmsg.ACLResourceTypeGroup && !s.group(a.name)
}

func describeACLs(ctx context.Context, c *cluster.Cluster) (all []acl, err error) {
	req := kmsg.NewPtrDescribeACLsRequest()
	req.ResourceType, req.ResourcePatternType = kmsg.ACLResourceTypeAny, kmsg.ACLResourcePatternTypeAny
	req.Operation, req.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	err = c.Retry(ctx, func() error {
		resp, err := req.RequestWith(ctx, c.Client)
		if unsupported(err) {
			return kerr.SecurityDisabled
		}
		if err != nil {
			return err
		}
		for _, r := range resp.Resources {
			for _, a := range r.ACLs {
				all = append(all, acl{r.ResourceType, r.ResourceName, r.ResourcePatternType, a.Principal, a.Host, a.Operation, a.PermissionType})
			}
		}
		return cluster.Refusal(resp.ErrorCode, resp.ErrorMessage)
	})
	return all, err
}

// unsupported reports whether a broker does not serve an API. kgo does not export those errors.
func unsupported(err error) bool {
	return err != nil && (strings.Contains(err.Error(), "broker is too old") || strings.Contains(err.Error(), "request key is unknown"))
}

// copyACLs gives the target the ACLs that it lacks, and counts them.
func (m *Migration) copyACLs(ctx context.Context, s scope, f *findings) (added int, err error) {
	missing, err := m.missingACLs(ctx, s, f)
	// Denials first, so that neither an interruption nor a refusal leaves more allowed than on the source.
	denies := func(a acl) bool { return a.permission == kmsg.ACLPermissionTypeDeny }
	denials := slices.DeleteFunc(slices.Clone(missing), func(a acl) bool { return !denies(a) })
	for _, acls := range [][]acl{denials, slices.DeleteFunc(missing, denies)} {
		for chunk := range slices.Chunk(acls, aclsPerRequest) {
			created, err := m.createACLs(ctx, chunk, f)
			if added += created; fatal(ctx, err) {
				return added, err
			} else if err != nil {
				f.add(Error, aclSubject, "they cannot be copied: %v", needing(err, "ALTER on the cluster"))
				return added, nil
			}
		}
		if added < len(denials) {
			f.add(Error, aclSubject, "no ALLOW ACL is copied, because a DENY ACL is refused")
			break
		}
	}
	return added, err
}

const aclsPerRequest = 1000

func (m *Migration) createACLs(ctx context.Context, acls []acl, f *findings) (created int, err error) {
	req := kmsg.NewPtrCreateACLsRequest()
	for _, a := range acls {
		req.Creations = append(req.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType: a.resource, ResourceName: a.name, ResourcePatternType: a.pattern,
			Principal: a.principal, Host: a.host, Operation: a.operation, PermissionType: a.permission,
		})
	}
	err = m.target.Retry(ctx, func() error {
		resp, err := req.RequestWith(ctx, m.target.Client)
		if err != nil {
			return err
		}
		created = 0
		for i, r := range resp.Results[:min(len(resp.Results), len(acls))] {
			switch err := cluster.Refusal(r.ErrorCode, r.ErrorMessage); {
			case cluster.Temporary(err), errors.Is(err, kerr.ClusterAuthorizationFailed):
				return err
			case err != nil:
				f.add(Error, aclSubject, "%v is refused: %v; --skip-acls leaves ACLs out", acls[i], err)
			default:
				created++
			}
		}
		return nil
	})
	return created, err
}
