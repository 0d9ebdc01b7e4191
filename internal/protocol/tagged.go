package protocol

import "github.com/twmb/franz-go/pkg/kmsg"

// TaggedField returns the value of a tagged field, and whether it is present.
func TaggedField(tags *kmsg.Tags, tag uint32) (value []byte, found bool) {
	tags.Each(func(key uint32, v []byte) {
		if key == tag {
			value, found = v, true
		}
	})
	return value, found
}
