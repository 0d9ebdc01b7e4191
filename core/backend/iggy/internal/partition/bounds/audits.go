package bounds

import (
	"sync"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/logend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logstart"
)

// Audits guards the partition's logstart.Audit, which records up to where the deletion of the log's first records is
// known to have been allowed. It is safe for concurrent use.
type Audits struct {
	mu    sync.Mutex
	audit logstart.Audit
}

// Get returns a copy of the audit.
func (a *Audits) Get() logstart.Audit {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.audit
}

// Change calls change with the audit locked. change may call the Tracker, whose lock comes later in the lock order.
func (a *Audits) Change(change func(*logstart.Audit)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	change(&a.audit)
}

// storedLineage is the form in which the journal stores a lineage, together with the audit.
type storedLineage struct {
	logend.Lineage
	Audit *logstart.Audit `json:"audit,omitempty"`
}
