package config

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// leaky settings put their secret into the error.
type leaky struct {
	Token  string `config:"token,secret"`
	Format string `config:"-"`
}

func (l leaky) Validate() error { return fmt.Errorf("token: "+l.Format, l.Token) }

func TestValidationHidesSecrets(t *testing.T) {
	for _, c := range []struct{ token, format, want string }{
		{"hunter2\n", "%s is invalid", "(not shown) is invalid"},
		{"hunter2\n", "%q is invalid", `"(not shown)" is invalid`},
		{"BEGIN\nhunter2\nEND", "%s is invalid", "(not shown) is invalid"},
		{`hun"ter\2`, "%q is invalid", `"(not shown)" is invalid`},
		{"hunter2", "%[1]s %[1]s", "(not shown) (not shown)"},
		{"hunter2", "Bearer_%s", "Bearer_(not shown)"},
		{"t", "%s is too short", "(not shown) is too short"},
	} {
		section, err := NewPlugin("p", leaky{c.token, c.format})
		require.NoError(t, err)
		var report Report
		Plugins{section}.Validate(&report)
		assert.Equal(t, []string{"plugins.p.token: " + c.want + " (default)"}, report.Problems())
	}
}
