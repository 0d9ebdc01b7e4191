package console

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"

	"github.com/iggykafka/gateway/core/backend"
)

var (
	errOtherTopic = errors.New("the topic was deleted and created again after this form was opened, so nothing was done; the form is now for the new topic")
	errGroupMoved = errors.New("the group, its offsets or their topics have changed since this form was opened, so nothing was done; check the form again")
)

// basis is the state that a form has shown, and on which its user has decided. The form carries a digest of it. A
// post loads the form again, and is refused if the digest differs.
type basis struct {
	Digest  string
	changed error // the reason for that refusal
}

func (b *basis) add(changed error, facts ...string) {
	b.Digest = fmt.Sprintf("%x", digestOf(append(facts, b.Digest)...))
	b.changed = changed
}

// addTopic ties the form to the topic that has a name now.
func (b *basis) addTopic(t backend.Topic) { b.add(errOtherTopic, t.ID.String()) }

// addPositions ties the form to a group's offsets, and to the IDs of their topics. A new group with the same ID can
// reach the same offsets, but it commits them at another time, or has other share partitions.
func (b *basis) addPositions(g groupPage, rows []offsetRow) {
	facts := []string{fmt.Sprint(g.isShare())}
	for _, row := range rows {
		facts = append(facts, fmt.Sprint(row.Partition, row.Offset, row.At.UnixMilli(), row.instance))
	}
	b.add(errGroupMoved, facts...)
}

// check returns an error if a posted form has shown another state. A script has loaded no form, and sends no digest.
func (b *basis) check(form url.Values) error {
	if form.Has("basis") && form.Get("basis") != b.Digest {
		return cmp.Or(b.changed, errFormExpired)
	}
	return nil
}
