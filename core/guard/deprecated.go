package guard

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Shape is the former name of [Schema].
//
// Deprecated: Use [Schema].
type Shape = Schema

// Of is the former name of [SchemaOf].
//
// Deprecated: Use [SchemaOf].
func Of(req kmsg.Request) Schema { return SchemaOf(req) }
