package assess

import (
	"slices"

	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file reconciles dynamic configs: the cluster's defaults for topics, and the configs of mirrors and groups. Its
// itemRules tell reconcileItems which differences to keep, above all a longer retention that an operator has chosen.

type configComparison = observe.Fact[observe.Comparison[observe.Config]]

// reconcileAllConfigs returns the changes of the cluster's defaults for topics, and of the configs of mirrors and groups.
func (r *reconciler) reconcileAllConfigs(settings observe.Settings) []configPair {
	defaults := r.reconcileConfigs(settings.TopicDefaults, r.configRules(observe.TopicDefaultKeyPrefix, r.raisedOnTarget))
	mirrors := r.reconcileMirrorConfigs(settings)
	groups := r.reconcileConfigs(settings.GroupConfigs, r.configRules(observe.GroupConfigKeyPrefix, r.raisedOnTarget))
	if len(defaults) > 0 { // which configs a mirror needs depends on the defaults, so leave them to the next Reconcile
		mirrors = nil
	}
	return slices.Concat(defaults, mirrors, groups)
}

func (r *reconciler) reconcileConfigs(configs configComparison, rules itemRules[observe.Config]) []configPair {
	if configs.Err != nil {
		r.addDifference(ConfigSubject, "some cannot be compared: %v", configs.Err)
	}
	return reconcileItems(r, rules, configs.Presence, configs.Value)
}

// configRules returns the rules that all configs share. A run leaves a config alone if the target refuses it, or if an
// operator has raised a retention limit with it, because lowering that again would delete records.
func (r *reconciler) configRules(keyPrefix string, raisedByOperator func(configPair) bool) itemRules[observe.Config] {
	whyKeepTarget := func(config configPair) string {
		if err := r.RefusedConfigs[config.Either()]; err != nil && config.Source != nil {
			return "it is refused: " + err.Error()
		}
		if raisedByOperator(config) {
			return "the target keeps records for longer, so it stays until you change it there"
		}
		return ""
	}
	return itemRules[observe.Config]{subject: ConfigSubject, keyPrefix: keyPrefix, whyKeepTarget: whyKeepTarget}
}

// raisedOnTarget reports whether a retention limit was changed on the target to keep more than the source's.
func (r *reconciler) raisedOnTarget(config configPair) bool {
	if config.Source == nil || config.Target == nil {
		return false
	}
	keepsLonger := observe.KeepsLonger(config.Source.Name, config.Target.Value, config.Source.Value)
	return keepsLonger && r.editedOnTarget(*config.Target)
}

// reconcileMirrorConfigs returns the changes of the mirrors' topic-level configs, which any run may make.
func (r *reconciler) reconcileMirrorConfigs(settings observe.Settings) []configPair {
	rules := r.configRules(observe.TopicConfigKeyPrefix, r.mirrorRetentionTest(settings.TopicDefaults.Value.Pairs))
	rules.nonReplicaMayChange = func(configPair) bool { return true }
	rules.countsAsOwned = r.mirrorWasNeverCompared
	changes := r.reconcileConfigs(settings.TopicConfigs, rules)
	r.noteComparedMirrors(settings)
	return changes
}

// mirrorRetentionTest returns a function that reports whether an operator has chosen a longer retention than the source's,
// on a mirror itself or as a default of the target.
func (r *reconciler) mirrorRetentionTest(defaults []configPair) func(configPair) bool {
	targetHasOwnRetention := slices.ContainsFunc(defaults, func(config configPair) bool {
		return !config.Equal && config.Target != nil && observe.IsRetention(config.Target.Name)
	})
	return func(config configPair) bool {
		// TargetKeepsLonger compares the limits in effect on both sides, so it is the same in config.Source and config.Target.
		if config.Target == nil { // the mirror inherits the target's default
			return config.Source.TargetKeepsLonger && targetHasOwnRetention
		}
		setByOperator := !r.State.OwnedKeys[config.Target.Key()] || r.editedOnTarget(*config.Target)
		return config.Target.TargetKeepsLonger && setByOperator
	}
}

// mirrorWasNeverCompared reports whether no run has yet compared the configs of this config's mirror, and listed the owned
// ones in the state. Until then they all count as owned, because a new mirror has only copied configs. So does a mirror
// that was made by release 0.6.0, which kept no such list.
func (r *reconciler) mirrorWasNeverCompared(config observe.Config) bool {
	return r.State.Topics[config.Topic].Notes[state.ConfigsOwnedNote] == ""
}

// noteComparedMirrors notes in the state which mirrors have had their configs compared.
func (r *reconciler) noteComparedMirrors(settings observe.Settings) {
	for _, topic := range settings.Topics.Value.Pairs {
		if settings.TopicConfigs.Present() && topic.Source != nil && topic.Source.ConfigsKnown {
			entries := r.State.EntriesToSetNote(topic.Source.Name, state.ConfigsOwnedNote, "yes")
			r.NoteEntries = append(r.NoteEntries, entries...)
		}
	}
}
