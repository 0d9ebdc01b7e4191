package inspect

import (
	"fmt"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/loss"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/rewrite"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
)

// addDamage adds the partitions of a topic in which a gateway has found records lost or unreadable.
// It also adds those whose base is gone, which a gateway finds out only when it reads there.
func (s *survey) addDamage(view journal.View, t topic, partitions uint32, bases func() ([]driver.TopicInfo, error)) {
	for index := range int32(partitions) { // #nosec G115 -- Iggy allows 100,000
		p := backend.Partition{Topic: t.id, Index: index}
		// The gateway ignores corrupt values too.
		if refused(view, p, bases) {
			s.lost = append(s.lost, fmt.Sprintf("%s/%d", t.name, index))
		}
		holes, _ := metastore.LoadHoles(view, p)
		for _, h := range holes {
			if !h.Accepted && h.To > 0 {
				s.unreadable = append(s.unreadable, fmt.Sprintf("%s/%d: offsets %s", t.name, index, h.Offsets()))
			}
		}
	}
}

// refused reports whether the journal and the list of bases show a loss. Without the list, they do not.
func refused(view journal.View, p backend.Partition, bases func() ([]driver.TopicInfo, error)) bool {
	lineage, _ := bounds.ReadLineage(view, p)
	base, _ := metastore.LoadBase(view, p)
	v, _ := loss.Inquire(loss.Journal{Lineage: lineage, Base: base}, func(loss.Question) (a loss.Answer, _ error) {
		listed, err := bases()
		for _, t := range listed {
			if name, ok := rewrite.ParseName(t.Name); ok && name.Partition == p.Index {
				a.Names = append(a.Names, name)
			}
		}
		if driver.IsMissing(err) {
			err = nil
		}
		return a, err
	})
	return v.Refused
}

func (i Inspector) warnOfDamage(found survey) {
	if found.lost != nil {
		i.warn("some partitions are not served, because Iggy has lost records of them; restore a backup, or run `kafka-gateway topics accept-loss`",
			list("refused", found.lost))
	}
	if found.unreadable != nil {
		i.warn("Iggy cannot read some records, so consumers wait before them, and their partitions may take no writes; repair the disk, or give the records up with `kafka-gateway topics accept-loss`",
			list("unreadable", found.unreadable))
	}
}
