package coordinatortest

import (
	"slices"
	"sync"
	"testing"
)

// unsetLog reports calls of a Fake's nil functions to the running tests that share the Fake.
type unsetLog struct {
	mu    sync.Mutex
	tests []*listeningTest
}

type listeningTest struct {
	testing.TB
	logged map[string]bool // by function
}

func (l *unsetLog) add(t testing.TB) {
	test := &listeningTest{t, map[string]bool{}}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.tests = append(l.tests, test)
	t.Cleanup(func() { l.remove(test) }) // a test that has ended must not log
}

func (l *unsetLog) remove(test *listeningTest) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.tests = slices.DeleteFunc(l.tests, func(other *listeningTest) bool { return other == test })
}

func (l *unsetLog) called(function string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, test := range l.tests {
		if !test.logged[function] {
			test.logged[function] = true
			test.Logf("coordinatortest.Fake: %s is not set, so the Fake responds as a coordinator that has no groups and accepts none; "+
				"set it, or get the Fake from coordinatortest.OverMemory", function)
		}
	}
}
