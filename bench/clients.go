package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"strings"
	"time"
)

const clientsCommand = "clients"

// clientLoad is a value of -only for the command clients.
type clientLoad struct {
	name string
	// sizes are the numbers of clients, or of whatever else the load has many. Two of them show how its cost grows.
	// The larger comes first, because it warms a JVM up sooner.
	sizes   []int
	prepare prepareLoad
}

// prepareLoad sets a load up on one server, and returns its operations.
type prepareLoad func(s *site, size int) ([]operation, error)

// scaledSizes omits a size that a small factor makes equal to the one before it, because both would have one row.
func (l clientLoad) scaledSizes(factor float64) (sizes []int) {
	for _, size := range l.sizes {
		sizes = append(sizes, max(1, int(float64(size)*factor)))
	}
	return slices.Compact(sizes)
}

var clientLoads = []clientLoad{
	{"produce", []int{500, 50}, smallProduces},
	{"produce-light", []int{50}, atLightRate(smallProduces)},
	{"acls", []int{5000}, producesWithACLs},
	{"quotas", []int{50}, producesWithQuotas},
	{"codecs", []int{150}, compressedProduces},
	{"connect", []int{4}, shortConnections},
	{"commit", []int{1000, 100}, groupMembers},
	{"commit-light", []int{1000}, atLightRate(groupMembers)},
	{"commit-wide", []int{500}, wideCommits},
	{"crowd", []int{1100}, refusedSessions},
	{"micro", []int{200, 20}, servicePairs},
	{"fanout", []int{500, 50}, fanOut},
	{"wide", []int{500}, wideConsumer},
	{"share", []int{500, 50}, waitingShareMembers},
	{"share-busy", []int{50}, busyShareMembers},
	{"eos", []int{50, 5}, transactionalCopies},
	{"aborted", []int{1000}, abortedReads},
	{"topics", []int{3}, topicChurn},
	{"monitor", []int{1000}, monitoring},
}

// lightRate is the number of requests per second that the light loads send.
const lightRate = 1500

// atLightRate returns a load with the same operations at lightRate. The server's threads then sleep
// between requests, so each request costs more than at saturation.
func atLightRate(prepare prepareLoad) prepareLoad {
	return func(s *site, size int) ([]operation, error) {
		operations, err := prepare(s, size)
		for i := range operations {
			operations[i].name += fmt.Sprintf(", %d a second", lightRate)
			operations[i].rate = lightRate
		}
		return operations, err
	}
}

// clientsRun measures the CPU time that servers take for the operations of many clients that each do little.
type clientsRun struct {
	formatsRun
	scale    float64
	jitLimit time.Duration
}

func runClients(ctx context.Context, args []string, out io.Writer) error {
	var d clientsRun
	d.servers = []string{embeddedName, baselineEmbeddedName}
	d.gatewayFlags = []string{"--groups.coordinator=durable", "--authorization.authorizer=acls", "--authorization.allow_if_no_acl=true"}
	var loads []string
	for _, load := range clientLoads {
		loads = append(loads, load.name)
	}
	flags := flag.NewFlagSet("bench "+clientsCommand, flag.ContinueOnError)
	iggy, kafka := d.addServerFlags(flags, gatewayServers)
	flags.Func("only", "comma-separated loads: "+strings.Join(loads, ", ")+" (default all)", oneOrMore(&d.only, setOf(loads)))
	flags.IntVar(&d.rounds, "rounds", 3, roundsHelp)
	flags.DurationVar(&d.duration, "duration", time.Second, "duration of a round; one of a light load lasts five times as long")
	flags.DurationVar(&d.jitLimit, "jit", 20*time.Second, "longest warm-up of each operation while Kafka's JIT compiler is busy")
	flags.Float64Var(&d.scale, "scale", 1, "factor for the size of each load")
	switch err := flags.Parse(args); {
	case errors.Is(err, flag.ErrHelp):
		return nil
	case err != nil:
		return err
	case d.gateway == "" || flags.NArg() > 0:
		return errors.New("clients requires -gateway, and takes no addresses")
	case *iggy == "" && slices.ContainsFunc(d.servers, usesIggy):
		return errors.New("these servers require -iggy")
	case d.rounds < 1 || d.duration <= 0 || d.scale <= 0 || math.IsNaN(d.scale):
		return errors.New("-rounds, -duration and -scale must be positive")
	}
	login, err := d.production.login()
	if err != nil {
		return err
	}
	if *kafka != "" {
		if d.kafka, err = newTarget(kafkaName, *kafka, "", login); err != nil {
			return err
		}
		d.kafka.find()
	}
	if slices.ContainsFunc(d.servers, usesIggy) {
		if d.iggy, err = startIggy(ctx, *iggy); err != nil {
			return err
		}
		defer d.iggy.stop()
	}
	rep := newReport(nil, d.rounds)
	defer d.printFormats(out, rep)
	return d.withServers(ctx, func(targets []*target) error { return d.measureAll(ctx, targets, rep) })
}

func (d clientsRun) measureAll(ctx context.Context, targets []*target, rep *report) error {
	for _, t := range targets {
		if t.cpu() == 0 {
			return fmt.Errorf("cannot read the CPU time of %s: that requires Linux, and a server on this machine", t.name)
		}
	}
	rep.rounds = fairRounds(d.rounds, targets)
	for _, load := range clientLoads {
		if d.only != nil && !slices.Contains(d.only, load.name) {
			continue
		}
		begin := time.Now()
		for _, size := range load.scaledSizes(d.scale) {
			if err := d.measureLoad(ctx, load, size, targets, rep); err != nil {
				return fmt.Errorf("%s: %w", load.name, err)
			}
		}
		fmt.Fprintf(os.Stderr, "%s: %.1f s\n", load.name, time.Since(begin).Seconds())
	}
	return nil
}

// measureLoad prepares a load on all targets first, so that the rounds can alternate between them.
func (d clientsRun) measureLoad(ctx context.Context, load clientLoad, size int, targets []*target, rep *report) error {
	operations := map[*target][]operation{}
	for _, t := range targets {
		s, err := newSite(ctx, t)
		if err != nil {
			return err
		}
		defer s.close()
		if operations[t], err = load.prepare(s, size); err != nil {
			return fmt.Errorf("prepare %s: %w", t.name, err)
		}
	}
	for i := range operations[targets[0]] {
		for _, t := range targets {
			if err := d.warmUp(ctx, t, operations[t][i]); err != nil {
				return err
			}
		}
		for round := range rep.rounds {
			for _, t := range inTurn(targets, round) {
				if _, err := d.measure(ctx, t, operations[t][i], rep.sink(t)); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// warmUp runs the unreported rounds of an operation.
func (d clientsRun) warmUp(ctx context.Context, t *target, o operation) error {
	// At a light rate, a JVM would take minutes to compile the code of the operation.
	saturated := o
	saturated.rate = 0
	err := d.repeatUntilCompiled(ctx, t, saturated)
	if err != nil || o.rate == 0 {
		return err
	}
	// The background work that saturation has left must not count for the few operations of a light round.
	t.awaitIdle(ctx)
	_, err = d.measure(ctx, t, o, discard(t))
	return err
}

// repeatUntilCompiled runs one unreported round, and more while a JIT compiler is busy.
func (d clientsRun) repeatUntilCompiled(ctx context.Context, t *target, o operation) error {
	const restingShare = 0.05
	if t.jitCPU() > 0 {
		d.duration = max(d.duration, time.Second) // a shorter round could fall between two compilations
	}
	for begin := time.Now(); ; {
		jitShare, err := d.measure(ctx, t, o, discard(t))
		if err != nil || jitShare < restingShare || time.Since(begin) > d.jitLimit {
			return err
		}
	}
}

// measure runs one round. It leaves out the CPU time of a JIT compiler, and returns its share.
func (d clientsRun) measure(ctx context.Context, t *target, o operation, put sink) (jitShare float64, _ error) {
	jitBefore, before := t.jitCPU(), t.cpuByRole()
	begin := time.Now()
	count, err := o.repeat(ctx, d.duration)
	if err != nil {
		return 0, fmt.Errorf("%s against %s: %w", o.name, t.name, err)
	}
	elapsed := time.Since(begin)
	used := usage{servers: t.cpuSince(before)}
	jit := max(0, t.jitCPU()-jitBefore)
	jitShare = jit.Seconds() / used.servers[serverRole].Seconds()
	used.servers[serverRole] -= jit
	used.putServerCPU(o.name+",", "µs", 1e6/float64(count), put)
	if jitBefore > 0 {
		put(o.name+", JIT left out", "%", 100*jitShare)
	}
	// A server that falls short of the rate was saturated, so its CPU time is not that of a light load.
	if o.rate > 0 {
		put(o.name+", reached", "1/s", float64(count)/elapsed.Seconds())
	}
	return jitShare, nil
}
