package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/admin/internal/userclient"
	"github.com/iggykafka/gateway/admin/internal/viewer"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/security"
)

// maxForm is the size of a submitted form, in bytes. It fits a record of 1 MiB in URL encoding.
const maxForm = 4 << 20

// form serves the page of one action. Nothing else uses the client.
type form struct {
	action
	actions Actions
	sent    *submissions
}

// build shows the form or its outcome, or performs the action for a POST. A form that has failed is shown again, with
// what was typed and a new token.
func (f form) build(ctx context.Context, r *http.Request) (any, error) {
	r.Body = http.MaxBytesReader(nil, r.Body, maxForm)
	unreadable := r.ParseForm()
	query := r.URL.Query()
	p := &actionPage{
		menuItem: f.menuItem, Name: query.Get("name"), Form: r.PostForm, Submitted: r.Method == http.MethodPost,
		Off: f.actions.reasonsOff(), Token: f.sent.newToken(),
	}
	switch {
	case len(p.Off) > 0:
		return p, nil
	case unreadable != nil:
		return f.withProblem(ctx, r, p, fmt.Errorf("the form cannot be read: %w", unreadable))
	case p.Submitted && f.Path == resetPath && asksForPreview(query, p.Form):
		return previewOf(p.Name, p.Form), nil
	case p.Submitted:
		return f.submit(ctx, r, p)
	case isOutcome(f.Path, query):
		p.Repeated = query.Has(outcomeRepeated)
		f.report(ctx, query, p)
	}
	if p.Done != "" && f.Path != producePath {
		return p, nil
	}
	return p, f.load(ctx, r, p)
}

func (f form) withProblem(ctx context.Context, r *http.Request, p *actionPage, problem error) (any, error) {
	err := f.load(ctx, r, p)
	hasFailedJobs := errors.Is(p.Problem, coordinator.ErrFailedJobs)
	p.Problem = problem
	if isAny(problem, kerr.UnknownMemberID, kerr.NonEmptyGroup) && p.Group.Members == 0 && !hasFailedJobs {
		p.Problem = errMembersStopped
	}
	return p, err
}

// submit performs the action, unless the form has been sent before.
func (f form) submit(ctx context.Context, r *http.Request, p *actionPage) (any, error) {
	// A double click cancels the first request. Its action must go on, because the second request gets its result.
	lasting := r.WithContext(context.WithoutCancel(r.Context()))
	token := cmp.Or(p.Form.Get("token"), p.Token) // a script has loaded no form, and each of its posts counts
	content := digestOf(viewer.From(asUser(r)).Who.Principal.String(), r.URL.RequestURI(), p.Form.Encode())
	var loaded bool
	var loadErr error
	got, repeated := f.sent.once(r.Context(), token, content, func() result {
		loading, cancel := context.WithTimeout(lasting.Context(), pageTimeout)
		defer cancel()
		loaded = true
		loadErr = f.load(loading, lasting, p)
		if loadErr != nil {
			return result{problem: errors.New(loadErr.Error())} // without its cause, because not even a timeout leaves doubt
		}
		return f.send(lasting, p)
	})
	switch {
	case got.problem == nil && repeated:
		return redirect(got.location + "&" + outcomeRepeated + "=1"), nil
	case got.problem == nil:
		return redirect(got.location), nil
	case errors.Is(got.problem, errUntouched) && isOutcome(f.Path, r.URL.Query()):
		// The second click of a slow double click has hit the next form. The user still needs the result of the first.
		return redirect(Root + f.Path + "?" + r.URL.RawQuery), nil
	case loaded:
		p.Problem = got.problem
		return p, loadErr
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), pageTimeout) // the wait may have used up the page's time
	defer cancel()
	p.Repeated = repeated
	return f.withProblem(ctx, r, p, got.problem)
}

// send performs the action of a form that has been loaded.
func (f form) send(r *http.Request, p *actionPage) result {
	if err := cmp.Or(p.Basis.check(p.Form), p.Problem); err != nil {
		return result{problem: err}
	}
	ctx, cancel := context.WithTimeout(asUser(r), userclient.Timeout) // longer than that of a page
	defer cancel()
	p.outcome = url.Values{outcomeDone: {"1"}, "name": {p.Name}}
	if err := f.perform(p, ctx, f.actions.Client); err != nil {
		return result{problem: err}
	}
	return result{location: outcomeURL(p.Path, p.outcome)}
}

var errMembersStopped = errors.New("nothing was done, because the group's members were still running; they have stopped since")

// asUser returns the request's context. Without a login, its user is anonymous.
func asUser(r *http.Request) context.Context {
	if viewer.From(r.Context()) != nil {
		return r.Context()
	}
	host, _, _ := net.SplitHostPort(r.RemoteAddr)
	return viewer.Policy{}.With(r.Context(), security.Requester{Principal: security.Anonymous, Host: host, Listener: viewer.Listener, ClientID: viewer.Listener})
}
