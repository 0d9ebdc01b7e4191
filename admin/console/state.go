package console

import (
	"html/template"

	"github.com/iggykafka/gateway/coordinator"
)

// offsetsOnly is the state, in filters and on pages, of a group that the
// coordinator does not know and that has committed offsets.
const offsetsOnly coordinator.State = "NoMembers"

// states are the filter choices, in display order.
var states = []coordinator.State{
	coordinator.Stable, coordinator.PreparingRebalance, coordinator.CompletingRebalance, coordinator.Assigning, coordinator.Reconciling,
	coordinator.NotReady, coordinator.Empty, offsetsOnly,
}

// stateWords are the display names of the states.
var stateWords = map[coordinator.State]string{
	coordinator.Stable:              "Stable",
	coordinator.PreparingRebalance:  "Preparing rebalance",
	coordinator.CompletingRebalance: "Completing rebalance",
	coordinator.Assigning:           "Assigning",
	coordinator.Reconciling:         "Reconciling",
	coordinator.NotReady:            "Not ready",
	coordinator.Empty:               "Empty",
	coordinator.Dead:                "Dead",
	offsetsOnly:                     "No members",
}

// stateTag renders a state's display name with its CSS class.
func stateTag(s coordinator.State) template.HTML {
	words, ok := stateWords[s]
	if !ok {
		return template.HTML(template.HTMLEscapeString(string(s))) // #nosec G203 -- escaped, or one of the constants above
	}
	return template.HTML(`<span class="state state-` + string(s) + `">` + words + `</span>`) // #nosec G203 -- escaped, or one of the constants above
}
