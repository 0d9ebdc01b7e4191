package main

import (
	"context"
	"strings"
	"syscall"
	"time"

	"github.com/prometheus/procfs"
)

// usage is what a part of a measurement took.
type usage struct {
	elapsed  time.Duration
	client   time.Duration            // CPU time of this program
	servers  map[string]time.Duration // CPU time of the target's local processes, by role
	wire     int64                    // TCP payload between clients and the target, in both directions; 0 if unknown
	requests iggyRequestCounts
}

// The roles of a target's processes, as figures name them.
const serverRole, iggyRole = "server", "Iggy"

// meter measures usage from its start.
type meter struct {
	target   *target
	start    time.Time
	client   time.Duration
	servers  map[string]time.Duration
	before   traffic
	requests iggyRequestCounts
}

// traffic is the number of bytes that each open connection has sent and received, by socket cookie.
type traffic map[uint64]int64

func (t *target) startMeter() meter {
	return meter{target: t, requests: t.countIggyRequests(), before: trafficTo(t.port()), servers: t.cpuByRole(), client: ownCPU(), start: time.Now()}
}

// read returns the usage so far. Call it before the clients close their connections.
func (m meter) read() usage {
	u := usage{elapsed: time.Since(m.start), client: ownCPU() - m.client, servers: m.target.cpuSince(m.servers)}
	for socket, bytes := range trafficTo(m.target.port()) {
		u.wire += bytes - m.before[socket]
	}
	u.requests = m.target.countIggyRequests().since(m.requests)
	return u
}

// putServerCPU reports the CPU time of each process, in seconds multiplied by scale.
func (u usage) putServerCPU(label, unit string, scale float64, put sink) {
	for _, role := range []string{serverRole, iggyRole} {
		if cpu, ok := u.servers[role]; ok {
			put(label+" "+role+" CPU", unit, cpu.Seconds()*scale)
		}
	}
}

// putPerMB reports the throughput and the CPU time for so many bytes of record values.
// On one machine, the clients' CPU time takes as much from the throughput as the server's.
func (u usage) putPerMB(label string, bytes int64, put sink) {
	mb := float64(bytes) / 1e6
	put(label, "MB/s", mb/u.elapsed.Seconds())
	u.putServerCPU(label, "ms/MB", 1e3/mb, put)
	put(label+" client CPU", "ms/MB", u.client.Seconds()*1e3/mb)
	u.requests.put(label, 1, put)
}

// cpu returns the CPU time that the server has used so far.
func (t *target) cpu() time.Duration { return processCPU(t.pid) }

func (t *target) cpuByRole() map[string]time.Duration {
	used := map[string]time.Duration{}
	for role, pid := range map[string]int{serverRole: t.pid, iggyRole: t.iggyPID} {
		if pid != 0 {
			used[role] = processCPU(pid)
		}
	}
	return used
}

func (t *target) cpuSince(before map[string]time.Duration) map[string]time.Duration {
	used := t.cpuByRole()
	for role := range used {
		used[role] -= before[role]
	}
	return used
}

// jitCPU returns the CPU time that the present compiler threads of a JVM have used, and 0 for other servers.
func (t *target) jitCPU() (used time.Duration) {
	threads, _ := procfs.AllThreads(t.pid)
	for _, thread := range threads {
		name, _ := thread.Comm()
		if !strings.Contains(name, "CompilerThre") { // the kernel shortens the name
			continue
		}
		stat, _ := thread.Schedstat()                  // the thread may have ended
		used += time.Duration(stat.RunningNanoseconds) // #nosec G115 -- less than 292 years
	}
	return used
}

// ownCPU returns the CPU time that this program has used so far.
func ownCPU() time.Duration {
	var used syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &used) != nil {
		return 0
	}
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}

// awaitIdle waits until the target's processes use less than a fifth of a core, so that work left
// over from creating or deleting partitions is not measured. It gives up after half a minute.
func (t *target) awaitIdle(ctx context.Context) {
	const window, limit = 50 * time.Millisecond, 30 * time.Second
	used := func() time.Duration { return t.cpu() + processCPU(t.iggyPID) }
	for begin := time.Now(); (t.pid != 0 || t.iggyPID != 0) && time.Since(begin) < limit; {
		if before := used(); !wait(ctx, window) || used()-before < window/5 {
			return
		}
	}
}
