package app

import (
	"fmt"
	"strings"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/app/doctor"
	"github.com/iggykafka/gateway/core/backend/chosen"
)

// backendOf reports whether the storage backend that the configuration l selects ignores a key. If
// so, other is the built-in backend that the key belongs to. A plugin's backend may read any key,
// so it is assumed to ignore none.
func (l loaded) backendOf(key string) (other chosen.Choice, ignored bool) {
	selected := chosen.Choice(l.Storage.Backend)
	switch {
	case strings.HasPrefix(key, "iggy."), strings.HasPrefix(key, "sasl.iggy."):
		return chosen.Iggy, selected == chosen.Embedded || selected == chosen.Memory
	case key == "storage.dir", key == "storage.sync", key == "storage.must_exist":
		return chosen.Embedded, selected == chosen.Iggy || selected == chosen.Memory
	}
	return chosen.Embedded, selected == chosen.Iggy && strings.HasPrefix(key, "storage.") && key != "storage.backend"
}

// otherBackendSettings returns a warning for each backend whose keys are set although it is not
// selected. That usually means that the user forgot to set storage.backend.
func (l loaded) otherBackendSettings() (findings doctor.Report) {
	defaults := defaultValues()
	_, explicit := l.origin["storage.backend"] // l.origin has an entry for each key that is set
	keys := map[chosen.Choice][]string{}
	for _, k := range l.keyTree().Keys() {
		origin, hasOrigin := l.origin[k.Name]
		isSet := hasOrigin && origin != devOrigin // the user cannot remove a default of --dev
		// A file may list every key, as the copies of an older config.example.yaml do. So if the
		// backend was chosen explicitly, keys that have their default value cause no warning.
		copiedDefault := explicit && k.String() == defaults[k.Name]
		other, ignored := l.backendOf(k.Name)
		if ignored && isSet && k.String() != "" && !copiedDefault {
			keys[other] = append(keys[other], k.Name)
		}
	}
	for _, other := range []chosen.Choice{chosen.Iggy, chosen.Embedded} {
		if len(keys[other]) > 0 {
			findings = append(findings, doctor.Finding{
				Check: "configuration", Status: doctor.Warn,
				Text:   fmt.Sprintf("storage.backend is %s, which ignores %s", l.Storage.Backend, strings.Join(keys[other], ", ")),
				Remedy: fmt.Sprintf("set storage.backend to %s, or remove the ignored keys", other),
			})
		}
	}
	return findings
}

func (l loaded) warnAboutOtherBackend(log *zap.Logger) { logFindings(log, l.otherBackendSettings()) }

// logFindings logs findings about the configuration.
func logFindings(log *zap.Logger, findings doctor.Report) {
	for _, f := range findings {
		log.Warn(f.Text + "; " + f.Remedy)
	}
}
