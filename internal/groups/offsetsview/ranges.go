package offsetsview

import (
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/filerange/rangelog"
)

// RangeReader implements rangelog.Provider. The inner backend does not know the view's
// partition, and leaves it to Read.
func (v *View) RangeReader(self backend.Logs) rangelog.Reader {
	if own, _ := self.(*View); own != v {
		return nil
	}
	return rangelog.Of(v.Backend)
}
