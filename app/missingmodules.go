package app

import (
	"slices"

	"go.uber.org/fx"

	"github.com/iggykafka/gateway/app/doctor"
	"github.com/iggykafka/gateway/internal/plugins/choice"
	"github.com/iggykafka/gateway/internal/schemas/registry"
)

const coordinatorKey = "groups.coordinator"

// setsCoordinator reports whether the user has set groups.coordinator.
func (l loaded) setsCoordinator() bool { return l.origin[coordinatorKey] != "" }

// defaultCoordinator selects memory in a program whose modules do not offer durable, unless the user has chosen a
// coordinator. choices is as for [loaded.check].
func (l *loaded) defaultCoordinator(choices map[string][]string) {
	if len(choices) > 0 && !l.setsCoordinator() && l.Groups.Coordinator == "durable" && !slices.Contains(choices[coordinatorKey], "durable") {
		l.Groups.Coordinator = "memory"
	}
}

// settingsWithoutModules returns a warning for each key that is set although the module that reads
// it is missing. That can happen in a program that lists the parts of the gateway itself.
func (l loaded) settingsWithoutModules(modules []fx.Option) (findings doctor.Report) {
	wantsRegistry := l.Registry.Listen != ""
	wantsCoordinator := l.setsCoordinator()
	if !wantsRegistry && !wantsCoordinator {
		return nil
	}
	type provided struct {
		fx.In
		Registry *registry.Listener `optional:"true"`
		Choices  choice.In
	}
	warn := func(text, remedy string) {
		findings = append(findings, doctor.Finding{Check: "configuration", Status: doctor.Warn, Text: text, Remedy: remedy})
	}
	_ = inspect(modules, func(p provided) { // startup reports modules that cannot be wired
		if wantsRegistry && p.Registry == nil {
			warn("this program has no schema registry, so it ignores registry.listen", "add gateway.Registry() to its modules, or remove the key")
		}
		selects := func(w choice.Words) bool { return slices.Contains(w.Keys, coordinatorKey) }
		if wantsCoordinator && !slices.ContainsFunc(p.Choices.Words, selects) {
			warn("this program has a fixed group coordinator, so it ignores "+coordinatorKey, "list gateway.Coordinator() in its place, or remove the key")
		}
	})
	return findings
}
