package console

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/protocol"
)

// requestPages builds the pages of request rates and of the supported APIs.
type requestPages struct {
	mix   *Mix
	specs []handler.Spec
}

type livePage struct {
	mix
	Sort sorting
}

var rateColumns = columns[rate]{
	"api":    by(func(r rate) string { return r.Name }),
	"now":    by(func(r rate) float64 { return r.Now }),
	"one":    by(func(r rate) float64 { return r.One }),
	"five":   by(func(r rate) float64 { return r.Five }),
	"mean":   by(func(r rate) time.Duration { return r.Mean }),
	"errors": by(func(r rate) uint64 { return r.Errors }),
	"total":  by(func(r rate) uint64 { return r.Total }),
}

// live shows the recent request rates.
func (rp requestPages) live(_ context.Context, r *http.Request) (any, error) {
	recent := rp.mix.recent()
	p := livePage{recent, rateColumns.sortAll(r, sortable{initial: "-five"}, recent.Rates)}
	p.Sort.url.Path = Root + "live" // also in the part that the script reloads
	return p, nil
}

type apisPage struct {
	APIs []apiRow
	Sort sorting
}

var apiColumns = columns[apiRow]{
	"key":      by(func(a apiRow) int16 { return a.Key }),
	"name":     by(func(a apiRow) string { return a.Name }),
	"handler":  by(func(a apiRow) string { return a.Who }),
	"requests": by(func(a apiRow) uint64 { return a.Total }),
}

type apiRow struct {
	Key                                     int16
	Name, Versions, Advertised, Policy, Who string
	Total                                   uint64 // requests since the start
}

// apis lists the supported APIs, as "kafka-gateway apis" does.
func (rp requestPages) apis(_ context.Context, r *http.Request) (any, error) {
	totals := map[int16]uint64{}
	for _, n := range rp.mix.counter.Counts() {
		totals[n.Key] = n.Requests
	}
	var p apisPage
	for _, s := range rp.specs {
		a := s.Advertised()
		p.APIs = append(p.APIs, apiRow{
			Key: s.Key, Name: protocol.APIName(s.Key), Versions: versions(s.Min, s.Max), Advertised: versions(a.Min, a.Max),
			Policy: s.BadRequest.String(), Who: strings.TrimSuffix(strings.ReplaceAll(s.Origin, modulePath, ""), "-fm"),
			Total: totals[s.Key],
		})
	}
	p.Sort = apiColumns.sortAll(r, sortable{initial: "key"}, p.APIs)
	return p, nil
}

// modulePath is the prefix of all of the gateway's function names.
const modulePath = "github.com/iggykafka/gateway/"

func versions(low, high int16) string {
	if low == high {
		return fmt.Sprint(low)
	}
	return fmt.Sprintf("%d–%d", low, high)
}
