package app

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/internal/configs/config"
)

// loadKey sets one key of a gateway whose backend uses it, and returns the key's value and problems.
func loadKey(key config.Key, value string) (loadedValue string, problems []string) {
	name := strings.Replace(key.Name, config.AnyName, "other", 1)
	flags := map[string]string{name: value}
	if strings.HasPrefix(name, "iggy.") {
		flags["storage.backend"] = "iggy"
	}
	l, err := load("", nil, flags, gateway.Plugins())
	faults, _ := err.(Faults)
	for _, line := range faults {
		if strings.HasPrefix(line, name+": ") {
			problems = append(problems, line)
		}
	}
	for _, k := range l.keyTree().Keys() {
		if k.Name == name {
			loadedValue = k.String()
		}
	}
	return loadedValue, problems
}

func allKeys(t *testing.T) []config.Key {
	l, err := load("", nil, nil, gateway.Plugins())
	require.NoError(t, err)
	return l.keyTree().Reference()
}

func TestEveryDocumentedZeroIsAccepted(t *testing.T) {
	t.Parallel()
	documentsZero := regexp.MustCompile(`[ (]0s?:|from 0 to|default 0s?[;)]`)
	var checked []string
	for _, k := range allKeys(t) {
		if k.Kind() != config.Text && documentsZero.MatchString(k.Help) {
			_, problems := loadKey(k, "0")
			assert.Empty(t, problems)
			checked = append(checked, k.Name)
		}
	}
	require.Subset(t, checked, []string{"iggy.compaction.rate_bytes", "sasl.max_reauth", "tracing.sample_ratio", "listeners.NAME.max_connections"})
}

// A key is a choice if its error for a wrong value lists the right ones.
func TestEveryChoiceIgnoresCase(t *testing.T) {
	t.Parallel()
	const wrong = "wrong"
	list, word := regexp.MustCompile(`(?:none of|one of|not|use|set|choose) ((?:[\w.-]+(?:, | or | and ))+[\w.-]+)`), regexp.MustCompile(`, | or | and `)
	var checked []string
	for _, k := range allKeys(t) {
		if k.Kind() != config.Text && k.Kind() != config.List || k.Path {
			continue
		}
		_, problems := loadKey(k, wrong)
		choices := list.FindStringSubmatch(strings.Join(problems, "\n"))
		if choices == nil {
			continue
		}
		checked = append(checked, k.Name)
		for _, choice := range word.Split(choices[1], -1) {
			want, wantProblems := loadKey(k, choice)
			for _, spelling := range []string{strings.ToUpper(choice), strings.ToLower(choice)} {
				if spelling == choice {
					continue
				}
				got, problems := loadKey(k, spelling)
				assert.Len(t, problems, len(wantProblems), "%s=%s", k.Name, spelling)
				assert.True(t, got == want || k.OfPlugin(), "%s=%s is loaded as %s", k.Name, spelling, got)
			}
		}
	}
	require.Subset(t, checked, []string{"protocol", "iggy.format", "log.level", "tls.client_auth", "groups.coordinator", "sasl.mechanisms"})
	assignor, _ := loadKey(config.Key{Name: "groups.consumer_assignor"}, "RANGE") // only the coordinator knows its choices
	require.Equal(t, "range", assignor)
}
