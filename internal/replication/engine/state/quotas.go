package state

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
)

// QuotasOf converts changes, each of which sets one quota, to the form that the state stores. It sorts them first, in
// place, so that equal sets give equal lists.
func QuotasOf(quotas []kadm.AlterClientQuotaEntry) (stored []Quota) {
	slices.SortFunc(quotas, func(a, b kadm.AlterClientQuotaEntry) int {
		return strings.Compare(a.Entity.String()+a.Ops[0].Key, b.Entity.String()+b.Ops[0].Key)
	})
	for _, q := range quotas {
		out := Quota{Key: q.Ops[0].Key, Value: q.Ops[0].Value}
		for _, part := range q.Entity {
			name := QuotaName{Type: part.Type, Default: part.Name == nil}
			if part.Name != nil {
				name.Name = *part.Name
			}
			out.Entity = append(out.Entity, name)
		}
		stored = append(stored, out)
	}
	return stored
}

// QuotaChanges returns the changes that set the stored quotas.
func (e *SourceSummary) QuotaChanges() (quotas []kadm.AlterClientQuotaEntry) {
	for _, q := range e.MissingQuotas {
		out := kadm.AlterClientQuotaEntry{Ops: []kadm.AlterClientQuotaOp{{Key: q.Key, Value: q.Value}}}
		for _, name := range q.Entity {
			part := kadm.ClientQuotaEntityComponent{Type: name.Type}
			if !name.Default {
				part.Name = &name.Name
			}
			out.Entity = append(out.Entity, part)
		}
		quotas = append(quotas, out)
	}
	return quotas
}
