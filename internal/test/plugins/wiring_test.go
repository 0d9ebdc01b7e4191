package plugins

import (
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/admin"
	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/coordinator"
	coordinators "github.com/iggykafka/gateway/coordinator/chosen"
	"github.com/iggykafka/gateway/coordinator/memory"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/chosen"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/sasl"
	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/handlers/describegroups"
	"github.com/iggykafka/gateway/plugin"
	"github.com/iggykafka/gateway/security/authorizer"
	"github.com/iggykafka/gateway/security/plain"
	"github.com/iggykafka/gateway/security/quotas"
)

// fatalRecorder is a test that hands over its fatal message.
type fatalRecorder struct {
	testing.TB
	message string
}

func (f *fatalRecorder) Fatalf(format string, args ...any) {
	f.message = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func startupError(t *testing.T, modules ...fx.Option) string {
	f, done := &fatalRecorder{TB: t}, make(chan struct{})
	go func() {
		defer close(done)
		gatewaytest.Start(f, modules...)
	}()
	<-done
	message := strings.TrimPrefix(f.message, "gatewaytest: cannot build the gateway: ")
	return strings.TrimPrefix(message, "the modules do not fit together: ")
}

type shared struct{}

type secondPlain struct{ sasl.Mechanism }

func (secondPlain) Name() string { return "PLAIN" }

func TestWiringErrorsNameThePlugins(t *testing.T) {
	t.Parallel()
	const function = `"[^"]+"\.\S+ \([^)]+\)`
	type modules = []fx.Option
	replace := func(c coordinator.Coordinator) handler.Replacement {
		return handler.Replacement{Handler: describegroups.New(c)}
	}
	decorate := fx.Decorate(func(b backend.Backend) backend.Backend { return b })
	register := func(name string) func() chosen.Out {
		return func() chosen.Out {
			return chosen.Out{Candidate: chosen.Candidate{Name: name, Make: func() (backend.Backend, error) { return nil, errors.New("no bucket") }}}
		}
	}
	route := func() admin.Out {
		return admin.Out{Route: admin.Route{Pattern: "GET /own", Handler: http.NotFoundHandler()}}
	}
	authorize := func() authorizer.Out { return authorizer.Out{Candidate: authorizer.Candidate{Name: "own"}} }
	for _, c := range []struct {
		modules modules
		want    string
	}{
		{modules{plugin.New("a"), plugin.New("a")}, `plugin "a" is listed twice, or two plugins have that name`},
		{modules{plugin.New("A b")}, `plugin "A b": a name must start with .*`},
		{modules{plugin.New("a", 7)}, `plugin "a": part 1 \(int\) is not a Middleware, .*`},
		{modules{plugin.New("a", rejectBad)}, `plugin "a": part 1 \(func.*\) is not a constructor; pass it to plugin.Around, .*`},
		{modules{plugin.New("a", func() *plugin.Filter { return nil })}, `plugin "a": .* must return a plugin.Filter, not a \*plugin.Filter`},
		{modules{plugin.New("a", plugin.Filter{Fetch: rejectBad})}, `plugin "a": the filter has no topics; .*`},
		{modules{plugin.New("a", plugin.Filter{Topics: []string{"t"}})}, `plugin "a": the filter has topics, but neither .*`},
		{modules{plugin.New("a", plugin.Filter{Topics: []string{"^a|b"}, Fetch: rejectBad})}, `plugin "a": invalid topic pattern "\^a\|b": .*`},
		{
			modules{plugin.New("a", func() (plugin.Filter, error) { return plugin.Filter{}, errors.New("no key file") })},
			`plugin "a": no key file`,
		},
		{
			modules{plugin.New("a", func(shared) plugin.Middleware { return plugin.Middleware{} })},
			`missing type: plugins.shared, needed by ` + function + ` in plugin "a"; add a module that provides it`,
		},
		{
			modules{plugin.New("a", func() shared { return shared{} }), plugin.New("b", func() shared { return shared{} })},
			`cannot provide function ` + function + ` in plugin "b": .* already provided by ` + function + ` in plugin "a"`,
		},
		{
			modules{plugin.New("ok", plugin.BackendDecorator(nil)), plugin.New("a", func(backend.Backend) plugin.BackendDecorator { return nil })},
			`dependency cycle between module "backend" and plugin "a"`,
		},
		{
			modules{plugin.New("a", plugin.BackendDecorator(func(backend.Backend) backend.Backend { return nil }))},
			`plugin "a": its decorator returned nil`,
		},
		{
			modules{
				gatewaytest.Plugins(gateway.Core(), gateway.Handlers(), gateway.Backend(), memory.Module),
				plugin.New("a", plugin.CoordinatorDecorator(nil)),
			},
			`plugin "a" decorates the coordinator, which requires gateway.Coordinator\(\) .*`,
		},
		{
			modules{plugin.New("a", replace), fx.Module("b", fx.Provide(replace))},
			`invalid set of handlers:\n.*more than one replacement: .*\n  replacements come from plugin "a" and module "b"; .*`,
		},
		{
			modules{plugin.New("a", func(c coordinator.Coordinator) handler.Out { return handler.Out{Handler: describegroups.New(c)} })},
			`invalid set of handlers:\n.*more than one handler: .*\n  added handlers come from plugin "a"`,
		},
		{
			modules{gatewaytest.Plugins(gateway.Plugins(gateway.Without(kmsg.DescribeGroups))), plugin.New("a", replace)},
			`invalid set of handlers:\n.*replaces nothing: .*\n  replacements come from plugin "a"`,
		},
		{
			modules{plugin.New("a", route), plugin.New("b", route), gatewaytest.Admin(new(string))},
			`two routes of the admin listener .*\n  added routes come from plugin "a" and plugin "b"`,
		},
		{
			modules{plugin.New("a", authorize), plugin.New("b", authorize)},
			`authorization.authorizer: two authorizers have the name "own"\n  added authorizers come from plugin "a" and plugin "b"`,
		},
		{
			modules{plugin.New("a", func() coordinators.Out { return coordinators.Out{Candidate: coordinators.Candidate{Name: "memory"}} })},
			`groups.coordinator: two coordinators have the name "memory"\n  coordinators come from .*plugin "a".*`,
		},
		{
			modules{plugin.New("a", func() quotas.Out { return quotas.Out{Candidate: quotas.Candidate{Name: "stored"}} })},
			`quotas.keeper: two keepers have the name "stored"\n  added quota managers come from plugin "a"`,
		},
		{
			modules{plugin.New("a", func() plain.Out { return plain.Out{Candidate: plain.Candidate{Name: "auto"}} })},
			`sasl.plain.passwords: two candidates have the name "auto"\n  added password checks come from plugin "a"`,
		},
		{
			modules{plugin.New("a", func() sasl.Out { return sasl.Out{Mechanism: secondPlain{}} })},
			`sasl.mechanisms: two mechanisms have the name "PLAIN"\n  added mechanisms come from plugin "a"`,
		},
		{
			modules{plugin.New("a", func() server.ProtocolOut { return server.ProtocolOut{Protocol: server.Protocol{Name: "SSL"}} })},
			`protocol: two protocols have the name SSL\n  added protocols come from plugin "a"`,
		},
		{
			modules{fx.Invoke(func() error { return errors.New("two backends have the name of a fish") })},
			`two backends have the name of a fish`,
		},
		{modules{decorate, decorate}, `backend.Backend is decorated by both \S+func2\(\) and \S+func2\(\); fx.Decorate does not stack, .*`},
		{
			modules{plugin.New("a", register("s3")), plugin.New("b", register("s3"))},
			`storage.backend: two backends have the name "s3"\n  backends come from plugin "a" and plugin "b"`,
		},
		{
			modules{plugin.New("a", register("s3")), gatewaytest.Config(func(c *app.Config) { c.Storage.Backend = "s4" })},
			`storage.backend: "s4" is none of embedded, iggy, memory, s3`,
		},
		{
			modules{plugin.New("a", register("s3")), gatewaytest.Config(func(c *app.Config) { c.Storage.Backend = "s3" })},
			`storage.backend: create backend "s3": no bucket`,
		},
	} {
		if got := startupError(t, c.modules...); !regexp.MustCompile("^" + c.want + "$").MatchString(got) {
			t.Errorf("got  %s\nwant %s", got, c.want)
		}
	}
}
