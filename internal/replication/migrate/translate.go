package migrate

import (
	"context"
	"fmt"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// Translation is a position on both sides: the offset of the next record to read.
type Translation struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Source    int64  `json:"source"`
	Target    int64  `json:"target"`
}

// Translate sets Target in each of the offsets. It needs only the target, and fails unless all can be translated.
func (m *Migration) Translate(ctx context.Context, offsets []Translation) error {
	target, err := m.pair.OpenTarget(ctx)
	if err != nil {
		return err
	}
	for i, o := range offsets {
		name := cluster.Partition{Topic: o.Topic, Index: o.Partition}
		p := m.pair.State().Partition(name)
		if p == nil {
			return fmt.Errorf("%s is not part of the migration", name)
		}
		if m.pair.StoredTopic(target.Topics[o.Topic]) == nil {
			return fmt.Errorf("the copy of %s was deleted", o.Topic)
		}
		if p.StopReason != "" {
			return fmt.Errorf("the offsets of %s cannot be trusted: %s", name, p.StopReason)
		}
		offsets[i].Target = o.Source
		if m.pair.SameOffsets() || o.Source < 0 { // a negative offset stands for the latest or the earliest
			continue
		}
		var reached bool
		if offsets[i].Target, reached, err = m.pair.StateLog.Translate(ctx, name, o.Source); err != nil {
			return err
		}
		if !reached {
			return fmt.Errorf("the copy of %s has not reached offset %d; it is at %d", name, o.Source, p.SourcePosition)
		}
	}
	return nil
}
