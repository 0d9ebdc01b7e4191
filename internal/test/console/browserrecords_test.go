//go:build clients

package console

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	cdpbrowser "github.com/chromedp/cdproto/browser"
	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/internal/schemas/schemastest"
)

func (b *browser) await(t *testing.T, condition string) {
	t.Helper()
	require.Eventually(t, func() bool {
		holds, _ := chromedp.Run(b.ctx, chromedp.Evaluate[bool](condition))
		return holds
	}, time.Minute, 50*time.Millisecond, condition)
}

func TestLongKeyShowsItsLastByteInABrowser(t *testing.T) {
	t.Parallel()
	g := run(t)
	g.create(t, "counts", 1, &kgo.Record{Key: []byte{0, 0, 0, 0, 0, 0, 0, 42}})
	b := openBrowser(t)
	const overflow = `document.querySelector(".key .preview").getBoundingClientRect().right -
		document.querySelector(".record .key").getBoundingClientRect().right`
	for _, width := range []int64{400, 800, 1280} {
		b.open(t, g.url+"/console/messages?name=counts", width)
		require.Equal(t, "00 00 00 00 00 00 00 2a", b.text(t, ".key .preview"))
		require.Less(t, eval[float64](t, b, overflow), 1.0, "at %d pixels", width)
	}
}

func TestSearchingAndDownloadingInABrowser(t *testing.T) {
	t.Parallel()
	g, _ := runWithRegistry(t)
	g.decoded(t, "messages?name=shop")
	b := openBrowser(t)
	b.open(t, g.url+"/console/messages?name=shop", 400)
	b.do(t, chromedp.Focus(chromedp.ID("in")), chromedp.KeyEvent("v"), chromedp.Focus(chromedp.ID("search")), chromedp.KeyEvent("<B>"))
	b.follow(t, "form button")
	require.Contains(t, b.text(t, ".searched"), "1 match in 5 offsets.")
	require.Equal(t, "values", eval[string](t, b, `document.getElementById("in").value`))
	require.Zero(t, eval[int](t, b, foreignElements), "decoded markup is text")
	require.LessOrEqual(t, eval[int64](t, b, `document.documentElement.scrollWidth`), int64(400))
	eval[int](t, b, axe(t)+";0")
	require.Empty(t, eval[string](t, b, `axe.run().then(r => r.violations.map(v => v.id).join())`))

	folder := t.TempDir()
	_, err := chromedp.Call(b.ctx, cdpbrowser.SetDownloadBehavior, cdpbrowser.SetDownloadBehaviorParams{Behavior: "allow", DownloadPath: folder})
	require.NoError(t, err)
	b.follow(t, ".record a")
	b.do(t, chromedp.Click(chromedp.CSS(`a[href*="part=value"]`)))
	want := string(schemastest.Records(t)["avro"].Data)
	require.Eventually(t, func() bool {
		saved, _ := os.ReadFile(filepath.Join(folder, "shop-0-0.value"))
		return string(saved) == want
	}, time.Minute, 50*time.Millisecond)
	b.quiet(t, "search")
}

func TestFollowingInABrowser(t *testing.T) {
	t.Parallel()
	g := run(t)
	g.create(t, "live", 1)
	b := openBrowser(t)
	b.open(t, g.url+"/console/messages?name=live", 1280)
	produce := func(from, to int) {
		require.NoError(t, g.client.ProduceSync(t.Context(), numberedRecords("live", from, to)...).FirstErr())
	}
	const shown = `[...document.querySelectorAll(".record .data")].map(e => e.textContent).join()`
	b.do(t, chromedp.Click(chromedp.ID("follow")))
	produce(0, 1)
	b.await(t, shown+` === "value-1,value-0"`)
	produce(2, 2)
	b.await(t, shown+` === "value-2,value-1,value-0"`)

	b.do(t, chromedp.Click(chromedp.ID("follow")))
	require.Equal(t, "Paused.", b.text(t, "#status"))
	produce(3, 3)
	b.do(t, chromedp.Click(chromedp.ID("follow")))
	b.await(t, shown+` === "value-3,value-2,value-1,value-0"`)

	_, err := g.admin.DeleteTopic(t.Context(), "live")
	require.NoError(t, err)
	b.await(t, `document.getElementById("status").textContent.startsWith("Stopped following")`)
}
