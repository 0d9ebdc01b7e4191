package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/iggykafka/gateway/admin/internal/payload"
	"github.com/iggykafka/gateway/admin/internal/viewer"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/schemas"
	"github.com/iggykafka/gateway/internal/schemas/registry/store"
)

// shownSchemaBytes limits the text of a schema on a page.
const shownSchemaBytes = 256 << 10

// schemaTopic is the resource whose readers may see schemas, as at the built-in registry.
func schemaTopic(string) security.Resource { return viewer.Topic(store.TopicName) }

var errNoRegistry = &missing{"The console has no schema registry. Set registry.listen, or admin.schema_registry.url."}

// subjectPages builds the list of subjects, and the page of each.
type subjectPages struct {
	registry *schemas.Registry // may be nil
	links    subjectLinks
}

type subjectsPage struct {
	list[string]
	Newest []schemas.Version // of the rows
	Topics map[string]*subjectTopic
}

var subjectColumns = columns[string]{"name": by(func(name string) string { return name })}

func (sp subjectPages) list(ctx context.Context, r *http.Request) (any, error) {
	if sp.registry == nil {
		return nil, errNoRegistry
	}
	names, err := sp.registry.Subjects(ctx, false)
	if err != nil {
		return nil, err
	}
	page := subjectsPage{list: newList(r, "subjects", names, subjectColumns, "name", func(name string) string { return name })}
	page.Newest, err = sp.registry.Newest(ctx, page.Rows)
	page.Topics = sp.links.topicsOf(ctx, page.Rows...)
	return page, err
}

type subjectPage struct {
	schemas.Version
	Level     string
	Topic     *subjectTopic // nil if there is none
	Versions  []choice
	Pager     pager
	Shown     payload.Rendered
	Truncated bool
	// Changes is nil if there is no version to compare with. Others are the choices for that.
	Changes *schemaChanges
	Others  []int
}

func (sp subjectPages) subject(ctx context.Context, r *http.Request) (any, error) {
	if sp.registry == nil {
		return nil, errNoRegistry
	}
	page, err := sp.loadSubject(ctx, r)
	if errors.Is(err, schemas.ErrNotFound) {
		return nil, &missing{"The subject or version does not exist."}
	}
	return page, err
}

func (sp subjectPages) loadSubject(ctx context.Context, r *http.Request) (page subjectPage, err error) {
	name, number, err := sp.requested(ctx, r.URL.Query())
	if err != nil {
		return page, err
	}
	all, live, err := sp.registry.Numbers(ctx, name)
	if err != nil {
		return page, err
	}
	page.Version, err = sp.registry.Version(ctx, name, number, number != schemas.Latest || len(live) == 0)
	if err != nil {
		return page, err
	}
	number = page.Version.Version
	page.Deleted = !slices.Contains(live, number)
	page.Shown, page.Truncated = renderSchema(page.Version)

	slices.Reverse(all)
	page.Pager = paged(r, "versions", "page", len(all), pageSize)
	for _, n := range all[page.Pager.From:page.Pager.To] {
		address := fmt.Sprintf("%s&version=%d&page=%d", link("subject", name), n, page.Pager.Number)
		page.Versions = append(page.Versions, choice{strconv.Itoa(n), address, n == number})
		if n != number {
			page.Others = append(page.Others, n)
		}
	}
	if base := baseVersion(r.URL.Query(), all, number); base != 0 {
		from, err := sp.registry.Version(ctx, name, base, true)
		if err != nil {
			return page, err
		}
		page.Changes = compareSchemas(from, page.Version)
		if !slices.Contains(page.Others, base) {
			page.Others = append(page.Others, base)
		}
	}
	page.Level, _ = sp.registry.Level(ctx, name) // a registry may let the console read only schemas
	page.Topic = sp.links.topicsOf(ctx, name)[name]
	return page, nil
}

// requested returns the subject and the version that a URL names. A record's link has a schema ID, which
// any subject may use. The name then only says which one to prefer.
func (sp subjectPages) requested(ctx context.Context, query url.Values) (subject string, number int, _ error) {
	subject = query.Get("name")
	if id, err := strconv.Atoi(query.Get("id")); err == nil {
		uses, err := sp.registry.Uses(ctx, id)
		if len(uses) == 0 {
			return "", 0, cmp.Or(err, schemas.ErrNotFound)
		}
		preferred := slices.IndexFunc(uses, func(use sr.SubjectVersion) bool { return use.Subject == subject })
		use := uses[max(preferred, 0)]
		return use.Subject, use.Version, err
	}
	if subject == "" {
		return "", 0, schemas.ErrNotFound
	}
	if number, _ = strconv.Atoi(query.Get("version")); number < 1 {
		number = schemas.Latest
	}
	return subject, number, nil
}

// baseVersion returns the version to compare with: the one that the URL names, or else the one before
// number, or else 0. all has the newest first.
func baseVersion(query url.Values, all []int, number int) int {
	if base, _ := strconv.Atoi(query.Get("compare")); base > 0 && base != number {
		return base
	}
	if i := slices.IndexFunc(all, func(n int) bool { return n < number }); i >= 0 {
		return all[i]
	}
	return 0
}

// renderSchema returns the start of a schema's text, and whether there is more.
func renderSchema(v schemas.Version) (_ payload.Rendered, truncated bool) {
	text := strings.ReplaceAll(v.Text, "\r\n", "\n")
	truncated = len(text) > shownSchemaBytes
	start := []byte(text[:min(len(text), shownSchemaBytes)])
	format := payload.JSON
	if v.Type == sr.TypeProtobuf {
		format = payload.Text
	}
	return payload.Render(payload.Legible(start, truncated), truncated, format), truncated
}
