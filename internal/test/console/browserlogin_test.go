//go:build clients

package console

import (
	"sync/atomic"
	"testing"

	"github.com/chromedp/cdproto/fetch"
	cdpsecurity "github.com/chromedp/cdproto/security"
	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// typePasswords fills in the browser's password dialog, each time with the next password or else
// the last. It returns the number of dialogs so far.
func (b *browser) typePasswords(t *testing.T, user string, passwords ...string) *atomic.Int32 {
	var dialogs atomic.Int32
	require.NoError(t, chromedp.Listen(b.ctx, func(event any) {
		switch e := event.(type) {
		case *fetch.EventRequestPaused:
			go chromedp.Call(b.ctx, fetch.ContinueRequest, fetch.ContinueRequestParams{RequestID: e.RequestID})
		case *fetch.EventAuthRequired:
			password := passwords[min(int(dialogs.Add(1)), len(passwords))-1]
			go chromedp.Call(b.ctx, fetch.ContinueWithAuth, fetch.ContinueWithAuthParams{RequestID: e.RequestID, AuthChallengeResponse: &fetch.AuthChallengeResponse{
				Response: fetch.AuthChallengeResponseResponseProvideCredentials, Username: user, Password: password,
			}})
		}
	}))
	_, err := chromedp.Call(b.ctx, fetch.Enable, fetch.EnableParams{HandleAuthRequests: new(true)})
	require.NoError(t, err)
	return &dialogs
}

func TestLoginInABrowser(t *testing.T) {
	t.Parallel()
	g := runWithLogin(t)
	g.create(t, "orders", 1, kgo.StringRecord("first"))
	g.create(t, "payroll", 1, kgo.StringRecord("secret"))
	g.allow(t, "alice", kadm.NewACLs().Topics("orders"), kadm.OpRead)

	b := openBrowser(t)
	_, err := chromedp.Call(b.ctx, cdpsecurity.SetIgnoreCertificateErrors, cdpsecurity.SetIgnoreCertificateErrorsParams{Ignore: true})
	require.NoError(t, err)
	dialogs := b.typePasswords(t, "alice", "a typo", passwordOf("alice"))
	b.open(t, g.url, 1280)
	require.Contains(t, b.text(t, "footer"), "Authenticated as alice.")
	eval[int](t, b, axe(t)+";0")
	require.Empty(t, eval[string](t, b, `axe.run().then(r => r.violations.map(v => v.id).join())`))

	b.follow(t, `nav a[href="/console/topics"]`)
	require.NotContains(t, b.text(t, "main"), "payroll")
	b.follow(t, `a[href*="name=orders"]`)
	b.follow(t, `a[href*="/console/messages"]`)
	b.do(t, chromedp.Click(chromedp.ID("follow")))
	require.NoError(t, g.client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("second")}).FirstErr())
	b.await(t, `[...document.querySelectorAll(".record .data")].map(e => e.textContent).join() === "second,first"`)
	b.quiet(t, "the pages that alice may see")

	b.open(t, g.url+"/console/messages?name=payroll", 1280)
	require.Contains(t, b.text(t, "main"), `User:alice needs READ on TOPIC "payroll"`)
	require.EqualValues(t, 2, dialogs.Load(), "the browser asks again only after the typo")
}
