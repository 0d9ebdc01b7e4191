package describeconfigs

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/encoded"
)

// sizer adds up the encoded size of a response, including the header but not the frame's
// length prefix.
type sizer struct {
	version int16
	layout  encoded.Layout // how this version encodes lengths: fixed-width or flexible
	sum     int64
}

// newSizer starts with the size of everything except the resources.
func newSizer(req *kmsg.DescribeConfigsRequest) *sizer {
	l := encoded.At(req.Version, 4) // flexible from v4 on
	// The 4 bytes are the throttle time.
	return &sizer{version: req.Version, layout: l, sum: l.Header() + 4 + l.Array(len(req.Resources)) + l.Tags()}
}

// resourceSize returns the encoded size of one resource's result. It does not add it to p.sum.
func (p *sizer) resourceSize(r *kmsg.DescribeConfigsResponseResource) int64 {
	l := p.layout
	// The error code takes 2 bytes, and the resource type 1.
	sum := 2 + l.NullableString(r.ErrorMessage) + 1 + l.String(len(r.ResourceName)) + l.Array(len(r.Configs)) + l.Tags()
	for i := range r.Configs {
		sum += p.configSize(&r.Configs[i])
	}
	return sum
}

func (p *sizer) configSize(c *config) int64 {
	l := p.layout
	// The 3 bytes are the fields ReadOnly, Source and IsSensitive.
	sum := l.String(len(c.Name)) + l.NullableString(c.Value) + 3 + l.Array(len(c.ConfigSynonyms)) + l.Tags()
	for i := range c.ConfigSynonyms {
		s := &c.ConfigSynonyms[i]
		sum += l.String(len(s.Name)) + l.NullableString(s.Value) + 1 + l.Tags() // the 1 byte is the source
	}
	if p.version >= 3 {
		sum += 1 + l.NullableString(c.Documentation) // the 1 byte is the type
	}
	return sum
}
