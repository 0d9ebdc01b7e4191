package handler

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Replace returns a replacement for the handler of an API. At startup, the gateway calls build
// with the handler that it would otherwise use, and uses the result instead:
//
//	handler.Replace(kmsg.ListGroups, func(original handler.Handler) handler.Handler {
//		return wrapper{original}
//	})
//
// Prefer this to calling the constructor of the standard handler: the original has all the dependencies that its
// module gives it, including optional ones. The result counts as a replacement in every respect, and must serve the
// same API.
//
// Like a constructor, build also runs when a command only inspects the gateway. It runs again, with
// a new original, when a gateway that has lost its lease starts over as a standby.
func Replace(key kmsg.Key, build func(original Handler) Handler) Replacement {
	return Replacement{Handler: Unbuilt{key, build}}
}

// Unbuilt is the Handler of a [Replacement] from [Replace], until the gateway has built it. It
// handles no request.
type Unbuilt struct {
	key   kmsg.Key
	build func(Handler) Handler
}

// Build returns the replacement for original. It returns nil if there is no function to call.
func (u Unbuilt) Build(original Handler) Handler {
	if u.build == nil {
		return nil
	}
	return u.build(original)
}

// Spec has only the API key, and the name of the function that builds the replacement.
func (u Unbuilt) Spec() Spec { return Spec{Range: Range{Key: u.key.Int16()}, Origin: nameOf(u.build)} }

// NewRequest returns nil.
func (Unbuilt) NewRequest() kmsg.Request { return nil }

// Handle returns an error.
func (Unbuilt) Handle(context.Context, Call, kmsg.Request) (kmsg.Response, error) {
	return nil, errors.New("the replacement has not been built")
}
