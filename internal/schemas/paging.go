package schemas

import (
	"cmp"
	"context"
	"net/http"
	"slices"

	"github.com/twmb/franz-go/pkg/sr"
)

// apicurioLimit is how many subjects Apicurio lists by default. Up to version 3.1, it cannot list the rest.
const apicurioLimit = 1000

// allPages returns a whole list, sorted. A registry may cut a list short without saying so, so allPages asks for the
// rest until it gets nothing new. paged is false if the registry has ignored or refused the offset, and the list may
// thus be incomplete.
func allPages[Item cmp.Ordered](ctx context.Context, list func(context.Context) ([]Item, error)) (all []Item, paged bool, err error) {
	page, err := list(ctx)
	for offset := 0; err == nil && len(page) > 0; {
		known := len(all)
		all = append(all, page...)
		slices.Sort(all)
		all = slices.Compact(all)
		if len(all) == known {
			return all, false, nil
		}
		offset += len(page)
		page, err = list(sr.WithParams(ctx, sr.Offset(offset)))
		if status := statusOf(err); status == http.StatusBadRequest || status == http.StatusNotFound || status == http.StatusUnprocessableEntity {
			return all, false, nil
		}
	}
	if err != nil {
		return nil, false, err
	}
	return all, true, nil
}
