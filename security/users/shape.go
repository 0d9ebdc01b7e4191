package users

import (
	"cmp"

	"github.com/iggykafka/gateway/core/security"
)

// To hide which users exist, package scram sends an unknown user a fake salt and iteration count,
// which must look like those of real users. A credential's iteration count and salt format are its
// "shape". This file tracks the most common shape, so that the fake credentials can imitate it.

// shapes counts credentials by mechanism and shape.
type shapes map[int8]map[security.ScramShape]int

func (s shapes) add(mechanism int8, c security.ScramCredential) {
	if s[mechanism] == nil {
		s[mechanism] = map[security.ScramShape]int{}
	}
	s[mechanism][c.Shape()]++
}

func (s shapes) remove(mechanism int8, c security.ScramCredential) {
	shape := c.Shape()
	if s[mechanism][shape]--; s[mechanism][shape] == 0 {
		delete(s[mechanism], shape)
	}
}

// typical returns the most frequent shape in two sets of counts combined, or Kafka's default if
// both are empty. Ties go to the lower iteration count, then the shorter salt, then a text salt.
// The result must not depend on map order, because a challenge that varied would reveal an unknown
// user.
func typical(one, other map[security.ScramShape]int) security.ScramShape {
	best, bestCount := security.KafkaScramShape, 0
	consider := func(shape security.ScramShape) {
		n := one[shape] + other[shape]
		order := cmp.Or(cmp.Compare(n, bestCount), cmp.Compare(best.Iterations, shape.Iterations), cmp.Compare(best.SaltLength, shape.SaltLength))
		if order > 0 || order == 0 && shape.SaltIsText {
			best, bestCount = shape, n
		}
	}
	for shape := range one {
		consider(shape)
	}
	for shape := range other {
		consider(shape)
	}
	return best
}
