package workmem

import "context"

// Attempts describes a task that cannot reserve memory as it goes, but that can be given a size limit, and be repeated
// with a higher one. With First 1 MiB, Factor 4 and Last 10 MiB, the limits are 1, 4 and 10 MiB.
type Attempts struct {
	// First and Last are the sizes of the first and the largest attempt. Factor leads from one size to the next.
	First, Last, Factor int64
	// An attempt needs Fixed bytes, and Copies times its size.
	Fixed, Copies int64
	// TooSmall reports whether an error calls for a larger attempt.
	TooSmall func(error) bool
}

// Attempt calls try with growing sizes, each within reserved memory. It holds nothing while it waits. It returns the
// claim of the attempt that succeeded, or else the error of ctx or of the last attempt.
func (p *Pool[K]) Attempt(ctx context.Context, key K, a Attempts, try func(size int64) error) (*Claim[K], error) {
	claim := p.Claim()
	for size := min(a.First, a.Last); ; size = min(size*a.Factor, a.Last) {
		if _, err := claim.Grow(ctx, key, a.Fixed+a.Copies*size); err != nil {
			return nil, err
		}
		err := try(size)
		if err == nil {
			return claim, nil
		}
		claim.Release()
		if !a.TooSmall(err) || size == a.Last {
			return nil, err
		}
	}
}
