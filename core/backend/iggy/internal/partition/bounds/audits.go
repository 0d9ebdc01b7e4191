package bounds

import (
	"sync"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/logend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logstart"
)

// Audits holds the audit of a log's start. It is safe for concurrent use.
type Audits struct {
	mu    sync.Mutex
	audit logstart.Audit
}

// Get returns a copy.
func (a *Audits) Get() logstart.Audit {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.audit
}

// Change calls methods of the audit. change may read the bounds.
func (a *Audits) Change(change func(*logstart.Audit)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	change(&a.audit)
}

// storedLineage is the journal's value. The audit is stored with the lineage, because releases up to 0.8.0
// write that value again without it when they lead the partition. They do not follow the topic's limits, so
// the audit has to begin again after them.
type storedLineage struct {
	logend.Lineage
	Audit *logstart.Audit `json:"audit,omitempty"`
}
