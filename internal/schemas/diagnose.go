package schemas

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
)

// Diagnose asks each server of a registry separately. It has a warning for each one that does not
// work, and fails if none does.
func Diagnose(ctx context.Context, s Settings) (warnings []string, err error) {
	urls, err := s.urls()
	if err != nil {
		return nil, err
	}
	for _, u := range urls {
		s.URL = u.String()
		r, err := Open(s)
		if err != nil {
			return nil, err
		}
		if err := r.ping(ctx); err != nil {
			warnings = append(warnings, fmt.Sprintf("%s: %v", s.URL, err))
		}
		r.Close()
	}
	if len(warnings) == len(urls) {
		return nil, errors.New(strings.Join(warnings, "; "))
	}
	return warnings, nil
}

// ping fails unless the server responds as a registry does, and accepts the credentials. It needs
// no permission beyond those for validation.
func (r *Registry) ping(ctx context.Context) error {
	if _, err := r.client.SchemaByID(ctx, math.MaxInt32); err != nil && !hasCode(err, sr.ErrSchemaNotFound) {
		return explain(err)
	}
	return nil
}

// LacksSubject reports whether the registry says that it has no such subject. Karapace also says
// that about subjects which the gateway may not read.
func (r *Registry) LacksSubject(ctx context.Context, subject string) (bool, error) {
	_, err := r.client.SubjectVersions(sr.WithParams(ctx, sr.ShowDeleted), subject)
	if err != nil && statusOf(err) != http.StatusNotFound {
		return false, explain(err)
	}
	return hasCode(err, sr.ErrSubjectNotFound), nil
}

// Probe returns the status and the headers that a request without credentials gets.
func (r *Registry) Probe(ctx context.Context) (int, http.Header, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, anyRegistry+"/", nil)
	if err != nil {
		return 0, nil, err
	}
	resp, err := r.http.Do(req)
	if err != nil {
		return 0, nil, explain(err)
	}
	return resp.StatusCode, resp.Header, resp.Body.Close()
}
