package inspect

import (
	"context"
	"errors"
	"slices"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/agreement"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/control/protocol"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
)

// CheckSettings names the settings that differ from those that other gateways have stored, and the
// gateways that the controller cannot call.
func (i Inspector) CheckSettings(ctx context.Context, gate *agreement.Gate) {
	view, err := journal.Read(ctx, i.Server, i.InternalStream)
	if err != nil {
		if !errors.Is(err, journal.ErrNoJournal) {
			i.note("the settings could not be compared with those of other gateways; check again", zap.Error(err))
		}
		return
	}
	for _, m := range protocol.ReadMembers(view) {
		if m.Unreachable {
			i.warn(m.UnreachableError().Error())
		}
	}
	if err := gate.Admit(view, uuid.Nil); err != nil {
		i.Report(Finding{Fatal: true, Serious: true, Text: err.Error()})
		return
	}
	refused := func(d agreement.Difference) bool { return gate.Refuses(d.Key, true) }
	for name, settings := range agreement.Gateways(view) {
		differences := gate.Settings.Compare(settings)
		text := "settings differ from those of " + name + ": " + agreement.Join(differences)
		switch {
		case slices.ContainsFunc(differences, refused):
			i.warn(text + "; this gateway does not start beside that one, so correct them or see iggy.accept_changes")
		case differences != nil:
			i.warn(text + "; give all gateways the same, unless a rolling restart is changing them")
		}
	}
}
