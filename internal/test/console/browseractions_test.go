//go:build clients

package console

import (
	"fmt"
	"html"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	cdpsecurity "github.com/chromedp/cdproto/security"
	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
)

// browserOf returns a browser in which a user has authenticated.
func (g withLogin) browserOf(t *testing.T, user string) *browser {
	b := openBrowser(t)
	_, err := chromedp.Call(b.ctx, cdpsecurity.SetIgnoreCertificateErrors, cdpsecurity.SetIgnoreCertificateErrorsParams{Ignore: true})
	require.NoError(t, err)
	b.typePasswords(t, user, passwordOf(user))
	b.open(t, g.url, 1280)
	return b
}

func (b *browser) fill(t *testing.T, id, text string) {
	t.Helper()
	eval[bool](t, b, fmt.Sprintf(`document.getElementById(%q).focus(), true`, id))
	b.do(t, chromedp.KeyEvent(text))
}

// Bob may see everything that alice may change.
func TestEachActionInABrowser(t *testing.T) {
	t.Parallel()
	g := runWithLogin(t, acting())
	g.seed(t)
	g.allow(t, "alice", kadm.NewACLs().Topics("orders", "new"), kadm.OpRead, kadm.OpWrite, kadm.OpCreate, kadm.OpAlter, kadm.OpAlterConfigs, kadm.OpDelete)
	g.allow(t, "alice", kadm.NewACLs().Groups("billing"), kadm.OpRead, kadm.OpDelete)
	g.allow(t, "bob", kadm.NewACLs().Topics("orders"), kadm.OpRead, kadm.OpDescribeConfigs)
	g.allow(t, "bob", kadm.NewACLs().Groups("billing"), kadm.OpDescribe)
	alice, bob := g.browserOf(t, "alice"), g.browserOf(t, "bob")
	const topic, group = "topic?name=orders", "group?name=billing"
	before := seeded
	for i, step := range []struct { // in the order of everyAction
		from, done string
		fill       func(*browser)
	}{
		{topic, "stored in partition 0 at offset 5", func(b *browser) { b.fill(t, "key", "k"); b.fill(t, "value", "one\rtwo") }},
		{topic, "1 config was changed", func(b *browser) { b.fill(t, "set.retention.ms", "3600000") }},
		{group, "1 partition were reset", func(b *browser) {
			b.fill(t, "to", "An")
			b.fill(t, "value", "1")
			b.follow(t, "form.filter button")
			require.Equal(t, "orders 0 3 1 6", eval[string](t, b, `[...document.querySelector("tbody tr").cells].map(c => c.textContent).join(" ")`))
			require.Equal(t, before, g.state(t), "a preview changes nothing")
		}},
		{group, "group was deleted", func(b *browser) { b.fill(t, "confirm", "billing") }},
		{topic, "now has 3 partitions", func(b *browser) { b.fill(t, "partitions", "3") }},
		{topic, "topic was deleted", func(b *browser) { b.fill(t, "confirm", "orders") }},
		{"topics", "topic was created", func(b *browser) {
			b.fill(t, "topic", "new")
			b.fill(t, "partitions", "2")
			b.do(t, chromedp.Click(chromedp.CSS("summary")))
			b.fill(t, "set.retention.ms", "7200000")
		}},
	} {
		a := everyAction[i]
		bob.open(t, g.url+"/console/"+step.from, 1280)
		require.Zero(t, eval[int](t, bob, `document.querySelectorAll(".actions a").length`), a.path)
		bob.open(t, g.url+"/console/"+a.path, 1280)
		step.fill(bob)
		bob.follow(t, "form.action button")
		require.Contains(t, bob.text(t, `[role="alert"]`), "_AUTHORIZATION_FAILED", a.path)
		require.Equal(t, before, g.state(t), a.path)

		alice.open(t, g.url+"/console/"+step.from, 1280)
		alice.follow(t, `.actions a[href="/console/`+a.path+`"]`)
		step.fill(alice)
		alice.follow(t, "form.action button")
		require.Contains(t, alice.text(t, ".notice"), step.done)
		before = g.state(t)
		require.Equal(t, a.state, before, a.path)
		alice.follow(t, ".notice a")
		if i == 0 {
			require.Contains(t, alice.text(t, ".contents"), "one\ntwo")
		}
	}
	alice.quiet(t, "the pages of alice")
}

// otherSite serves a page with the form of each action, aimed at a console.
func otherSite(t *testing.T, console string) string {
	page := `<main id="main">`
	for i, a := range everyAction {
		fields, err := url.ParseQuery(a.form)
		require.NoError(t, err)
		page += fmt.Sprintf(`<form id="form-%d" method="post" action="%s/console/%s">`, i, console, a.path)
		for name := range fields {
			page += fmt.Sprintf(`<input name="%s" value="%s">`, name, html.EscapeString(fields.Get(name)))
		}
		page += "<button>Send</button></form>"
	}
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/html")
		_, _ = w.Write([]byte(page))
	}))
	t.Cleanup(site.Close)
	return site.URL
}

func TestAnotherSiteCausesNoActionInABrowser(t *testing.T) {
	t.Parallel()
	open, withPassword := run(t, acting()), runWithLogin(t, acting())
	b := withPassword.browserOf(t, "root") // it sends the password with every request
	for _, g := range []running{open, withPassword.running} {
		g.seed(t)
		otherPort := otherSite(t, g.url)
		for _, site := range []string{otherPort, strings.Replace(otherPort, "127.0.0.1", "localhost", 1)} {
			b.open(t, site, 1280)
			eval[int](t, b, `Promise.allSettled([...document.forms].map(f =>
				fetch(f.action, {method: "POST", mode: "no-cors", credentials: "include", body: new URLSearchParams(new FormData(f))}))).then(r => r.length)`)
			for i, a := range everyAction {
				b.open(t, site, 1280)
				b.follow(t, fmt.Sprintf("#form-%d button", i))
				require.Contains(t, b.text(t, "body"), "cross-origin request", a.path)
			}
		}
		require.Equal(t, seeded, g.state(t))
	}

	// Browsers resolve this name to loopback themselves. A page with that origin stands for DNS rebinding.
	b.do(t, chromedp.Navigate(strings.Replace(open.url, "127.0.0.1", "other.localhost", 1)+"/console/"))
	require.Contains(t, b.text(t, "body"), "the Host header does not match")
	for _, a := range everyAction {
		status := eval[int](t, b, fmt.Sprintf(`fetch("/console/%s", {method: "POST", body: new URLSearchParams(%q)}).then(r => r.status)`, a.path, a.form))
		require.Equal(t, http.StatusMisdirectedRequest, status, a.path)
	}
	require.Equal(t, seeded, open.state(t))
}
