package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/util/parse"
)

// quotas returns the command "quotas", which only holds subcommands.
func quotas(o *options) *cobra.Command {
	return family("quotas", "List and alter client quotas", quotasList(o), quotasAlter(o))
}

var (
	entityTypes = []string{"user", "client-id", "ip"}
	quotaKeys   = []string{"producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate", "connection_creation_rate"}
)

// quotaEntity maps entity types to names. A nil name means the default entity of that type.
type quotaEntity map[string]*string

func (e quotaEntity) String() string {
	var parts []string
	for _, kind := range slices.Backward(slices.Sorted(maps.Keys(e))) { // reverse order puts "user" first
		parts = append(parts, kind+"="+*cmp.Or(e[kind], new("<default>")))
	}
	return strings.Join(parts, ",")
}

// warning returns a warning if a name is written as in an ACL, and so probably matches no client.
// Otherwise it returns "".
func (e quotaEntity) warning() string {
	if user, isPrincipal := strings.CutPrefix(orEmpty(e["user"]), "User:"); isPrincipal {
		return "a quota takes a user's name, not a principal; write user=" + user
	}
	for _, kind := range entityTypes {
		if strings.HasSuffix(orEmpty(e[kind]), "*") {
			return "* is no wildcard in a quota; for all names, write --default " + kind
		}
	}
	return ""
}

// addEntityFlags adds --name and --default to c, and fills the returned entity from them.
func addEntityFlags(c *cobra.Command) quotaEntity {
	entity := quotaEntity{}
	add := func(text string, name *string) error {
		kind, err := parse.Enum(text, entityTypes...)
		if _, repeated := entity[kind]; repeated {
			return fmt.Errorf("the entity type %s is given twice", kind)
		}
		entity[kind] = name
		return err
	}
	c.Flags().Func("name", "entity as `TYPE=NAME`, where TYPE is user, client-id or ip; may be repeated", func(text string) error {
		kind, name, _ := strings.Cut(text, "=")
		if name == "" {
			return fmt.Errorf("%q has no name; write TYPE=NAME, such as user=alice", text)
		}
		return add(kind, &name)
	})
	c.Flags().Func("default", "the default entity of a `TYPE`; may be repeated", func(text string) error { return add(text, nil) })
	return entity
}

// quotaRow holds the quotas of one entity.
type quotaRow struct {
	Entity quotaEntity        `json:"entity"`
	Quotas map[string]float64 `json:"quotas"`
}

type quotaRows []quotaRow

func (rows quotaRows) table(t *table) {
	t.row("ENTITY", "QUOTA", "VALUE")
	for _, r := range rows {
		for _, key := range slices.Sorted(maps.Keys(r.Quotas)) {
			t.row(r.Entity, key, strconv.FormatFloat(r.Quotas[key], 'f', -1, 64))
		}
	}
}

func quotasList(o *options) *cobra.Command {
	c := &cobra.Command{Use: "list", Aliases: []string{"describe"}, Short: "List the quotas of all or some entities", Args: none,
		Example: "  kafka-gateway quotas list\n  kafka-gateway quotas list --name user=alice"}
	entity := addEntityFlags(c)
	c.RunE = o.runWithAdmin(func(ctx context.Context, admin adminClient, _ []string) (result, error) {
		var filter []kadm.DescribeClientQuotaComponent
		for kind, name := range entity {
			match := kmsg.QuotasMatchTypeExact
			if name == nil {
				match = kmsg.QuotasMatchTypeDefault
			}
			filter = append(filter, kadm.DescribeClientQuotaComponent{Type: kind, MatchName: name, MatchType: match})
		}
		found, err := admin.DescribeClientQuotas(ctx, false, filter) // not strict: also match entities with additional types
		if err != nil {
			return nil, err
		}
		rows := quotaRows{}
		for _, q := range found {
			row := quotaRow{quotaEntity{}, map[string]float64{}}
			for _, part := range q.Entity {
				row.Entity[part.Type] = part.Name
			}
			for _, v := range q.Values {
				row.Quotas[v.Key] = v.Value
			}
			rows = append(rows, row)
		}
		slices.SortFunc(rows, func(a, b quotaRow) int { return strings.Compare(a.Entity.String(), b.Entity.String()) })
		return rows, nil
	})
	return c
}

func quotasAlter(o *options) *cobra.Command {
	var (
		ops    []kadm.AlterClientQuotaOp
		dryRun bool
	)
	c := &cobra.Command{
		Use: "alter", Short: "Set or delete the quotas of an entity",
		Long: "Set or delete the quotas of an entity. The quotas are:\n  " + strings.Join(quotaKeys, "\n  "),
		Example: "  kafka-gateway quotas alter --name user=alice --add producer_byte_rate=10MiB\n" +
			"  kafka-gateway quotas alter --default client-id --delete consumer_byte_rate",
	}
	entity := addEntityFlags(c)
	c.Args = cobra.MatchAll(none, func(*cobra.Command, []string) error {
		if len(entity) == 0 || len(ops) == 0 {
			return errors.New("quotas alter needs --name or --default, and --add or --delete")
		}
		return nil
	})
	c.RunE = o.runWithAdmin(func(ctx context.Context, admin adminClient, _ []string) (result, error) {
		entry := kadm.AlterClientQuotaEntry{Ops: ops}
		for kind, name := range entity {
			entry.Entity = append(entry.Entity, kadm.ClientQuotaEntityComponent{Type: kind, Name: name})
		}
		alter, successText := admin.AlterClientQuotas, "quotas changed"
		if dryRun {
			alter, successText = admin.ValidateAlterClientQuotas, "quotas could be changed"
		}
		altered, err := alter(ctx, []kadm.AlterClientQuotaEntry{entry})
		if err != nil {
			return nil, err
		}
		var report changeReport
		for _, a := range altered {
			report.add(entity.String(), successText, withMessage(a.Err, a.ErrMessage))
		}
		output, err := report.resultAndErrors()
		return withWarning(output, entity.warning()), err
	})
	c.Flags().Func("add", "quota to set, as `QUOTA=VALUE`; may be repeated", eachItem(func(text string) error {
		op, err := parseQuota(text)
		ops = append(ops, op)
		return err
	}))
	c.Flags().Func("delete", "`QUOTA` to delete; may be repeated", eachItem(func(text string) error {
		key, err := parse.Enum(text, quotaKeys...)
		ops = append(ops, kadm.AlterClientQuotaOp{Key: key, Remove: true})
		return err
	}))
	c.Flags().BoolVar(&dryRun, "dry-run", false, "validate the request without changing quotas")
	return c
}

// eachItem wraps a flag's set function so that the flag accepts a comma-separated list, as in
// kafka-configs and rpk.
func eachItem(set func(string) error) func(string) error {
	return func(text string) error {
		for item := range strings.SplitSeq(text, ",") {
			if err := set(item); err != nil {
				return err
			}
		}
		return nil
	}
}

func parseQuota(text string) (op kadm.AlterClientQuotaOp, err error) {
	key, value, found := strings.Cut(text, "=")
	if !found {
		return op, fmt.Errorf("%q has no value; write QUOTA=VALUE", text)
	}
	if op.Key, err = parse.Enum(key, quotaKeys...); err != nil {
		return op, err
	}
	if op.Key == "request_percentage" {
		value = strings.TrimSuffix(value, "%")
	}
	if !strings.HasSuffix(op.Key, "_byte_rate") {
		op.Value, err = parse.Float(value)
		return op, err
	}
	bytes, err := parse.Size(value)
	op.Value = float64(bytes)
	return op, err
}
