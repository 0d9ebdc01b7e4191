package faults

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/dispatch"
)

// AcceptedRule is a rule that a gateway has accepted.
type AcceptedRule struct {
	id   int
	rule Rule
	key  int16       // unused in a rule for every API
	code *kerr.Error // nil unless the rule has an error

	selected atomic.Int64 // the number of requests that the rule has selected
	cleared  chan struct{}
}

// Status is what the route reports about a rule.
type Status struct {
	ID int `json:"id"`
	Rule
	Fired int `json:"fired"`
}

// Status returns the rule with its ID, and how often it has fired. It works after Clear too.
func (a *AcceptedRule) Status() Status {
	fired := max(0, int(a.selected.Load())-a.rule.Skip)
	if a.rule.Times > 0 {
		fired = min(fired, a.rule.Times)
	}
	return Status{ID: a.id, Rule: a.rule, Fired: fired}
}

// fires counts a request that the rule has selected, and reports whether the rule acts on it.
func (a *AcceptedRule) fires() bool {
	n := int(a.selected.Add(1)) - a.rule.Skip
	return n > 0 && (a.rule.Times == 0 || n <= a.rule.Times)
}

// active reports whether the rule can still fire.
func (a *AcceptedRule) active() bool {
	select {
	case <-a.cleared:
		return false
	default:
		return a.rule.Times == 0 || a.Status().Fired < a.rule.Times
	}
}

// list holds the rules in the order in which they were added. It is apart from [Rules], which needs
// the dispatch table, because the middleware is a part of that table.
type list struct {
	mu     sync.Mutex
	all    []*AcceptedRule
	lastID int
}

func newList() *list { return new(list) }

func (l *list) add(a *AcceptedRule) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lastID++
	a.id = l.lastID
	l.all = append(l.all, a)
}

// remove reports whether the rule was in the list.
func (l *list) remove(a *AcceptedRule) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := slices.Index(l.all, a)
	if i >= 0 {
		l.all = slices.Delete(l.all, i, i+1)
	}
	return i >= 0
}

// matching returns a copy of a part of the list.
func (l *list) matching(wanted func(*AcceptedRule) bool) (found []*AcceptedRule) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, a := range l.all {
		if wanted(a) {
			found = append(found, a)
		}
	}
	return found
}

// Rules adds, lists and clears the rules of a running gateway. It keeps them only in memory, and is
// safe for concurrent use.
type Rules struct {
	list   *list
	served *dispatch.Table
	log    *zap.Logger
}

func newRules(l *list, served *dispatch.Table, log *zap.Logger) *Rules {
	return &Rules{list: l, served: served, log: log.Named("faults")}
}

// Add applies a rule to the requests that arrive from now on. The error says why it could never fire.
func (r *Rules) Add(rule Rule) (*AcceptedRule, error) {
	added, err := rule.compile(r.served)
	if err != nil {
		return nil, err
	}
	r.list.add(added)
	r.log.Warn("fault rule added", zap.Reflect("rule", added.Status()))
	return added, nil
}

// All returns the rules that have not been cleared, including those that have fired their last time.
func (r *Rules) All() []*AcceptedRule {
	return r.list.matching(func(*AcceptedRule) bool { return true })
}

// Active returns the number of rules that can still fire.
func (r *Rules) Active() int { return len(r.list.matching((*AcceptedRule).active)) }

// Clear removes rules, and releases the requests that they delay.
func (r *Rules) Clear(rules ...*AcceptedRule) {
	for _, a := range slices.Backward(rules) { // so that a released request meets none of the newer ones
		if r.list.remove(a) {
			close(a.cleared)
			r.log.Info("fault rule cleared", zap.Reflect("rule", a.Status()))
		}
	}
}
