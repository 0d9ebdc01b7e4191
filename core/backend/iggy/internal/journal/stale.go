package journal

import (
	"fmt"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// On Iggy 0.10 and on any cluster, an unanswered send can be stored at any later time, so polls never prove that a
// record is absent. The journal resends a record until a receipt gives its offset, and replay ignores the duplicates.
//
// On a cluster (driver.Capabilities.StaleReads), a poll can also lack acknowledged records. There, only a receipt, or a
// poll after a barrier, proves that the log has shrunk. A single server's polls are always current.

// errStale means that a response shows less of the log than is known to exist.
var errStale = fmt.Errorf("%w: the Iggy server has not caught up with the journal", backend.ErrUnavailable)

// checkFresh returns errStale if the response to a poll from an offset is out of date.
func (l *topicLog) checkFresh(offset uint64, p driver.Polled) error {
	known := max(l.next, l.minEnd)
	endsEarly := p.Current+1 < known
	seemsEmpty := known > 0 && offset == 0 && len(p.Messages) == 0
	if l.stale && (endsEarly || seemsEmpty) {
		return errStale
	}
	return nil
}

// checkReceipt records that the log holds count messages from the receipt's offset.
func (l *topicLog) checkReceipt(receipt driver.Receipt, count int) error {
	if receipt.BaseOffset < l.next {
		return fmt.Errorf("%w: topic %s continues at %d, and had reached %d", errShort, l.at.Name, receipt.BaseOffset, l.next)
	}
	l.minEnd = receipt.BaseOffset + uint64(count)
	return nil
}
