package app

import (
	"github.com/dustin/go-humanize"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/admin"
	"github.com/iggykafka/gateway/core/backend/chosen"
	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/internal/schemas/registry"
)

// This file fits the loaded configuration to the process's limits on open files and memory, which
// are in l.limits. l.origin records where each configuration key was set, and omits unset keys.

// processFiles is the number of descriptors reserved for the standard streams, the
// runtime, name lookups, certificate files and the like.
const processFiles = 32

// descriptors is the number of file descriptors allotted to each purpose.
type descriptors struct {
	connections int // max_connections
	segments    int // storage.open_files; 0 with other backends
	reserved    int // everything else
}

// wantedDescriptors returns the most descriptors that a gateway with this configuration can use.
func (c Config) wantedDescriptors() descriptors {
	d := descriptors{connections: c.Server.MaxConnections, reserved: processFiles + len(c.Server.All())}
	if c.Admin.Listen != "" {
		d.reserved += admin.MaxConnections
	}
	if c.Registry.Listen != "" {
		d.reserved += registry.MaxConnections
	}
	switch chosen.Choice(c.Storage.Backend) {
	case chosen.Embedded:
		d.segments = c.Storage.OpenFiles
		d.reserved += embedded.ReservedFiles
	case chosen.Iggy:
		pools := c.Iggy.Connections
		d.reserved += pools.Send + pools.Poll + pools.Admin + c.SASL.Iggy.MaxLogins
	}
	return d
}

// fitTo lowers d.connections and d.segments until all descriptors fit the limit on open files, so
// that neither can starve the other. A limit of 0 changes nothing. If the user has changed one of
// the two, it is kept, provided that it leaves enough for the other. Otherwise segment files get a
// quarter of the available descriptors, or more if connections do not need them.
func (d descriptors) fitTo(limit int) descriptors {
	// Reserve at most half of the limit. The reserved descriptors are rarely all in use at once.
	available := limit - min(d.reserved, limit/2)
	if limit == 0 || d.connections <= available-d.segments {
		return d
	}
	defaults := DefaultConfig()
	minSegments := min(d.segments, embedded.MinOpenFiles)
	forSegments := max(available-d.connections, available/4, minSegments)
	switch {
	case d.segments != defaults.Storage.OpenFiles && d.segments <= available/4*3:
		forSegments = d.segments
	case d.connections != defaults.Server.MaxConnections && d.connections <= available-minSegments:
		forSegments = available - d.connections
	}
	d.segments = min(d.segments, forSegments)
	d.connections = min(d.connections, max(1, available-d.segments))
	return d
}

// forBackups returns the number of descriptors that a backup may use: those that nothing else needs, or
// else a few of the reserved ones.
func (d descriptors) forBackups(limit int) int {
	const atLeast = 16
	return max(limit-d.connections-d.segments-d.reserved, atLeast)
}

// fittedToFileLimit returns the configuration, fitted to the limit on open files.
func (l loaded) fittedToFileLimit() Config {
	c := l.Config
	d := c.wantedDescriptors().fitTo(l.limits.OpenFiles)
	c.Server.MaxConnections = d.connections
	if d.segments > 0 {
		c.Storage.OpenFiles = d.segments
	}
	return c
}

// fitMemoryBudget lowers the default memory_budget to half of the process's memory limit, but not below what the
// largest request and the largest Fetch response need. With the memory backend, records take half of the limit, so
// the budget gets a quarter. The default value is lowered even if the user has set it, as a copy of the example does.
func (l *loaded) fitMemoryBudget() {
	if l.Server.MemoryBudget != DefaultConfig().Server.MemoryBudget || l.limits.Memory == 0 {
		return
	}
	share := l.limits.Memory / 2
	if l.Storage.Backend == string(chosen.Memory) {
		share /= 2
	}
	budget := max(share, l.minMemoryBudget())
	if budget < l.Server.MemoryBudget {
		l.Server.MemoryBudget = budget
		l.origin["memory_budget"] = "default for " + l.describeMemoryLimit()
	}
}

func (l loaded) describeMemoryLimit() string {
	size := humanize.IBytes(uint64(l.limits.Memory)) // #nosec G115 -- positive
	if l.limits.SmallMachine {
		return size + ", three quarters of this machine's memory"
	}
	return "a cgroup memory limit of " + size
}

// minMemoryBudget is the lowest valid memory_budget.
func (c Config) minMemoryBudget() int64 {
	return max(int64(c.Server.MaxFrameSize)+c.Server.RequestMemory, c.maxFetchMemory())
}

// maxFetchMemory is the memory that the largest Fetch response needs. It holds its records
// twice: as read and as encoded.
func (c Config) maxFetchMemory() int64 {
	return 2 * min(int64(c.Fetch.MaxBytes), int64(c.Server.MaxFrameSize))
}

// logLimits logs how the limits of the process affect the configuration.
func (l loaded) logLimits(log *zap.Logger) {
	wanted := l.wantedDescriptors()
	if got := wanted.fitTo(l.limits.OpenFiles); got != wanted {
		fields := []zap.Field{
			zap.Int("limit", l.limits.OpenFiles), zap.Int("needed", wanted.connections+wanted.segments+wanted.reserved),
			zap.Int("max_connections", got.connections),
		}
		if got.segments > 0 {
			fields = append(fields, zap.Int("storage.open_files", got.segments))
		}
		log.Warn("settings were lowered to fit the limit on open files; raise it (ulimit -n, LimitNOFILE=)", fields...)
	}
	if l.limits.Memory > 0 && l.Server.MemoryBudget > l.limits.Memory/2 {
		log.Warn("memory_budget is more than half of "+l.describeMemoryLimit()+", so a load peak may get the gateway killed; "+
			"give it more memory, or lower memory_budget, max_frame_size and request_memory",
			zap.Int64("limit", l.limits.Memory), zap.Int64("memory_budget", l.Server.MemoryBudget))
	}
}
