package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app/internal/command"
	"github.com/iggykafka/gateway/internal/protocol/certname"
	"github.com/iggykafka/gateway/internal/util/parse"
)

// This file has the "acls" commands. They share one set of flags, which describe the ACLs to create
// or filter the existing ones. Filtering is done here, on the full list from the cluster.

// acls returns the command "acls", which only holds subcommands.
func acls(o *options) *cobra.Command {
	return family("acls", "List, create and delete ACLs", aclsList(o), aclsCreate(o), aclsDelete(o))
}

// aclRow is one ACL in a command's output. Result and Error are set only by create and delete.
type aclRow struct {
	Principal    string                      `json:"principal"`
	Host         string                      `json:"host"`
	ResourceType kmsg.ACLResourceType        `json:"resource_type"`
	ResourceName string                      `json:"resource_name"`
	PatternType  kmsg.ACLResourcePatternType `json:"pattern_type"`
	Operation    kmsg.ACLOperation           `json:"operation"`
	Permission   kmsg.ACLPermissionType      `json:"permission"`
	Result       string                      `json:"result,omitempty"`
	Error        string                      `json:"error,omitempty"`
}

// setOutcome records in r the outcome of creating or deleting the ACL. result is the text to show on
// success. If code is an error, setOutcome returns it with a description of the ACL.
func (r *aclRow) setOutcome(result string, code int16, message *string) error {
	r.Result = result
	err := responseError(code, message)
	if err == nil {
		return nil
	}
	r.Result, r.Error = "failed", err.Error()
	return fmt.Errorf("%s %s for %s on %s %s: %w", r.Permission, r.Operation, r.Principal, r.ResourceType, r.ResourceName, err)
}

func responseError(code int16, message *string) error {
	return withMessage(kerr.ErrorForCode(code), orEmpty(message))
}

type aclRows []aclRow

func (rows aclRows) table(t *table) {
	columns := 7 // all but RESULT
	if len(rows) > 0 && rows[0].Result != "" {
		columns++
	}
	t.row([]any{"PRINCIPAL", "HOST", "RESOURCE", "NAME", "PATTERN", "OPERATION", "PERMISSION", "RESULT"}[:columns]...)
	for _, r := range rows {
		t.row([]any{r.Principal, r.Host, r.ResourceType, r.ResourceName, r.PatternType, r.Operation, r.Permission, r.Result}[:columns]...)
	}
}

// aclFlags describe the ACLs to create, or filter the existing ones.
type aclFlags struct {
	topics, groups, transactionalIDs []string
	cluster                          bool
	pattern                          string
	operationNames                   []string
	operations                       []kmsg.ACLOperation
	allow, deny                      aclSubjects
}

// aclSubjects holds the principals and hosts of either the --allow-* or the --deny-* flags.
type aclSubjects struct{ principals, hosts []string }

func (s aclSubjects) empty() bool { return len(s.principals)+len(s.hosts) == 0 }

func (s aclSubjects) matches(r aclRow) bool {
	return emptyOrContains(s.principals, r.Principal) && emptyOrContains(s.hosts, r.Host)
}

func emptyOrContains[T comparable](list []T, value T) bool {
	return len(list) == 0 || slices.Contains(list, value)
}

// newACLCommand adds the ACL flags to c, and binds them to f. patterns lists the valid values of
// --resource-pattern-type, with the default first.
func newACLCommand(c *cobra.Command, f *aclFlags, patterns ...string) *cobra.Command {
	f.pattern = patterns[0]
	flags := c.Flags()
	flags.StringSliceVar(&f.topics, "topic", nil, "topic names; * is every topic")
	flags.StringSliceVar(&f.groups, "group", nil, "consumer group names; * is every group")
	flags.StringSliceVar(&f.transactionalIDs, "transactional-id", nil, "transactional IDs; * is every ID")
	flags.BoolVar(&f.cluster, "cluster", false, "the cluster resource")
	flags.Var(command.Enum(&f.pattern, patterns...), "resource-pattern-type", "how names match: "+strings.Join(patterns, ", "))
	flags.StringSliceVar(&f.operationNames, "operation", nil, "operations, such as read,write,describe or all")
	flags.StringArrayVar(&f.allow.principals, "allow-principal", nil, "allowed `principal`, such as User:alice, or alice if the name has no colon; may be repeated")
	flags.StringArrayVar(&f.deny.principals, "deny-principal", nil, "denied `principal`; may be repeated")
	flags.StringSliceVar(&f.allow.hosts, "allow-host", nil, "IP addresses of the allowed principals (default: any)")
	flags.StringSliceVar(&f.deny.hosts, "deny-host", nil, "IP addresses of the denied principals (default: any)")
	// The function none rejects positional arguments. c's own check runs last, on normalized flags.
	c.Args = cobra.MatchAll(none, f.normalize, c.Args)
	run := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		for _, warning := range f.warnings() {
			printWarning(c.ErrOrStderr(), warning)
		}
		return run(c, args)
	}
	return c
}

// normalize validates the flags, parses the operations, and adds "User:" to principals that have no
// type.
func (f *aclFlags) normalize(c *cobra.Command, _ []string) error {
	// An unset shell variable must not turn a filter into one that matches everything.
	for _, name := range []string{"topic", "group", "transactional-id", "operation", "allow-host", "deny-host"} {
		if flag := c.Flags().Lookup(name); flag.Changed && flag.Value.String() == "[]" {
			return fmt.Errorf("--%s is empty", name)
		}
	}
	for _, text := range f.operationNames {
		name, err := parse.Enum(text, slices.DeleteFunc(kmsg.ACLOperationStrings(), func(s string) bool { return s == "ANY" })...)
		if err != nil {
			return fmt.Errorf("--operation: %w", err)
		}
		operation, _ := kmsg.ParseACLOperation(name)
		f.operations = append(f.operations, operation)
	}
	for _, principals := range [][]string{f.allow.principals, f.deny.principals} {
		for i, principal := range principals {
			if principal == "" {
				return errors.New("a principal must not be empty")
			}
			if !strings.Contains(principal, ":") {
				principals[i] = "User:" + principal
			}
		}
	}
	return nil
}

// checkEffective rejects ACLs that a broker would store but never apply. Filters are not
// checked, so that such an ACL can still be deleted.
func (f *aclFlags) checkEffective() error {
	for _, principal := range slices.Concat(f.allow.principals, f.deny.principals) {
		switch kind, name, _ := strings.Cut(principal, ":"); {
		case kind != "User" && strings.EqualFold(kind, "User"):
			return fmt.Errorf("principal types are case-sensitive; write User:%s", name)
		case strings.Contains(name, ",") && !strings.Contains(name, "="): // not a distinguished name
			return fmt.Errorf("%q is a list; repeat the flag for each principal", name)
		}
		if err := certname.CheckPrincipal(principal); err != nil {
			return err
		}
	}
	for _, host := range slices.Concat(f.allow.hosts, f.deny.hosts) {
		address, _, _ := strings.Cut(host, "/")
		if _, err := netip.ParseAddr(address); err != nil && host != "*" {
			return fmt.Errorf("the host %q would never match; write an IP address, a network or *", host)
		}
	}
	for _, topic := range f.topics {
		if topic != "*" && strings.Contains(topic, "*") {
			return fmt.Errorf("the topic %q would never match; for a prefix, omit the * and add --resource-pattern-type prefixed", topic)
		}
	}
	return nil
}

// resources returns a row with the type and name of each resource.
func (f *aclFlags) resources() (rows aclRows) {
	add := func(kind kmsg.ACLResourceType, names ...string) {
		for _, name := range names {
			rows = append(rows, aclRow{ResourceType: kind, ResourceName: name})
		}
	}
	add(kmsg.ACLResourceTypeTopic, f.topics...)
	add(kmsg.ACLResourceTypeGroup, f.groups...)
	add(kmsg.ACLResourceTypeTransactionalId, f.transactionalIDs...)
	if f.cluster {
		add(kmsg.ACLResourceTypeCluster, "kafka-cluster")
	}
	return rows
}

// combinations returns an ACL for each combination of the flags' values.
func (f *aclFlags) combinations() (rows aclRows) {
	add := func(r aclRow, permission kmsg.ACLPermissionType, s aclSubjects) {
		if len(s.hosts) == 0 {
			s.hosts = []string{"*"}
		}
		for _, principal := range s.principals {
			for _, host := range s.hosts {
				r.Permission, r.Principal, r.Host = permission, principal, host
				rows = append(rows, r)
			}
		}
	}
	for _, r := range f.resources() {
		r.PatternType = kmsg.ACLResourcePatternTypeLiteral
		if f.pattern == "prefixed" && r.ResourceType != kmsg.ACLResourceTypeCluster {
			r.PatternType = kmsg.ACLResourcePatternTypePrefixed
		}
		for _, operation := range f.operations {
			r.Operation = operation
			add(r, kmsg.ACLPermissionTypeAllow, f.allow)
			add(r, kmsg.ACLPermissionTypeDeny, f.deny)
		}
	}
	return rows
}

// matches applies the flags as a filter. A flag that is not given matches everything.
func (f *aclFlags) matches(r aclRow) bool {
	return f.matchesSubject(r) && emptyOrContains(f.operations, r.Operation) && f.matchesPatternType(r) && f.matchesResource(r)
}

// matchesSubject compares the permission, the principal and the host. Giving only --allow-* flags excludes
// all deny ACLs, and the other way round.
func (f *aclFlags) matchesSubject(r aclRow) bool {
	same, opposite := f.allow, f.deny
	if r.Permission == kmsg.ACLPermissionTypeDeny {
		same, opposite = f.deny, f.allow
	}
	onlyOppositeGiven := same.empty() && !opposite.empty()
	return !onlyOppositeGiven && same.matches(r)
}

func (f *aclFlags) matchesPatternType(r aclRow) bool {
	switch f.pattern {
	case "literal":
		return !r.isPrefixed()
	case "prefixed":
		return r.isPrefixed()
	}
	return true
}

func (f *aclFlags) matchesResource(r aclRow) bool {
	resources := f.resources()
	return len(resources) == 0 || slices.ContainsFunc(resources, func(want aclRow) bool {
		sameName := want.ResourceName == r.ResourceName
		covered := f.pattern == "match" && r.covers(want.ResourceName)
		return want.ResourceType == r.ResourceType && (sameName || covered)
	})
}

func (r aclRow) isPrefixed() bool { return r.PatternType == kmsg.ACLResourcePatternTypePrefixed }

// covers reports whether r is a prefixed or wildcard ACL that applies to a resource's name.
func (r aclRow) covers(name string) bool {
	if r.isPrefixed() {
		return strings.HasPrefix(name, r.ResourceName)
	}
	return r.ResourceName == "*"
}

// filter returns the ACLs that match the flags.
func (f *aclFlags) filter(rows aclRows) aclRows {
	return slices.DeleteFunc(slices.Clone(rows), func(r aclRow) bool { return !f.matches(r) })
}

// describeACLs returns all ACLs of the cluster, sorted.
func describeACLs(ctx context.Context, admin adminClient) (aclRows, error) {
	req := kmsg.NewPtrDescribeACLsRequest()
	req.ResourceType, req.ResourcePatternType = kmsg.ACLResourceTypeAny, kmsg.ACLResourcePatternTypeAny
	req.Operation, req.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	resp, err := req.RequestWith(ctx, admin.kgoClient)
	if err != nil {
		return nil, err
	}
	rows := aclRows{}
	for _, resource := range resp.Resources {
		for _, acl := range resource.ACLs {
			rows = append(rows, aclRow{
				Principal: acl.Principal, Host: acl.Host, Operation: acl.Operation, Permission: acl.PermissionType,
				ResourceType: resource.ResourceType, ResourceName: resource.ResourceName, PatternType: resource.ResourcePatternType,
			})
		}
	}
	slices.SortFunc(rows, func(a, b aclRow) int {
		return cmp.Or(cmp.Compare(a.Principal, b.Principal), cmp.Compare(a.ResourceType, b.ResourceType), cmp.Compare(a.ResourceName, b.ResourceName),
			cmp.Compare(a.PatternType, b.PatternType), cmp.Compare(a.Operation, b.Operation), cmp.Compare(a.Permission, b.Permission), cmp.Compare(a.Host, b.Host))
	})
	return rows, responseError(resp.ErrorCode, resp.ErrorMessage)
}

const aclFilterHelp = `An ACL matches if it fits every given flag. By default, --topic orders matches both the
literal ACLs of that topic and the prefixed ACLs for "orders"; the pattern types "literal"
and "prefixed" select one kind. The pattern type "match" also finds the wildcard and
prefixed ACLs that apply to a name.`

var filterPatterns = []string{"any", "literal", "prefixed", "match"}

func aclsList(o *options) *cobra.Command {
	f := &aclFlags{}
	return newACLCommand(&cobra.Command{
		Use: "list", Short: "List ACLs", Long: "List ACLs.\n\n" + aclFilterHelp, Args: none,
		Example: "  kafka-gateway acls list\n  kafka-gateway acls list --topic orders --resource-pattern-type match",
		RunE: o.runWithAdmin(func(ctx context.Context, admin adminClient, _ []string) (result, error) {
			rows, err := describeACLs(ctx, admin)
			if err != nil {
				return nil, err
			}
			return f.filter(rows), nil
		}),
	}, f, filterPatterns...)
}

func aclsCreate(o *options) *cobra.Command {
	f := &aclFlags{}
	return newACLCommand(&cobra.Command{
		Use: "create", Short: "Create ACLs", Long: "Create an ACL for each combination of principal, host, resource and operation.",
		Example: "  kafka-gateway acls create --allow-principal alice --operation read --topic orders",
		Args: func(*cobra.Command, []string) error {
			switch {
			case len(f.combinations()) == 0:
				return errors.New("acls create needs --allow-principal or --deny-principal, --operation, and --topic, --group, --transactional-id or --cluster")
			case len(f.allow.principals) == 0 && !f.allow.empty(), len(f.deny.principals) == 0 && !f.deny.empty():
				return errors.New("--allow-host needs --allow-principal, and --deny-host needs --deny-principal")
			}
			return f.checkEffective()
		},
		RunE: o.runWithAdmin(func(ctx context.Context, admin adminClient, _ []string) (result, error) {
			rows, req := f.combinations(), kmsg.NewPtrCreateACLsRequest()
			for _, r := range rows {
				req.Creations = append(req.Creations, kmsg.CreateACLsRequestCreation{
					ResourceType: r.ResourceType, ResourceName: r.ResourceName, ResourcePatternType: r.PatternType,
					Principal: r.Principal, Host: r.Host, Operation: r.Operation, PermissionType: r.Permission,
				})
			}
			resp, err := req.RequestWith(ctx, admin.kgoClient)
			if err != nil || len(resp.Results) != len(rows) {
				return nil, cmp.Or(err, errIncomplete)
			}
			for i, r := range resp.Results {
				err = errors.Join(err, rows[i].setOutcome("created", r.ErrorCode, r.ErrorMessage))
			}
			return rows, err
		}),
	}, f, "literal", "prefixed")
}

var errIncomplete = errors.New("the response does not have one result for each ACL")

func aclsDelete(o *options) *cobra.Command {
	f := &aclFlags{}
	var all, dryRun bool
	c := newACLCommand(&cobra.Command{
		Use: "delete", Short: "Delete the ACLs that match a filter", Long: "Delete the ACLs that match a filter.\n\n" + aclFilterHelp,
		Example: "  kafka-gateway acls delete --allow-principal alice --topic orders --dry-run",
		Args: func(*cobra.Command, []string) error {
			if !all && f.allow.empty() && f.deny.empty() && len(f.resources())+len(f.operations) == 0 {
				return errors.New("acls delete needs a filter, or --all")
			}
			return nil
		},
		RunE: o.runWithAdmin(func(ctx context.Context, admin adminClient, _ []string) (result, error) {
			existing, err := describeACLs(ctx, admin)
			if err != nil {
				return nil, err
			}
			rows, warning := f.filter(existing), f.deletionWarning(existing)
			req := kmsg.NewPtrDeleteACLsRequest()
			for i, r := range rows {
				rows[i].Result = "would be deleted"
				req.Filters = append(req.Filters, kmsg.DeleteACLsRequestFilter{
					ResourceType: r.ResourceType, ResourceName: &r.ResourceName, ResourcePatternType: r.PatternType,
					Principal: &r.Principal, Host: &r.Host, Operation: r.Operation, PermissionType: r.Permission,
				})
			}
			if dryRun || len(rows) == 0 {
				return withWarning(rows, warning), nil
			}
			resp, err := req.RequestWith(ctx, admin.kgoClient)
			if err != nil || len(resp.Results) != len(rows) {
				return nil, cmp.Or(err, errIncomplete)
			}
			for i, r := range resp.Results {
				for _, match := range r.MatchingACLs {
					r.ErrorCode, r.ErrorMessage = cmp.Or(r.ErrorCode, match.ErrorCode), cmp.Or(r.ErrorMessage, match.ErrorMessage)
				}
				err = errors.Join(err, rows[i].setOutcome("deleted", r.ErrorCode, r.ErrorMessage))
			}
			return withWarning(rows, warning), err
		}),
	}, f, filterPatterns...)
	c.Flags().BoolVar(&all, "all", false, "allow an empty filter, which deletes every ACL")
	addDryRun(c, &dryRun)
	return c
}
