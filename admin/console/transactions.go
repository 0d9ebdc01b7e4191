package console

import (
	"context"
	"fmt"
	"net/http"
	"slices"

	"github.com/iggykafka/gateway/admin/internal/unstable"
	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/core/backend"
)

// Transactions is where the Transactions page gets its data. The zero value is a gateway
// without transactions.
type Transactions struct {
	Coordinator transaction.Describer
	// Topics must have the capability backend.Transactions for partitions to be listed.
	Topics backend.Topics
}

type transactionsPage struct {
	Supported bool
	IDs       int
	// Open is sorted by age, the oldest first.
	Open           []transaction.Description
	OpenPager      pager
	Partitions     []unstable.Partition
	PartitionPager pager
}

func (c *Console) transactions(ctx context.Context, r *http.Request) (any, error) {
	if c.Transactions.Coordinator == nil {
		return transactionsPage{}, nil
	}
	all, code := c.Transactions.Coordinator.List(ctx)
	if code != transaction.None {
		return nil, fmt.Errorf("%w: list transactions: %v", backend.ErrUnavailable, code)
	}
	partitions, err := unstable.Find(ctx, c.Transactions.Topics)
	if err != nil {
		return nil, err
	}
	var open []transaction.Description
	for i := range all {
		if all[i].State.Open() {
			open = append(open, all[i])
		}
	}
	slices.SortStableFunc(open, func(a, b transaction.Description) int { return a.Started.Compare(b.Started) })
	page := transactionsPage{
		Supported: true, IDs: len(all),
		OpenPager:      paged(r, "transactions", "page", len(open), pageSize),
		PartitionPager: paged(r, "partitions", "partitions", len(partitions), longPageSize),
	}
	page.Open = open[page.OpenPager.From:page.OpenPager.To]
	page.Partitions = partitions[page.PartitionPager.From:page.PartitionPager.To]
	return page, nil
}
