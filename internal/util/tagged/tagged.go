// Package tagged reads the tagged fields that kmsg does not know.
package tagged

import "github.com/twmb/franz-go/pkg/kmsg"

// Field returns the value of a tagged field, and whether it is present.
func Field(tags *kmsg.Tags, tag uint32) (value []byte, found bool) {
	tags.Each(func(key uint32, v []byte) {
		if key == tag {
			value, found = v, true
		}
	})
	return value, found
}
