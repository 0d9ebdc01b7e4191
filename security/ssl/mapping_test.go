package ssl

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var controls = strings.NewReplacer("<cr>", "\r", "<nl>", "\n", "<tab>", "\t")

// rows reads a tab-separated table from testdata.
func rows(t *testing.T, file string) (all [][]string) {
	t.Helper()
	raw, err := os.ReadFile(file)
	require.NoError(t, err)
	for line := range strings.Lines(string(raw)) {
		if line = strings.TrimSuffix(line, "\n"); line == "" || strings.HasPrefix(line, "# ") {
			continue
		}
		fields := strings.Split(line, "\t")
		for i := range fields {
			fields[i] = controls.Replace(fields[i])
		}
		all = append(all, fields)
	}
	require.NotEmpty(t, all)
	return all
}

func TestRulesAreThoseOfKafka(t *testing.T) {
	t.Parallel()
	for _, row := range rows(t, "testdata/mapping.txt") {
		m, err := parseMapping(row[0])
		var name string
		if err == nil {
			name, err = m.name(row[1])
		}
		switch want := row[len(row)-1]; {
		case want[0] == '!':
			require.Error(t, err, "%q of %q is %q", row[0], row[1], name)
		default:
			require.NoError(t, err, row[0])
			require.Equal(t, want[2:], name, "%q of %q", row[0], row[1])
		}
	}
}

// Patterns that RE2 does not support are reported at startup, not when a client
// connects.
func TestPatternsOfJavaAlone(t *testing.T) {
	t.Parallel()
	for _, pattern := range []string{`CN=(?=a).*`, `CN=(?!a).*`, `(?<=x)CN`, `(?<!x)CN`, `CN=(.)\1`, `CN=.*+`, `(?>CN)=.*`, `CN=[a-z&&[^b]]`, `CN=[a-c[x-z]]`, `CN=[a-z&&b]`, `CN=[[:alpha:]]`, `\h`, `[`, `(`} {
		m, err := parseMapping("RULE:" + pattern + "/$1/")
		require.Error(t, err, pattern)
		require.Empty(t, m)
	}
}

func TestQuotationWithoutEndIsAnError(t *testing.T) {
	_, err := parseMapping(`RULE:\Qabc/x/`)
	require.ErrorContains(t, err, `a \Q without \E`)
	_, err = parseMapping(`RULE:\Qabc\E/x/`)
	require.NoError(t, err)
}

func TestBracketsThatAreNoClass(t *testing.T) {
	t.Parallel()
	for _, pattern := range []string{`CN=\[a\[b.*`, `\Q[[\E`, `[\[]`, `[a&]`, `[^,]*,[^,]*`} {
		_, err := parseMapping("RULE:" + pattern + "/x/")
		require.NoError(t, err, pattern)
	}
}

// As in Java, a dot in a rule does not match a line terminator.
func TestNamesWithEndsOfLines(t *testing.T) {
	t.Parallel()
	m, err := parseMapping("RULE:CN=.*/x/")
	require.NoError(t, err)
	for _, end := range []string{"\n", "\r", "\u0085", "\u2028", "\u2029"} {
		_, err = m.name("CN=a" + end + "b")
		require.ErrorIs(t, err, errNoRule)
	}
}

func FuzzMapping(f *testing.F) {
	f.Add(`RULE:^CN=(.*?),OU=(.*?)$/$1@$2/L,DEFAULT`, "CN=a,OU=b")
	f.Add(`RULE:.*/\$1$2/`, "CN=a")
	f.Fuzz(func(t *testing.T, rules, name string) {
		if m, err := parseMapping(rules); err == nil {
			_, _ = m.name(name)
		}
	})
}

func TestDoubledBackslashInAMappingRule(t *testing.T) {
	t.Parallel()
	_, err := parseMapping(`RULE:^CN=[\\s]*([a-z]+)$/$1/`)
	require.ErrorContains(t, err, `so write \s`)
	for _, rule := range []string{`RULE:^CN=[\s]*(.+)$/$1/`, `RULE:^CN=(.+)\\,.*$/$1/`, `RULE:^CN=\\\w(.+)$/$1/`, `RULE:^CN=a\x5cs(.+)$/$1/`} {
		_, err := parseMapping(rule)
		require.NoError(t, err, rule)
	}
}
