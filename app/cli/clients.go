package cli

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/protocol"
	"github.com/iggykafka/gateway/internal/topics/traffic"
	"github.com/iggykafka/gateway/internal/util/parse"
)

// clients returns the "clients" command, which only holds subcommands.
func clients(o *options) *cobra.Command {
	return family("clients", "Show which clients write and read most", clientsList(o))
}

var errNoClientTraffic = errors.New("this cluster does not count traffic by client; Kafka and earlier releases of the gateway do not")

func clientsList(o *options) *cobra.Command {
	var query traffic.ClientQuery
	var by string
	c := &cobra.Command{Use: "list", Short: "List the busiest clients of the last minute, with their topics", Args: none,
		Long: fmt.Sprintf("List the %d busiest clients of the last minute, with their topics: first those that\n", traffic.ListedClients) +
			"write most, then those that read most. Rates are per second, and bytes are counted as\n" +
			"they are compressed. Native Iggy clients are not counted.",
		Example:    "  kafka-gateway clients list --topic orders\n  kafka-gateway clients list --by user",
		SuggestFor: []string{"top"},
	}
	c.PreRunE = func(c *cobra.Command, _ []string) error {
		if c.Flags().Changed("topic") && query.Topic == "" {
			return UsageError{errors.New("--topic: a name must not be empty")}
		}
		if !c.Flags().Changed("by") {
			return nil
		}
		grouping, err := parse.Enum(by, string(traffic.ByUser), string(traffic.ByHost))
		if err != nil {
			return UsageError{fmt.Errorf("--by: %w", err)}
		}
		query.By = traffic.Grouping(grouping)
		return nil
	}
	c.RunE = o.runWithAdmin(func(ctx context.Context, admin adminClient, _ []string) (result, error) {
		if !supportsAPI(ctx, admin, kmsg.DescribeCluster) {
			return nil, errNoClientTraffic
		}
		report, err := traffic.ClientsField.Ask(ctx, admin.kgoClient, query)
		switch {
		case errors.Is(err, protocol.ErrNotAnswered):
			return nil, errNoClientTraffic
		case errors.Is(err, kerr.UnknownTopicOrPartition), errors.Is(err, kerr.TopicAuthorizationFailed):
			return nil, fmt.Errorf("%s: %w", query.Topic, simplifyError(err))
		case err != nil:
			return nil, err
		}
		return clientList{report, query.By}.noted(), nil
	})
	c.Flags().StringVarP(&query.Topic, "topic", "t", "", "list only the clients of this topic")
	c.Flags().StringVar(&by, "by", "", "sum up the traffic of each user or of each host: `user|host`")
	return c
}

// clientList is the output of "clients list".
type clientList struct {
	traffic.ClientReport
	by traffic.Grouping
}

func (l clientList) table(t *table) {
	t.row(append(l.names(traffic.Source{Topic: "TOPIC", User: "USER", ClientID: "CLIENT", Host: "HOST"}),
		"RECORDS-IN/S", "BYTES-IN/S", "RECORDS-OUT/S", "BYTES-OUT/S", "THROTTLED")...)
	for _, c := range l.Clients {
		throttled := "no"
		switch {
		case c.Others:
			throttled = "-"
		case c.Throttled:
			throttled = "yes"
		}
		t.row(append(l.names(c.Source), formatRate(c.RecordsIn), formatByteRate(c.BytesIn), formatRate(c.RecordsOut), formatByteRate(c.BytesOut), throttled)...)
	}
}

// names returns the cells that say whose traffic a row has. No user or host can have the name of the other clients.
func (l clientList) names(s traffic.Source) []any {
	const others = "(others)"
	switch {
	case l.by != traffic.ByClient && s.Others:
		return []any{others}
	case l.by == traffic.ByUser:
		return []any{s.User}
	case l.by == traffic.ByHost:
		return []any{s.Host}
	case s.Others:
		return []any{s.Topic, others, "", ""}
	}
	return []any{s.Topic, s.User, s.ClientID, s.Host}
}

func (l clientList) noted() result {
	var noted result = l
	if l.Omitted > 0 {
		noted = resultWithNote{noted, fmt.Sprintf("less busy rows that are not listed: %d", l.Omitted)}
	}
	if len(l.Unknown) > 0 {
		noted = resultWithNote{noted, fmt.Sprintf("the list is incomplete, because these gateways have not reported, or have stopped recently: %v", l.Unknown)}
	}
	return noted
}

// formatRate formats a number per second, with decimals only if it is small.
func formatRate(rate float64) string {
	if rate == 0 || rate >= 10 {
		return strconv.FormatFloat(rate, 'f', 0, 64)
	}
	return strconv.FormatFloat(rate, 'g', 2, 64)
}

func formatByteRate(rate float64) string { return formatSize(int64(math.Ceil(rate))) }
