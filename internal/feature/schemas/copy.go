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
	"path"
	"slices"

	"github.com/twmb/franz-go/pkg/sr"
)

// Snapshot is the content of a registry, as its API shows it.
type Snapshot struct {
	// Versions has each version after those that it refers to.
	Versions []Version
	// Levels has the compatibility levels by subject. "" is the registry's.
	Levels map[string]sr.CompatibilityLevel
}

// Snapshot reads the whole registry, including soft-deleted versions, whose IDs records may still
// have. It fails if a copy would lose a context, metadata or a rule.
func (r *Registry) Snapshot(ctx context.Context) (Snapshot, error) {
	s := Snapshot{Levels: map[string]sr.CompatibilityLevel{}}
	subjects, err := r.Subjects(ctx, true)
	if err != nil {
		return s, err
	}
	if err := r.readLevel(ctx, "", s.Levels); err != nil {
		return s, fmt.Errorf("the registry's config: %w", err)
	}
	var all []Version
	for _, subject := range subjects {
		versions, err := r.Versions(ctx, subject, true)
		if schemaContext, _ := splitContext(subject); schemaContext != "" {
			err = errors.New("contexts cannot be copied")
		} else if slices.ContainsFunc(versions, func(v Version) bool { return IsSet(v.Metadata) || IsSet(v.RuleSet) }) {
			err = errors.New("metadata and rule sets cannot be copied")
		}
		if err = cmp.Or(err, r.readLevel(ctx, subject, s.Levels)); err != nil {
			return s, fmt.Errorf("subject %s: %w", subject, err)
		}
		all = append(all, versions...)
	}
	s.Versions = referencesFirst(all)
	return s, nil
}

func (r *Registry) readLevel(ctx context.Context, subject string, into map[string]sr.CompatibilityLevel) error {
	var config map[string]json.RawMessage
	err := r.client.Do(ctx, http.MethodGet, path.Join("/config", url.PathEscape(subject)), nil, &config)
	if statusOf(err) == http.StatusNotFound {
		return nil
	}
	for _, unsupported := range UnsupportedConfigs {
		if IsSet(config[unsupported.Field]) {
			return fmt.Errorf("%s cannot be copied", unsupported.Field)
		}
	}
	var level sr.CompatibilityLevel
	if json.Unmarshal(config["compatibilityLevel"], &level) == nil && level != 0 {
		into[subject] = level
	}
	return explainFully(err)
}

func referencesFirst(all []Version) (ordered []Version) {
	waiting := map[sr.SubjectVersion]Version{}
	for _, v := range all {
		waiting[sr.SubjectVersion{Subject: v.Subject, Version: v.Version}] = v
	}
	var add func(subject string, number int)
	add = func(subject string, number int) {
		key := sr.SubjectVersion{Subject: subject, Version: number}
		if v, ok := waiting[key]; ok {
			delete(waiting, key)
			for _, ref := range v.References {
				add(ref.Subject, ref.Version)
			}
			ordered = append(ordered, v)
		}
	}
	for _, v := range all {
		add(v.Subject, v.Version)
	}
	return ordered
}

// Import stores a snapshot with its IDs and versions, and can be repeated. The registry is in the mode
// IMPORT meanwhile, and stays so after an error, so that it assigns none of the missing IDs. skip is
// the number of IDs to leave out afterwards, if the registry can.
func (r *Registry) Import(ctx context.Context, s Snapshot, skip int) error {
	if err := r.client.SetMode(sr.WithParams(ctx, sr.Force), sr.ModeImport)[0].Err; err != nil {
		return explainFully(err)
	}
	if err := r.importAll(ctx, s, skip); err != nil {
		return fmt.Errorf("%w; the registry stays in the mode IMPORT until a copy succeeds, or you PUT /mode", err)
	}
	return explainFully(r.client.SetMode(ctx, sr.ModeReadWrite)[0].Err)
}

func (r *Registry) importAll(ctx context.Context, s Snapshot, skip int) error {
	for _, v := range s.Versions {
		id, err := r.client.RegisterSchema(ctx, v.Subject, v.schema(), v.ID, v.Version)
		if err = explainFully(err); err == nil && id != v.ID {
			err = fmt.Errorf("it has got the ID %d instead of %d", id, v.ID)
		}
		if err != nil {
			return fmt.Errorf("subject %s, version %d: %w", v.Subject, v.Version, err)
		}
	}
	for _, v := range slices.Backward(s.Versions) {
		if !v.Deleted {
			continue
		}
		if err := r.Delete(ctx, v.Subject, v.Version, false); err != nil && !errors.Is(err, ErrNotFound) {
			return fmt.Errorf("subject %s, version %d: %w", v.Subject, v.Version, err)
		}
	}
	for _, subject := range slices.Sorted(maps.Keys(s.Levels)) {
		if err := r.SetLevel(ctx, subject, s.Levels[subject]); err != nil {
			return fmt.Errorf("the config of %s: %w", cmp.Or(subject, "the registry"), err)
		}
	}
	if _, err := r.SkipIDs(ctx, skip); !errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	return nil
}
