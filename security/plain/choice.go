package plain

import (
	"fmt"
	"slices"

	"github.com/iggykafka/gateway/internal/plugins/choice"
	"github.com/iggykafka/gateway/internal/plugins/wiring"
)

// Candidate is a password source, a way to verify passwords, that sasl.plain.passwords can select.
type Candidate struct {
	Name string
	// Auto makes this the candidate that the value "auto" selects.
	Auto bool
	// Make creates the source. It is called once, and only if this candidate is
	// selected.
	Make func() (Passwords, error)
}

// key describes the configuration key that selects a candidate. Besides the candidates' names, it
// accepts [Auto], which Choose resolves to a name.
var key = choice.Key[Candidate]{
	Name: "sasl.plain.passwords", Kind: "candidates", NameOf: func(c Candidate) string { return c.Name }, Words: []string{Auto},
	Group: wiring.Group{Name: "gateway.passwords", What: "added password checks"},
}

// Choose returns the PLAIN mechanism with the named password source. The name
// [Auto] selects the candidate whose field Auto is set, or else [Scram]. Without
// any candidates, Choose returns a disabled mechanism, whose Ready method fails.
// An unknown or ambiguous name is an error.
func Choose(name string, candidates []Candidate) (*Mechanism, error) {
	if name == Auto {
		name = chooseAuto(candidates)
	}
	if len(candidates) == 0 {
		return &Mechanism{notReady: fmt.Errorf("this gateway was built without a password source for PLAIN")}, nil
	}
	// choice.Make creates the candidate with that name.
	passwords, err := choice.Make(key, name, candidates, "password source", func(c Candidate) (Passwords, error) { return c.Make() })
	if err != nil {
		return nil, err
	}
	return New(passwords), nil
}

// chooseAuto returns the name of the candidate that Auto selects.
func chooseAuto(candidates []Candidate) string {
	if i := slices.IndexFunc(candidates, func(c Candidate) bool { return c.Auto }); i >= 0 {
		return candidates[i].Name
	}
	return Scram
}
