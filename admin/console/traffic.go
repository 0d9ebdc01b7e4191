package console

import (
	"context"
	"slices"
	"sync"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/internal/topics/traffic"
)

// askTraffic begins to collect the traffic of one topic, or of all for uuid.Nil, so that a slow
// gateway does not add to the page's other waits. The result is nil if traffic is not counted.
// It covers topics that the user may not describe, so pages take only the rates of their own rows.
func (d deployment) askTraffic(ctx context.Context, topic uuid.UUID) (wait func() *traffic.Report) {
	if d.meter == nil {
		return func() *traffic.Report { return nil }
	}
	wait = sync.OnceValue(func() *traffic.Report { return d.meter.Report(ctx, traffic.Query{Topic: topic}) })
	go wait()
	return wait
}

// trafficNote explains the rates on a page. The zero value is for a page without rates.
type trafficNote struct {
	Counted, Summed bool
	// Unknown has the gateways whose share is missing from the sum.
	Unknown []int32
}

func (d deployment) trafficNote(r *traffic.Report) trafficNote {
	return trafficNote{Counted: true, Summed: d.gateways != nil, Unknown: r.Unknown}
}

// trafficChart is one direction of a topic's traffic. Its numbers are per second.
type trafficChart struct {
	Direction            string
	Records, Bytes, Peak float64
	Line                 []float64
}

func trafficCharts(r *traffic.Report, topic uuid.UUID) []trafficChart {
	rates := r.Rates(topic)
	in, out := r.Chart()
	return []trafficChart{
		{"in", rates.RecordsIn, rates.BytesIn, slices.Max(append(in, 0)), in},
		{"out", rates.RecordsOut, rates.BytesOut, slices.Max(append(out, 0)), out},
	}
}
