package schemas

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/twmb/franz-go/pkg/sr"
)

// This file has the changes that commands make to any registry. If a change needs several requests and fails midway, it
// either undoes its earlier steps, or reports what remains with a LeftBehind error.

// LeftBehind is the part of an error that names a change which could not be undone.
type LeftBehind struct{ Err error }

func (l LeftBehind) Error() string { return l.Err.Error() }

// Register adds v's schema to its subject, unless the subject has it already. It returns v with its ID and its version
// number, which is 0 if the registry does not reveal it. If the response includes the stored text, that replaces v's.
func (r *Registry) Register(ctx context.Context, v Version) (Version, error) {
	if err := checkSubject(v.Subject); err != nil {
		return v, err
	}
	var stored Version
	if err := r.client.Do(ctx, http.MethodPost, "/subjects/"+url.PathEscape(v.Subject)+"/versions", v.schema(), &stored); err != nil {
		return v, explainFully(err)
	}
	v.ID, v.Version = stored.ID, stored.Version
	if v.Version == 0 { // some registries return only the ID
		found, _ := r.client.LookupSchema(ctx, v.Subject, v.schema()) // the schema is registered even if this fails
		v.Version = found.Version
	}
	if stored.Text != "" {
		v.Text = stored.Text
	}
	return v, nil
}

// RegisterAt sets the subject's compatibility level, and then calls Register. If either fails, it restores the old
// level.
func (r *Registry) RegisterAt(ctx context.Context, v Version, level sr.CompatibilityLevel) (Version, error) {
	if err := checkSubject(v.Subject); err != nil {
		return v, err
	}
	before, err := r.settings(ctx, v.Subject)
	if err != nil {
		return v, err
	}
	err = r.set(ctx, v.Subject, levelSetting, level.String())
	if err == nil {
		v, err = r.Register(ctx, v)
	}
	if err != nil {
		return v, errors.Join(err, r.restore(ctx, v.Subject, levelSetting, before[levelSetting]))
	}
	return v, nil
}

// restore gives a setting its earlier value, even after an interrupt or a timeout. The value "" means that the setting
// was not set, which is possible only for a compatibility level. The subject's config is then deleted.
func (r *Registry) restore(ctx context.Context, subject, name, value string) error {
	ctx = context.WithoutCancel(ctx) // each request has a timeout
	present, err := r.settings(ctx, subject)
	if err == nil && present[name] == value {
		return nil
	}
	// Keep only the config's other fields.
	delete(present, name)
	delete(present, modeSetting)
	switch {
	case value != "":
		err = r.set(ctx, subject, name, value)
	case err != nil:
	case len(present) > 0:
		err = errors.New("deleting the config would delete its other fields too")
	default:
		err = explainFully(r.client.Do(ctx, http.MethodDelete, settingsPath("config", subject), nil, new(json.RawMessage)))
	}
	if err != nil {
		return LeftBehind{fmt.Errorf("the %s of %s was %s, and could not be restored: %w", name, cmp.Or(subject, "the registry"), cmp.Or(value, "not set"), err)}
	}
	return nil
}

// Delete deletes one version of a subject, or all versions if number is 0. A permanent deletion begins with a soft one,
// as registries require.
func (r *Registry) Delete(ctx context.Context, subject string, number int, permanent bool) error {
	remove := func(how sr.DeleteHow) error {
		if number != 0 {
			return r.client.DeleteSchema(ctx, subject, number, how)
		}
		_, err := r.client.DeleteSubject(ctx, subject, how)
		return err
	}
	if !permanent {
		return explainFully(remove(sr.SoftDelete))
	}
	if err := r.checkUnreferenced(ctx, subject, number); err != nil {
		return err
	}
	softErr := remove(sr.SoftDelete)
	if softErr != nil && statusOf(softErr) != http.StatusNotFound { // it may be soft-deleted already
		return explainFully(softErr)
	}
	err := explainFully(remove(sr.HardDelete))
	if err != nil && softErr == nil {
		return LeftBehind{fmt.Errorf("it is only soft-deleted: %w", err)}
	}
	return err
}

// checkUnreferenced fails if another schema refers to a version that is to be deleted permanently.
//
// A soft-deleted referrer allows the soft deletion, but not the permanent one. Without this check, the command would
// fail halfway, after a step that cannot be undone. If the versions cannot be read, for example for lack of permission,
// the check passes, and the registry decides.
func (r *Registry) checkUnreferenced(ctx context.Context, subject string, number int) error {
	versions, err := r.Versions(ctx, subject, true)
	if err != nil {
		return nil
	}
	versions = slices.DeleteFunc(versions, func(v Version) bool { return number != 0 && v.Version != number })
	for _, v := range versions {
		var referrers []int
		path := fmt.Sprintf("/subjects/%s/versions/%d/referencedby", url.PathEscape(subject), v.Version)
		_ = r.client.Do(withDeleted(ctx, true), http.MethodGet, path, nil, &referrers) // not every registry has that route
		for _, id := range referrers {
			if !slices.ContainsFunc(versions, func(own Version) bool { return own.ID == id }) {
				return fmt.Errorf("the schema with the ID %d refers to version %d; delete that one permanently first", id, v.Version)
			}
		}
	}
	return nil
}

// skipRequest asks a gateway's registry to leave out the Count IDs after After, or after its highest.
type skipRequest struct {
	Count int  `json:"count"`
	After *int `json:"after,omitempty"`
}

// SkipIDs makes a gateway's registry leave out IDs, and returns the next one. Other registries
// return errors.ErrUnsupported.
func (r *Registry) SkipIDs(ctx context.Context, count int) (int, error) {
	return r.skip(ctx, skipRequest{Count: count})
}

func (r *Registry) skip(ctx context.Context, request skipRequest) (int, error) {
	var skipped struct {
		NextID int `json:"nextId"`
	}
	err := r.client.Do(ctx, http.MethodPost, "/schemas/skip-ids", request, &skipped)
	if isAbsent(err) {
		return 0, fmt.Errorf("%w: only the gateway's own registry can skip IDs", errors.ErrUnsupported)
	}
	return skipped.NextID, explainFully(err)
}
