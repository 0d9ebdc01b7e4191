package iggy

import (
	"reflect"
	"strings"
	"testing"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/test/generatedtest"
)

//go:generate go test -run ^TestDriverCapabilitiesInEffect -update .

// inEffect names the flags and optional interfaces that the store's driver has.
func (b *box) inEffect() string {
	var names []string
	for field, value := range reflect.ValueOf(b.store.server.Capabilities()).Fields() {
		if kind := value.Kind(); (kind == reflect.Bool || kind == reflect.Interface) && !value.IsZero() {
			names = append(names, field.Name)
		}
	}
	if b.store.journalOptions().Sends != nil {
		names = append(names, "SendGate")
	}
	return strings.Join(names, ", ")
}

// The store works without any of these, only less safely, so no other test may notice a missing
// one. After an intended change, run this test with -update.
func TestDriverCapabilitiesInEffect(t *testing.T) {
	t.Parallel()
	rows := [][]string{{"Iggy", "Capabilities"}}
	for _, v := range []iggytest.Version{iggytest.V08, iggytest.V09, iggytest.V010} {
		server := iggytest.StandIn(t, iggytest.At(v))
		rows = append(rows, []string{string(v), newBox(t, server).inEffect()})
		if v != iggytest.V08 {
			cluster := seeds{address: iggytest.FakeClusterAt(t, v).Address()}
			rows = append(rows, []string{string(v) + " cluster", newBox(t, cluster).inEffect()})
		}
	}
	generatedtest.File(t, "testdata/capabilities.txt", generatedtest.Table(rows))
}
