package console

import (
	"bytes"
	"embed"
	"fmt"
	"hash/fnv"
	"html/template"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/iggykafka/gateway/admin/internal/viewer"
)

//go:embed pages/*.html
var pages embed.FS

//go:embed assets/*
var assets embed.FS

// asset serves an embedded file. Browsers revalidate it on every use.
func asset(w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("name")
	content, err := assets.ReadFile("assets/" + name)
	if err != nil {
		http.NotFound(w, r)
		return
	}
	sum := fnv.New64a()
	_, _ = sum.Write(content)
	w.Header().Set("Etag", fmt.Sprintf(`"%x"`, sum.Sum64()))
	w.Header().Set("Cache-Control", "no-cache")
	http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(content))
}

// views are the templates of the pages.
type views struct {
	now func() time.Time

	mu sync.Mutex
	// parsed has the templates by view. The template functions depend on which links the user may open, so the
	// templates are parsed once for each combination of permissions that has been seen.
	parsed map[openable]map[string]*template.Template
}

func newViews(now func() time.Time) *views {
	return &views{now: now, parsed: map[openable]map[string]*template.Template{}}
}

func (v *views) byName(links openable) (_ map[string]*template.Template, err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.parsed[links] == nil {
		v.parsed[links], err = parseViews(v.now, links)
	}
	return v.parsed[links], err
}

func parseViews(now func() time.Time, links openable) (map[string]*template.Template, error) {
	byName := map[string]*template.Template{}
	frame, err := template.New("frame").Funcs(functions(now, links)).ParseFS(pages, "pages/frame.html", "pages/parts.html", "pages/records.html", "pages/jobs.html")
	if err != nil {
		return nil, err
	}
	for _, name := range []string{
		"overview", "topics", "topic", "groups", "group", "transactions", "live",
		"messages", "message", "security", "acls", "users", "quotas", "apis", "action", "failure", "off", "elsewhere",
		"replica", "subjects", "subject",
	} {
		t, err := frame.Clone()
		if err == nil {
			byName[name], err = t.ParseFS(pages, "pages/"+name+".html")
		}
		if err != nil {
			return nil, err
		}
	}
	return byName, nil
}

// framed is the data of the page layout.
type framed struct {
	View string
	At   time.Time
	User *viewer.Viewer // nil without authentication
	Page any
}

// render writes a page; live-part is the part of the live page that changes. The navigation
// marks the requested view, which differs from the rendered one after an error.
func (v *views) render(w io.Writer, view, requested string, user *viewer.Viewer, links openable, data any) error {
	byName, err := v.byName(links)
	if err != nil {
		return err
	}
	if view == "live-part" {
		return byName["live"].ExecuteTemplate(w, "live-part", data)
	}
	return byName[view].ExecuteTemplate(w, "frame.html", framed{View: requested, At: v.now(), User: user, Page: data})
}
