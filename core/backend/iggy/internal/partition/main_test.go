package partition

import (
	"flag"
	"fmt"
	"testing"

	"go.uber.org/goleak"
)

// fencedByDefault applies to the tests that choose neither withFences nor withoutFences.
var fencedByDefault bool

// bothWays runs all tests without fences, as a single gateway does, and then with them.
type bothWays struct{ m *testing.M }

func (b bothWays) Run() int {
	if code := b.m.Run(); code != 0 || flag.Lookup("test.bench").Value.String() != "" {
		return code
	}
	fmt.Println("again, with fences:")
	fencedByDefault = true
	return b.m.Run()
}

func TestMain(once *testing.M) {
	m := bothWays{once}
	goleak.VerifyTestMain(m)
}
