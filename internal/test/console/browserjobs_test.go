//go:build clients

package console

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestChangingTheFieldsOfAResetInABrowser(t *testing.T) {
	t.Parallel()
	g, b := run(t, acting()), openBrowser(t)
	g.seed(t)
	const reset, newOffset = "form.action button.danger", `[data-label="New"]`
	retype := func(value string) {
		eval[bool](t, b, `document.getElementById("value").value = "", true`)
		b.fill(t, "value", value)
	}
	b.open(t, g.url+"/console/reset-offsets?name=billing&to=offset&value=4", 390)
	retype("2")
	b.follow(t, "form.filter button")
	require.Equal(t, "2", b.text(t, newOffset))

	retype("1")
	b.follow(t, reset)
	require.Contains(t, b.text(t, "main"), "Nothing was reset")
	require.Equal(t, "1", b.text(t, newOffset))
	require.Equal(t, seeded, g.state(t))

	b.follow(t, reset)
	require.Contains(t, g.state(t), "billing:orders/0=1")
	b.quiet(t, "reset")
}

func TestPreviewsAndFailedJobsFitANarrowScreen(t *testing.T) {
	t.Parallel()
	g, b := run(t, acting()), openBrowser(t)
	const topic = "jobs-of-the-billing-service.with-a-long-name.v2"
	g.create(t, topic, 1)
	g.reject(t, topic, 0, 1)
	// The cells get the numbers of a long log, which would take long to write.
	const cutOff = `(() => {
		for (const cell of document.querySelectorAll("table.stacked td.number")) cell.textContent = "1,500,000,001";
		const right = document.querySelector("table.stacked").closest(".scroll").getBoundingClientRect().right;
		return [...document.querySelectorAll("table.stacked tbody :is(th, td, a)")].filter(e => e.getBoundingClientRect().right > right).length;
	})()`
	for _, path := range []string{workersPage, dropAll, "reset-offsets?name=workers&to=earliest"} {
		b.open(t, g.url+"/console/"+path, 390)
		require.Zero(t, eval[int](t, b, cutOff), path)
		require.LessOrEqual(t, eval[int](t, b, `document.documentElement.scrollWidth`), 390, path)
	}
}
