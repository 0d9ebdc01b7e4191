package app

import (
	"context"
	"errors"
	"time"

	"github.com/iggykafka/gateway/app/doctor"
	"github.com/iggykafka/gateway/internal/schemas"
)

// diagnosisTimeout limits how long the doctor command checks one plugin or schema registry.
const diagnosisTimeout = time.Minute

// diagnoseDependencies checks, for the doctor command, the external servers that plugins and the
// web console use according to the configuration l. A plugin is checked if its settings struct has
// a Diagnose method. That method returns warnings, and errors.ErrUnsupported to skip the check.
func (l loaded) diagnoseDependencies(ctx context.Context) (findings doctor.Report) {
	run := func(section string, statusOnError doctor.Status, diagnose func(context.Context) ([]string, error)) {
		ctx, cancel := context.WithTimeout(ctx, diagnosisTimeout)
		defer cancel()
		warnings, err := diagnose(ctx)
		remedy := "start what " + section + " refers to, or correct that section"
		for _, text := range warnings {
			findings = append(findings, doctor.Finding{Check: section, Status: doctor.Warn, Text: text, Remedy: remedy})
		}
		if err != nil && !errors.Is(err, errors.ErrUnsupported) {
			findings = append(findings, doctor.Finding{Check: section, Status: statusOnError, Text: err.Error(), Remedy: remedy})
		} else if err == nil && warnings == nil {
			findings = append(findings, doctor.Finding{Check: section, Status: doctor.OK, Text: "its servers respond as expected"})
		}
	}
	for _, p := range l.plugins {
		if settings, ok := p.Value().(interface {
			Diagnose(context.Context) ([]string, error)
		}); ok {
			run("plugins."+p.Name, doctor.Fail, settings.Diagnose)
		}
	}
	if c := l.Admin.SchemaRegistry; c.URL != "" { // only a warning, because the console also works without a registry
		run("admin.schema_registry", doctor.Warn, func(ctx context.Context) ([]string, error) {
			return schemas.Diagnose(ctx, schemas.Settings{
				URL: c.URL, User: c.User, PasswordFile: c.PasswordFile, TokenFile: c.TokenFile, CA: c.CA, Certificate: c.Certificate, Key: c.Key,
				Timeout: 10 * time.Second,
			})
		})
	}
	return findings
}
