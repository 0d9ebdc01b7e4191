package schemas

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
)

// snapshot is the content of a registry by subject, as its API shows it. The subject "" has the
// settings of the whole registry.
type snapshot map[string]subjectState

type subjectState struct {
	// versions includes the soft-deleted ones, whose IDs records may still have.
	versions []Version
	// settings has the fields of the subject's own config, and its own mode.
	settings map[string]string
	// unread has an error for each part that the registry has refused to show.
	unread []error
}

// The settings that can be copied.
const (
	levelSetting     = "compatibilityLevel"
	normalizeSetting = "normalize"
	modeSetting      = "mode"
)

const (
	modeReadWrite = "READWRITE"
	modeImport    = "IMPORT"
)

// snapshot reads some subjects, and the registry's own settings. It fails only if the registry stops responding. Other
// errors are recorded in subjectState.unread.
func (r *Registry) snapshot(ctx context.Context, subjects []string) (snapshot, error) {
	global, err := r.settings(ctx, "")
	var unread []error
	if err != nil {
		if err := r.checkResponding(ctx); err != nil {
			return nil, err
		}
		unread = append(unread, fmt.Errorf("its settings: %w", err))
	}
	global[modeSetting] = cmp.Or(global[modeSetting], modeReadWrite)
	states, err := fetchEach(ctx, subjects, func(ctx context.Context, subject string) (subjectState, error) {
		state := r.subjectState(ctx, subject)
		if state.unread != nil {
			return state, r.checkResponding(ctx)
		}
		return state, nil
	})
	s := snapshot{}
	for i, state := range states {
		// Karapace shows its only mode as that of every subject.
		if state.settings[modeSetting] == modeReadWrite && global[modeSetting] == modeReadWrite {
			delete(state.settings, modeSetting)
		}
		s[subjects[i]] = state
	}
	s[""] = subjectState{settings: global, unread: unread}
	return s, err
}

// checkResponding is called after a request has failed, to find out whether the whole registry has. It asks for the
// global config, and returns the error of that request.
func (r *Registry) checkResponding(ctx context.Context) error {
	return explainFully(r.client.Compatibility(ctx)[0].Err)
}

func (r *Registry) subjectState(ctx context.Context, subject string) subjectState {
	all, live, err := r.Numbers(ctx, subject)
	if err != nil && !errors.Is(err, ErrNotFound) { // Karapace also lists a subject that has only a config
		return subjectState{unread: []error{fmt.Errorf("its versions: %w", err)}}
	}
	settings, err := r.settings(ctx, subject)
	state := subjectState{settings: settings}
	if err != nil {
		state.unread = append(state.unread, fmt.Errorf("its settings: %w", err))
	}
	for _, number := range all {
		v, err := r.Version(ctx, subject, number, true)
		if err != nil {
			state.unread = append(state.unread, fmt.Errorf("version %d: %w", number, err))
			continue
		}
		v.Subject = subject
		v.Deleted = !slices.Contains(live, number)
		state.versions = append(state.versions, v)
	}
	return state
}

// settingsPath returns the path of a "config" or a "mode".
func settingsPath(kind, subject string) string {
	return strings.TrimSuffix("/"+kind+"/"+url.PathEscape(subject), "/")
}

// settings returns the fields of a subject's own config and mode that have a value. After an error,
// it returns those that it has read.
func (r *Registry) settings(ctx context.Context, subject string) (map[string]string, error) {
	settings := map[string]string{}
	for _, kind := range []string{"config", "mode"} {
		var fields map[string]json.RawMessage
		err := r.client.Do(ctx, http.MethodGet, settingsPath(kind, subject), nil, &fields)
		if err != nil && !isAbsent(err) {
			return settings, explainFully(err)
		}
		for name, value := range fields {
			if IsSet(value) {
				settings[name] = strings.Trim(string(value), `"`)
			}
		}
	}
	return settings, nil
}

// set changes one of the settings that can be copied.
func (r *Registry) set(ctx context.Context, subject, name, value string) error {
	var body struct {
		Level     string `json:"compatibility,omitempty"`
		Normalize bool   `json:"normalize,omitempty"`
		Mode      string `json:"mode,omitempty"`
	}
	kind := "config"
	switch name {
	case levelSetting:
		body.Level = value
	case normalizeSetting:
		body.Normalize = value == "true"
	case modeSetting:
		body.Mode = value
		kind = "mode"
		ctx = sr.WithParams(ctx, sr.Force)
	}
	return explainFully(r.client.Do(ctx, http.MethodPut, settingsPath(kind, subject), body, new(json.RawMessage)))
}

// unsupported returns a feature that the subject uses and that a copy would lose, or "".
func (s subjectState) unsupported() string {
	for _, u := range UnsupportedConfigs {
		if s.settings[u.Field] != "" {
			return u.Feature
		}
	}
	if slices.ContainsFunc(s.versions, func(v Version) bool { return IsSet(v.Metadata) || IsSet(v.RuleSet) }) {
		return "metadata or rule sets"
	}
	return ""
}

func (s subjectState) version(number int) (Version, bool) {
	i, found := slices.BinarySearchFunc(s.versions, number, func(v Version, number int) int { return cmp.Compare(v.Version, number) })
	if !found {
		return Version{}, false
	}
	return s.versions[i], true
}

func (s subjectState) lastNumber() int {
	if len(s.versions) == 0 {
		return 0
	}
	return s.versions[len(s.versions)-1].Version
}

// subjects returns the names in order, without "".
func (s snapshot) subjects() []string { return slices.Sorted(maps.Keys(s))[1:] }

func (v Version) key() sr.SubjectVersion {
	return sr.SubjectVersion{Subject: v.Subject, Version: v.Version}
}

// referredTo returns the version that a reference names.
func referredTo(ref sr.SchemaReference) sr.SubjectVersion {
	return sr.SubjectVersion{Subject: strings.TrimPrefix(ref.Subject, ":.:"), Version: ref.Version}
}

// referencesFirst returns all versions, each after those that it refers to.
func (s snapshot) referencesFirst() (ordered []Version) {
	seen := map[sr.SubjectVersion]bool{}
	var add func(sr.SubjectVersion)
	add = func(key sr.SubjectVersion) {
		v, ok := s[key.Subject].version(key.Version)
		if !ok || seen[key] {
			return
		}
		seen[key] = true
		for _, ref := range v.References {
			add(referredTo(ref))
		}
		ordered = append(ordered, v)
	}
	for _, subject := range s.subjects() {
		for _, v := range s[subject].versions {
			add(v.key())
		}
	}
	return ordered
}

// setting returns a subject's own setting, or "". A subject without a mode is READWRITE if the registry is.
func (s snapshot) setting(subject, name string) string {
	if name == modeSetting && s[""].settings[name] == modeReadWrite {
		return cmp.Or(s[subject].settings[name], modeReadWrite)
	}
	return s[subject].settings[name]
}
