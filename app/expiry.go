package app

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/fx"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/app/doctor"
	"github.com/iggykafka/gateway/core/backend/chosen"
	"github.com/iggykafka/gateway/core/backend/iggy"
	"github.com/iggykafka/gateway/internal/health/expiry"
	"github.com/iggykafka/gateway/internal/replication/replicastatus"
	"github.com/iggykafka/gateway/internal/util/network"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

// This file finds out when the certificates and tokens expire that the gateway's connections to other servers depend
// on. A running gateway watches them, and doctor checks them once.

// expiryChecks returns a check for each server that the gateway is configured to use. running reports the status of
// the gateway's replica, and is nil for doctor.
func (l loaded) expiryChecks(running replicastatus.Reporter) (checks []expiry.Check) {
	if l.Storage.Backend == string(chosen.Iggy) {
		checks = iggy.ExpiryChecks(l.Iggy)
	}
	oauth, registry := l.SASL.OAuthBearer, l.Admin.SchemaRegistry
	otlp := func(name string) string {
		return cmp.Or(os.Getenv("OTEL_EXPORTER_OTLP_TRACES_"+name), os.Getenv("OTEL_EXPORTER_OTLP_"+name))
	}
	services := []expiry.Service{
		{Key: "sasl.oauthbearer", Addresses: []string{oauth.JWKS}, CA: oauth.JWKSCA, RereadsCA: true, TokenFile: oauth.JWKSTokenFile},
		{Key: "admin.schema_registry", Addresses: strings.Split(registry.URL, ","), CA: registry.CA, Certificate: registry.Certificate, TokenFile: registry.TokenFile},
		{Key: "tracing", Addresses: []string{l.Tracing.Endpoint}, CA: otlp("CERTIFICATE"), Certificate: otlp("CLIENT_CERTIFICATE")},
	}
	for _, p := range l.plugins {
		if settings, ok := p.Value().(interface{ Service() expiry.Service }); ok {
			services = append(services, settings.Service())
		}
	}
	for _, s := range services {
		if strings.Contains(s.Addresses[0], "://") {
			checks = append(checks, s.Check())
		}
	}
	if l.Replica.enabled() {
		checks = append(checks, l.Replica.expiryCheck(running))
	}
	return checks
}

// watchExpiries returns a module that repeats the checks while the gateway runs. It comes before the other modules,
// so it starts before the store, and a standby watches too. With a simulated network, the checks do not run, because
// they would use the real one.
func (l loaded) watchExpiries() fx.Option {
	return fx.Module("expiry", fx.Invoke(fx.Annotate(func(simulated network.Network, lc fx.Lifecycle, r prometheus.Registerer, replica replicastatus.Reporter, log *zap.Logger) error {
		watcher, running := expiry.NewWatcher(l.TLS.ExpiryWarning, log.Named("expiry")), tasks.New()
		if simulated == nil {
			lc.Append(fx.StartStopHook(func() {
				for _, check := range l.expiryChecks(replica) {
					running.Go(func(ctx context.Context) { watcher.Watch(ctx, check) })
				}
			}, running.Stop))
		}
		return watcher.Register(r)
	}, fx.ParamTags(`optional:"true"`))))
}

// diagnoseExpiries runs the checks once, for the doctor command.
func (l loaded) diagnoseExpiries(ctx context.Context) (findings doctor.Report) {
	add := func(status doctor.Status, text, remedy string) {
		findings = append(findings, doctor.Finding{Check: "expiry", Status: status, Text: text, Remedy: remedy})
	}
	for _, check := range l.expiryChecks(nil) {
		found, err := check.Run(ctx)
		if err != nil {
			add(doctor.Warn, check.Key+" cannot be checked: "+strings.ReplaceAll(err.Error(), "\n", "; "), "start the server, or correct "+check.Key)
		}
		for _, name := range slices.Sorted(maps.Keys(found)) {
			switch left, at := time.Until(found[name]), found[name].UTC().Format(time.RFC3339); {
			case left <= 0:
				add(doctor.Fail, fmt.Sprintf("%s: %s expired at %s", check.Key, name, at), expiry.Remedy)
			case left < l.TLS.ExpiryWarning:
				add(doctor.Warn, fmt.Sprintf("%s: %s expires at %s", check.Key, name, at), expiry.Remedy)
			default:
				add(doctor.OK, fmt.Sprintf("%s: %s is valid until %s", check.Key, name, at), "")
			}
		}
	}
	return findings
}
