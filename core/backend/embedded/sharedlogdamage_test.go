package embedded_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// No checkpoint shows that the records were synced, so the hole looks like lost pages.
func TestSharedLogRepairKeepsRecordsBehindDamage(t *testing.T) {
	t.Parallel()
	for _, lost := range []int{0, 2} {
		onVolume(t, fmt.Sprint("offset ", lost), true, func(t *testing.T, v *volumeBox) {
			p := newTopic(v.box, "t")
			for i := range 5 {
				put(v.box, p, smallBatch(fmt.Sprint("record ", i)))
			}
			v.powerOff()
			for path, data := range v.sharedLog() {
				edit(t, v.fs, path, flipAt(bytes.Index(data, fmt.Append(nil, "record ", lost))))
			}
			require.EqualValues(t, 4, repair(v.box).Records)
			requireLog(v.box, p, 4)
			require.EqualValues(t, 5, v.end(p), "an offset would be given twice")
			v.close()
		})
	}
}
