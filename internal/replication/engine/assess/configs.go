package assess

import (
	"slices"

	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file reconciles dynamic configs: the cluster's defaults for topics, and the configs of mirrors and groups.
// Each function wraps the pairs of configs as candidates, marks the exceptions on them, and lets reconcileItems decide.
//
// A run normally gives the target the source's value. It reports the difference instead in two cases:
//
//   - The target has refused the source's value.
//   - An operator has raised a retention limit on the target. Lowering it again would delete records.

type configComparison = observe.Fact[observe.Comparison[observe.Config]]

// reconcileAllConfigs returns the changes of the cluster's defaults for topics, and of the configs of mirrors and groups.
func (r *reconciler) reconcileAllConfigs(settings observe.Settings) []configPair {
	defaults := r.reconcileDefaultsOrGroupConfigs(settings.TopicDefaults, observe.TopicDefaultKeyPrefix)
	mirrors := r.reconcileMirrorConfigs(settings)
	groups := r.reconcileDefaultsOrGroupConfigs(settings.GroupConfigs, observe.GroupConfigKeyPrefix)
	if len(defaults) > 0 { // which configs a mirror needs depends on the defaults, so leave them to the next Reconcile
		mirrors = nil
	}
	return slices.Concat(defaults, mirrors, groups)
}

// reconcileDefaultsOrGroupConfigs returns the changes of one of those two kinds, which only a replica may make.
func (r *reconciler) reconcileDefaultsOrGroupConfigs(configs configComparison, keyPrefix string) []configPair {
	r.reportUnreadableConfigs(configs)
	if !configs.Present() {
		return nil
	}
	items := candidatesOf(configs.Value.Pairs)
	for i, config := range configs.Value.Pairs {
		if !config.Equal {
			items[i].whyKeepTarget = r.whyKeepTargetConfig(config, r.raisedOnTarget(config))
		}
	}
	rules := itemRules{
		subject: ConfigSubject, keyPrefix: keyPrefix, sourceListed: configs.Value.SourceListed, runMayChange: r.isReplica(),
	}
	return reconcileItems(r, rules, items)
}

func (r *reconciler) reportUnreadableConfigs(configs configComparison) {
	if configs.Err != nil {
		r.addDifference(ConfigSubject, "some cannot be compared: %v", configs.Err)
	}
}

// whyKeepTargetConfig returns why a config that differs must stay as it is on the target, or "".
func (r *reconciler) whyKeepTargetConfig(config configPair, raisedByOperator bool) string {
	if err := r.RefusedConfigs[config.Either()]; err != nil && config.Source != nil {
		return "it is refused: " + err.Error()
	}
	if raisedByOperator {
		return "the target keeps records for longer, so it stays until you change it there"
	}
	return ""
}

// raisedOnTarget reports whether a retention limit keeps more on the target than on the source, and is known to differ
// from the value that a run has copied there.
func (r *reconciler) raisedOnTarget(config configPair) bool {
	if config.Source == nil || config.Target == nil {
		return false
	}
	keepsLonger := observe.KeepsLonger(config.Source.Name, config.Target.Value, config.Source.Value)
	return keepsLonger && r.editedOnTarget(*config.Target)
}

// reconcileMirrorConfigs returns the changes of the mirrors' topic-level configs, which any run may make.
func (r *reconciler) reconcileMirrorConfigs(settings observe.Settings) []configPair {
	configs := settings.TopicConfigs
	r.reportUnreadableConfigs(configs)
	if !configs.Present() {
		return nil
	}
	targetHasOwnRetention := slices.ContainsFunc(settings.TopicDefaults.Value.Pairs, func(config configPair) bool {
		return !config.Equal && config.Target != nil && observe.IsRetention(config.Target.Name)
	})
	items := candidatesOf(configs.Value.Pairs)
	for i, config := range configs.Value.Pairs {
		// Such a config counts as a copy, which the run may change or remove, although the state does not list it.
		items[i].ownedByRule = config.Target != nil && r.mirrorWasNeverCompared(*config.Target)
		if !config.Equal {
			items[i].whyKeepTarget = r.whyKeepTargetConfig(config, r.raisedForMirror(config, targetHasOwnRetention))
		}
	}
	rules := itemRules{
		subject: ConfigSubject, keyPrefix: observe.TopicConfigKeyPrefix,
		sourceListed: configs.Value.SourceListed, runMayChange: true,
	}
	changes := reconcileItems(r, rules, items)
	r.noteComparedMirrors(settings)
	return changes
}

// raisedForMirror reports whether an operator has chosen a longer retention than the source's for a mirror, either on
// the mirror itself or as a default. targetHasOwnRetention says that the target has such a default of its own.
func (r *reconciler) raisedForMirror(config configPair, targetHasOwnRetention bool) bool {
	// TargetKeepsLonger compares the limits in effect on both sides, so it is the same in config.Source and config.Target.
	if config.Target == nil { // the mirror inherits the target's default
		return config.Source.TargetKeepsLonger && targetHasOwnRetention
	}
	setByOperator := !r.State.OwnedKeys[config.Target.Key()] || r.editedOnTarget(*config.Target)
	return config.Target.TargetKeepsLonger && setByOperator
}

// mirrorWasNeverCompared reports whether no run has yet compared the configs of this config's mirror, and listed the owned
// ones in the state. Until then they all count as owned, because a new mirror has only copied configs. Old state
// may lack that list for an existing mirror, which is then treated in the same way.
func (r *reconciler) mirrorWasNeverCompared(config observe.Config) bool {
	return r.State.Topics[config.Topic].Notes[state.ConfigsOwnedNote] == ""
}

// noteComparedMirrors notes in the state which mirrors have had their configs compared.
func (r *reconciler) noteComparedMirrors(settings observe.Settings) {
	for _, topic := range settings.Topics.Value.Pairs {
		if topic.Source != nil && topic.Source.ConfigsKnown {
			entries := r.State.EntriesToSetNote(topic.Source.Name, state.ConfigsOwnedNote, "yes")
			r.NoteEntries = append(r.NoteEntries, entries...)
		}
	}
}
