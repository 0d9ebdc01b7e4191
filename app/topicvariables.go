package app

import (
	"fmt"
	"slices"
	"strings"

	"github.com/iggykafka/gateway/app/doctor"
	"github.com/iggykafka/gateway/internal/configs/config"
)

// lowerCasedTopics warns about each startup topic that an environment variable's name spells in mixed case. Such
// names are read in lower case, so a variable for Orders creates the topic orders.
func (l loaded) lowerCasedTopics(environ []string) (findings doctor.Report) {
	prefix := config.EnvName("startup_topics.")
	for _, variable := range environ {
		rest, found := strings.CutPrefix(variable, prefix)
		spelled, _, _ := strings.Cut(rest, "__")
		lower := strings.ToLower(spelled)
		topic, created := l.StartupTopics[lower]
		if !found || !created || topic.Name != "" || spelled == lower || spelled == strings.ToUpper(spelled) {
			continue
		}
		finding := doctor.Finding{
			Check: "configuration", Status: doctor.Warn,
			Text:   fmt.Sprintf("startup_topics has the topic %s, not %s, because the name of a variable is read in lower case", lower, spelled),
			Remedy: fmt.Sprintf("set %s%s__NAME=%[2]s", prefix, spelled),
		}
		if !slices.Contains(findings, finding) {
			findings = append(findings, finding)
		}
	}
	return findings
}
