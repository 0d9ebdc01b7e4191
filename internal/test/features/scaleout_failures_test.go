package features

import (
	"encoding/hex"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/dispatch"
	"github.com/iggykafka/gateway/core/handler"
)

// undeclared is a handler as a plugin of release 0.3.0 writes it.
type undeclared struct{ handler.Handler }

func (h undeclared) Spec() handler.Spec {
	spec := h.Handler.Spec()
	spec.Role, spec.Fail = 0, nil
	return spec
}

// testdata/failures.txt has the role of each API in release 0.3.0, and its response to filled.
func TestRolesAndFailuresAreThoseOfTheRelease(t *testing.T) {
	var builtIn, plugins []handler.Handler
	gatewaytest.Start(t, fx.Invoke(func(in handler.In) { builtIn = in.Handlers }))
	for _, h := range builtIn {
		plugins = append(plugins, undeclared{h})
	}
	recorded, err := os.ReadFile("testdata/failures.txt")
	require.NoError(t, err)
	for name, handlers := range map[string][2][]handler.Handler{"built in": {builtIn}, "replaced": {builtIn, plugins}, "on their own": {plugins}} {
		table, err := dispatch.NewTable(handlers[0], handlers[1])
		require.NoError(t, err)
		for _, spec := range table.Specs() {
			for version := spec.Min; version <= spec.Max; version++ {
				prefix := fmt.Sprintf("\n%s %d ", kmsg.NameForKey(spec.Key), version)
				_, rest, listed := strings.Cut("\n"+string(recorded), prefix)
				if !listed {
					require.Equal(t, handler.AnyGateway, spec.Role, prefix)
					continue
				}
				fields := strings.Fields(rest)
				role, failure := handler.Coordinator, handler.Failure{Code: kerr.NotCoordinator.Code}
				if fields[0] == "controller" {
					role, failure = handler.Controller, handler.Failure{Code: kerr.NotController.Code, Message: new("why")}
				}
				require.Equal(t, role, spec.Role, "%s: %s", name, prefix)
				resp, err := spec.Fail(t.Context(), handler.Call{}, filled(spec.Key, version), failure)
				require.NoError(t, err)
				resp.SetVersion(version)
				if added, ok := resp.(*kmsg.AddPartitionsToTxnResponse); ok && name == "on their own" && version >= 4 {
					require.Equal(t, failure.Code, added.ErrorCode, "the default uses the top-level code")
					continue
				}
				assert.Equal(t, fields[1], hex.EncodeToString(resp.AppendTo(nil)), "%s: %s", name, prefix)
			}
		}
	}
}

// filled returns a request as it is decoded at a version. Each of its lists has two elements.
func filled(key, version int16) kmsg.Request {
	count := 0
	var fill func(reflect.Value)
	fill = func(v reflect.Value) {
		switch count++; v.Kind() {
		case reflect.Pointer:
			v.Set(reflect.New(v.Type().Elem()))
			fill(v.Elem())
		case reflect.String:
			v.SetString(fmt.Sprint(count))
		case reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
			v.SetInt(int64(count % 100))
		case reflect.Array:
			v.Index(0).SetUint(uint64(count % 100))
		case reflect.Slice:
			v.Set(reflect.MakeSlice(v.Type(), 2, 2))
			fill(v.Index(0))
			fill(v.Index(1))
		case reflect.Struct:
			for field, value := range v.Fields() {
				if field.IsExported() {
					fill(value)
				}
			}
		}
	}
	full, decoded := kmsg.RequestForKey(key), kmsg.RequestForKey(key)
	fill(reflect.ValueOf(full).Elem())
	full.SetVersion(version)
	decoded.SetVersion(version)
	if err := decoded.ReadFrom(full.AppendTo(nil)); err != nil {
		panic(err)
	}
	return decoded
}
