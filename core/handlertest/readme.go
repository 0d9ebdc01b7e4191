package handlertest

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/protocol"
)

// The sections of a README whose text is compared with the handler's Spec.
const (
	versionsSection      = "Versions"
	authorizationSection = "Authorization"
	malformedSection     = "Malformed requests"
)

// sections are the headings of a handler's README, in order.
var sections = []string{
	versionsSection, "Behaviour", "Errors", authorizationSection, malformedSection, "Differences from Kafka", "Limits", "Example",
}

// synonyms maps other accepted headings to those in sections.
var synonyms = map[string]string{"Bad requests": malformedSection}

var heading = regexp.MustCompile(`(?m)^## (.*)$`)

// Readme checks that a handler's README has the standard sections and agrees
// with the handler's Spec:
//
//   - The title has the API's name and key: "# Produce (0)". A plugin's own API can have any name.
//   - The sections are Versions, Behaviour, Errors, Authorization, Malformed
//     requests (or Bad requests), Differences from Kafka, Limits and Example, in
//     this order. None is empty.
//   - Versions states the range: "Serves versions 3–13, advertises 0–13."
//   - Authorization contains the [ChecksTable] of the declared checks. If the
//     handler declares none, the section is optional and has no such table.
//   - Malformed requests names the policy: "INVALID_REQUEST" or "closes the
//     connection".
func Readme(t *testing.T, h handler.Handler, path string) {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NoError(t, checkReadme(h.Spec(), string(text)), path)
}

// checkReadme returns the first way in which text breaks the rules of [Readme].
func checkReadme(spec handler.Spec, text string) error {
	title, _, _ := strings.Cut(text, "\n")
	name := protocol.APIName(spec.Key)
	if protocol.IsPluginKey(spec.Key) {
		name, _, _ = strings.Cut(strings.TrimPrefix(title, "# "), " (")
	}
	if want := fmt.Sprintf("# %s (%d)", name, spec.Key); title != want {
		return fmt.Errorf("title is %q, want %q", title, want)
	}

	order, bodies := splitSections(text)
	want := sections
	if len(spec.Checks) == 0 && !slices.Contains(order, authorizationSection) {
		want = slices.DeleteFunc(slices.Clone(sections), func(name string) bool { return name == authorizationSection })
	}
	if !slices.Equal(order, want) {
		return fmt.Errorf("sections are %q, want %q", order, want)
	}

	required := map[string]string{versionsSection: servedVersions(spec), malformedSection: policyPhrase(spec)}
	if len(spec.Checks) > 0 {
		required[authorizationSection] = ChecksTable(spec.Checks)
	} else if strings.Contains(bodies[authorizationSection], ChecksTable(nil)) {
		return fmt.Errorf("section %q has a table of checks, but the handler declares none", authorizationSection)
	}
	for _, name := range order {
		switch body := bodies[name]; {
		case strings.TrimSpace(body) == "":
			return fmt.Errorf("section %q is empty", name)
		case !strings.Contains(body, required[name]):
			return fmt.Errorf("section %q must contain:\n%s", name, required[name])
		}
	}
	return nil
}

// splitSections returns a page's second-level headings in order, and the text
// under each. Synonyms are replaced by the standard heading.
func splitSections(text string) (order []string, bodies map[string]string) {
	bodies = map[string]string{}
	parts := heading.Split(text, -1)
	for i, match := range heading.FindAllStringSubmatch(text, -1) {
		name := cmp.Or(synonyms[match[1]], match[1])
		order, bodies[name] = append(order, name), parts[i+1]
	}
	return order, bodies
}

// servedVersions returns the sentence that states a handler's version range.
func servedVersions(spec handler.Spec) string {
	switch a := spec.Advertised(); {
	case a != spec.Range:
		return fmt.Sprintf("Serves versions %d–%d, advertises %d–%d.", spec.Min, spec.Max, a.Min, a.Max)
	case spec.Min == spec.Max:
		return fmt.Sprintf("Serves version %d.", spec.Min)
	}
	return fmt.Sprintf("Serves versions %d–%d.", spec.Min, spec.Max)
}

// policyPhrase returns the words that name a handler's policy for malformed requests.
func policyPhrase(spec handler.Spec) string {
	if spec.BadRequest.String() == handler.CloseConnection.String() {
		return "closes the connection"
	}
	return "INVALID_REQUEST"
}

// ChecksTable formats a handler's declared authorization checks as the Markdown table that [Readme] expects in
// the section "Authorization".
func ChecksTable(checks []handler.Check) string {
	line := func(columns []string) string { return "| " + strings.Join(columns, " | ") + " |\n" }
	out := line(handler.ChecksHeader) + line([]string{"---", "---", "---", "---"})
	for _, c := range checks {
		out += line(c.Row())
	}
	return out
}
