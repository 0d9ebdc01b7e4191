package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app/cli"
	"github.com/iggykafka/gateway/internal/util/network"
)

// maxTimestampSkew is how far in the future a record's timestamp may be, since clocks differ a
// little.
const maxTimestampSkew = time.Minute

// clients connects as a Kafka client, and checks the cluster as clients see it. s.Local is set if
// the gateway is on this machine, in which case s also describes its configuration.
func (s Setup) clients(ctx context.Context) []Finding {
	ctx, cancel := context.WithTimeout(ctx, 6*requestTimeout) // shared by all the requests below
	defer cancel()
	client, err := cli.Connect(ctx, s.Bootstrap, s.Connection)
	if err != nil {
		var u *cli.Unreachable
		if errors.As(err, &u) {
			// found builds a Finding from the check's name, a status, the problem and its remedy.
			return []Finding{found("reachable", Fail, u.What(), u.Advice)}
		}
		return []Finding{found("reachable", Fail, err.Error(), "correct the connection flags")}
	}
	defer client.Close()
	meta, err := metadata(ctx, client)
	if err != nil {
		return []Finding{found("reachable", Fail, "the cluster does not answer Metadata: "+err.Error(), "look at its log")}
	}
	findings := []Finding{ok("reachable", "%s answers; cluster %s, %s", english.WordSeries(s.Bootstrap, "or"), *meta.ClusterID, english.Plural(len(meta.Topics), "topic", ""))}
	// Check concurrently, so that unreachable gateways do not use up the timeout for the others.
	advertised := make([]Finding, len(meta.Brokers))
	var checks sync.WaitGroup
	for i, broker := range meta.Brokers {
		checks.Go(func() { advertised[i] = s.advertised(ctx, *meta.ClusterID, broker) })
	}
	checks.Wait()
	var reachable []kmsg.MetadataResponseBroker
	for i, broker := range meta.Brokers {
		if advertised[i].Status != Fail {
			reachable = append(reachable, broker)
		}
	}
	findings = slices.Concat(findings, advertised, sharedAddresses(meta.Brokers), leaders(meta), s.problems(ctx, client, reachable), s.replica(ctx, client))
	admin := kadm.NewClient(client)
	usesIggy := s.Local && s.Storage == "iggy"
	if s.wouldBeDenied() {
		findings = append(findings, disksNotChecked)
	} else {
		all, err := admin.DescribeAllLogDirs(ctx, kadm.TopicsSet{})
		findings = append(findings, disks(all, err)...)
		// A remote gateway's backend is recognized by the names of its log directories.
		all.Each(func(dir kadm.DescribedLogDir) { usesIggy = usesIggy || onIggy(dir.Dir) })
	}
	if usesIggy {
		// Warn about topics that set flush.messages or flush.ms, which Iggy may not honor.
		findings = append(findings, flushOnIggy(ctx, admin, slices.DeleteFunc(names(meta), s.isStateTopic))...)
	} else {
		findings = append(findings, s.sizeLimit(ctx, admin)...)
	}
	return slices.Concat(findings, futureTimestamps(ctx, admin, names(meta)), unparsedSchemas(ctx, client, names(meta)))
}

// metadata sends a Metadata request to the bootstrap addresses. It avoids the advertised addresses,
// because they have not been checked yet.
func metadata(ctx context.Context, client *kgo.Client) (meta *kmsg.MetadataResponse, err error) {
	for _, seed := range client.SeedBrokers() {
		var response kmsg.Response
		if response, err = seed.RetriableRequest(ctx, kmsg.NewPtrMetadataRequest()); err == nil {
			meta = response.(*kmsg.MetadataResponse)
			if meta.ClusterID == nil {
				meta.ClusterID = kmsg.StringPtr("without an id")
			}
			return meta, nil
		}
	}
	return nil, err
}

// names returns the names of the topics that are not internal.
func names(meta *kmsg.MetadataResponse) (topics []string) {
	for _, topic := range meta.Topics {
		if topic.Topic != nil && !topic.IsInternal {
			topics = append(topics, *topic.Topic)
		}
	}
	return topics
}

// advertised checks that a broker's advertised address leads to the same cluster.
func (s Setup) advertised(ctx context.Context, cluster string, broker kmsg.MetadataResponseBroker) Finding {
	const check, remedy = "advertised", "set advertise to a host:port that every client can reach"
	address := brokerAddress(broker)
	ip, _ := netip.ParseAddr(broker.Host) // the zero Addr for a host name
	if ip.IsUnspecified() {
		return found(check, Fail, fmt.Sprintf("clients are sent to %s, which is not a usable address", address), remedy)
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	client, err := cli.Connect(ctx, []string{address}, s.Connection)
	if err != nil {
		return found(check, Fail, fmt.Sprintf("clients are sent to %s, but %v", address, err), remedy)
	}
	defer client.Close()
	reached, err := kadm.NewClient(client).BrokerMetadata(ctx)
	switch {
	case err != nil:
		return found(check, Fail, fmt.Sprintf("clients are sent to %s, which does not answer Metadata: %v", address, err), remedy)
	case reached.Cluster != cluster:
		return found(check, Fail, fmt.Sprintf("clients are sent to %s, where another cluster answers, %s", address, reached.Cluster), remedy)
	// listenerFor returns the configured listener that doctor connects to.
	case s.Local && network.Loopback(broker.Host) && !network.Loopback(host(s.listenerFor().Listen)):
		return found(check, Warn, fmt.Sprintf("the gateway listens on %s but sends clients to %s, which other machines cannot reach", s.listenerFor().Listen, address), remedy)
	}
	return ok(check, "clients are sent to %s, which leads back here", address)
}

// disksNotChecked is the finding for a user who is not authorized to describe log directories.
var disksNotChecked = found("disk", Note, "free disk space was not checked, because this user may not DESCRIBE the cluster",
	"authenticate as a user with that permission; doctor --help lists the flags")

// wouldBeDenied reports whether a request that needs a permission is certain to be denied, because
// doctor is unauthenticated and the authorizer grants such clients nothing. Sending it would only
// add a denial to the audit log.
func (s Setup) wouldBeDenied() bool {
	c := s.Connection
	anonymous := c.User == "" && c.TokenFile == "" && c.Certificate == "" && c.CommandConfig == ""
	// Strangers is set if the authorizer may grant unauthenticated clients some access.
	return s.Local && s.Authorizer && !s.Strangers && anonymous
}

// uncheckedListeners lists the listeners other than the checked one. Each may need different TLS or
// SASL settings, and doctor has only one set. They are known to be open, because a gateway does not
// start unless it can bind all its listeners.
func (s Setup) uncheckedListeners(checked Listener) []Finding {
	var unchecked []string
	for _, l := range s.Listeners {
		if l.Key != checked.Key {
			unchecked = append(unchecked, fmt.Sprintf("%s (%s, %s)", l.Listen, l.Key, l.Protocol))
		}
	}
	if unchecked == nil {
		return nil
	}
	return []Finding{found("reachable", Note, fmt.Sprintf("only %s (%s) was checked, not %s", checked.Listen, checked.Key, strings.Join(unchecked, ", ")),
		"check the others with --bootstrap and flags such as --ca and --user")}
}

// checkPortOnly checks only that a listener accepts TCP connections. It is used if doctor has no
// connection flags and every listener requires TLS or SASL. A Kafka request would then reveal
// nothing, and would add a failure to the audit log.
func (s Setup) checkPortOnly(ctx context.Context, listener Listener) Finding {
	const check = "reachable"
	dialer := net.Dialer{Timeout: requestTimeout}
	conn, err := dialer.DialContext(ctx, "tcp", localAddress(listener.Listen))
	if err != nil {
		return found(check, Fail, fmt.Sprintf("nothing listens on %s (%s): %v", listener.Listen, listener.Key, cause(err)), "start the gateway; if it is running, see its log")
	}
	_ = conn.Close()
	var flags []string
	if listener.Encrypted() {
		flags = append(flags, "--ca FILE")
	}
	if listener.usesSASL() {
		flags = append(flags, "--user NAME --password-file FILE")
	}
	return found(check, Note, fmt.Sprintf("%s (%s) is open but was not checked, because its protocol %s needs more flags", listener.Listen, listener.Key, listener.Protocol),
		fmt.Sprintf("check it at its advertised address %s with %s", listener.advertisedAddress(), strings.Join(flags, " ")))
}

// cause returns the operating system's error for a failed connection.
func cause(err error) error {
	if op := (*net.OpError)(nil); errors.As(err, &op) {
		return op.Err
	}
	return err
}

// unusableStorage reports the error of a log directory. It leaves out Kafka's description of the
// error, which blames the disk even if the cause is an unreachable Iggy server.
func unusableStorage(dir kadm.DescribedLogDir) Finding {
	cause := dir.Err.Error()
	if code, is := errors.AsType[*kerr.Error](dir.Err); is {
		cause = code.Message
	}
	return found("disk", Fail, fmt.Sprintf("node %d cannot use %s: %s", dir.Broker, cmp.Or(dir.Dir, "its storage"), cause),
		"look at the node's log; its Iggy server may be unreachable, or its disk may have failed")
}

// disks checks the free disk space of each log directory for which the cluster reports it.
func disks(all kadm.DescribedAllLogDirs, err error) (findings []Finding) {
	if errors.As(err, new(*kadm.AuthError)) {
		return []Finding{disksNotChecked}
	}
	if err != nil {
		return []Finding{found("disk", Note, "the cluster does not report its free disk space: "+err.Error(), "")}
	}
	all.Each(func(dir kadm.DescribedLogDir) {
		if dir.Err != nil {
			findings = append(findings, unusableStorage(dir))
			return
		}
		if dir.TotalBytes <= 0 || dir.UsableBytes < 0 {
			return
		}
		text := fmt.Sprintf("%s of node %d: %s of %s left", dir.Dir, dir.Broker, humanize.IBytes(uint64(dir.UsableBytes)), humanize.IBytes(uint64(dir.TotalBytes)))
		remedy := "free space, lower retention.ms or retention.bytes, or move " + dataLocation(dir.Dir) + " to a larger disk"
		switch freeFraction := float64(dir.UsableBytes) / float64(dir.TotalBytes); {
		case freeFraction < 0.02:
			findings = append(findings, found("disk", Fail, text, remedy))
		case freeFraction < 0.10:
			findings = append(findings, found("disk", Warn, text, remedy))
		default:
			findings = append(findings, ok("disk", "%s", text))
		}
	})
	return findings
}

// dataLocation names the directory that holds a log directory's data. With Iggy, that is the
// server's data directory, and storage.dir is ignored.
func dataLocation(dir string) string {
	if onIggy(dir) {
		return "the Iggy server's data directory"
	}
	return "storage.dir"
}

// onIggy reports whether a log directory is an Iggy stream.
func onIggy(dir string) bool { return strings.HasPrefix(dir, "iggy://") }

// futureTimestamps checks for records with timestamps in the future, which break time-based
// retention and lookups by time.
func futureTimestamps(ctx context.Context, admin *kadm.Client, topics []string) []Finding {
	const check = "timestamps"
	if len(topics) == 0 {
		return nil
	}
	listed, err := admin.ListMaxTimestampOffsets(ctx, topics...)
	if err != nil {
		return []Finding{found(check, Note, "the cluster does not report the newest timestamps: "+err.Error(), "")}
	}
	var newest kadm.ListedOffset
	listed.Each(func(l kadm.ListedOffset) {
		if l.Err == nil && l.Timestamp > newest.Timestamp {
			newest = l
		}
	})
	if ahead := time.Until(time.UnixMilli(newest.Timestamp)); ahead > maxTimestampSkew {
		return []Finding{found(check, Warn,
			fmt.Sprintf("the record at offset %d of %s/%d is from %s, %s in the future: a producer's clock, or this one, is wrong",
				newest.Offset, newest.Topic, newest.Partition, time.UnixMilli(newest.Timestamp).UTC().Format(time.RFC3339), ahead.Round(time.Second)),
			"set the producers' clocks by NTP; message.timestamp.type=LogAppendTime takes the cluster's time instead")}
	}
	return []Finding{ok(check, "no record is from the future")}
}

func host(address string) string {
	h, _, _ := net.SplitHostPort(address)
	return h
}

// localAddress returns the address at which this machine can connect to one of its own listeners.
func localAddress(listen string) string {
	host, port, err := net.SplitHostPort(listen)
	if err != nil {
		return listen
	}
	if network.Wildcard(host) {
		host = "127.0.0.1"
	}
	return net.JoinHostPort(host, port)
}
