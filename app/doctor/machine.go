package doctor

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/iggykafka/gateway/app/internal/resources"
)

const (
	// spareFiles is the default for Setup.OtherFiles: the file descriptors that a gateway needs for
	// log segments, metadata files and backend connections, besides those of client connections.
	spareFiles = 4096
	// maxClockSkew is the tolerated difference between two clocks. HTTP dates have only whole seconds.
	maxClockSkew = 3 * time.Second
)

// storage checks for settings that can lose data.
func (s Setup) storage(ctx context.Context) (findings []Finding) {
	const check = "storage"
	switch s.Storage {
	case "memory":
		findings = append(findings, found(check, Warn, "all data is in memory, and is lost when the gateway stops",
			"set storage.backend to embedded or iggy for data that matters"))
	case "embedded":
		if s.Sync {
			findings = append(findings, ok(check, "acknowledged records survive a crash and a power failure"))
		} else {
			findings = append(findings, found(check, Note, "acknowledged records survive a crash of the gateway, but not always a power failure (as with a single Kafka broker)",
				"set storage.sync to true where that matters; producing gets slower"))
		}
	}
	if s.Backend != nil { // a function that checks the storage server's own settings
		findings = append(findings, s.Backend(ctx)...)
	}
	// Forgets is set if groups.coordinator is "memory", which does not keep empty groups.
	if s.Forgets {
		findings = append(findings, found("groups", Note, "a group is deleted when its last member leaves, so tools do not list stopped groups; committed offsets are kept",
			"set groups.coordinator to durable to keep groups, as Kafka does"))
	}
	return findings
}

// machine compares this machine's limits on open files and memory with the configuration.
func (s Setup) machine() (findings []Finding) {
	if files := resources.OpenFiles(); files > 0 {
		if need := uint64(s.MaxConnections) + uint64(cmp.Or(s.OtherFiles, spareFiles)); uint64(files) < need {
			findings = append(findings, found("open files", Warn,
				fmt.Sprintf("a process here may open %d files, too few for max_connections (%d) and the store: the gateway lowers its limits to fit", files, s.MaxConnections),
				fmt.Sprintf("raise the limit to %d (ulimit -n, LimitNOFILE=), or lower max_connections", need)))
		} else {
			findings = append(findings, ok("open files", "%d allowed, enough for %d connections", files, s.MaxConnections))
		}
	}
	if memory, known := AvailableMemory(); known && s.Memory > 0 {
		text := fmt.Sprintf("the memory budgets total %s, and %s is available", humanize.IBytes(uint64(s.Memory)), humanize.IBytes(memory))
		if uint64(s.Memory) > memory/4*3 {
			findings = append(findings, found("memory", Warn, text, "lower memory_budget and groups.memory_budget, or give the gateway more memory"))
		} else {
			findings = append(findings, ok("memory", "%s: the budgets themselves fit (--production also checks the room for peak load)", text))
		}
	}
	return findings
}

// AvailableMemory returns the memory that this process may use, if that is known.
func AvailableMemory() (bytes uint64, known bool) { return memoryOf("/", resources.CgroupMemory()) }

// memoryOf returns the memory that a process may use: the smaller of the machine's memory and the
// cgroup limit (0: none). root is the root of the file system.
func memoryOf(root string, cgroup int64) (bytes uint64, known bool) {
	memory := resources.MachineMemory(root)
	if memory == 0 || 0 < cgroup && cgroup < memory {
		memory = cgroup
	}
	return uint64(memory), memory > 0 // #nosec G115 -- not negative
}

// clock compares this machine's clock with the Date header of the gateway's admin listener.
func (s Setup) clock(ctx context.Context) []Finding {
	const check = "clock"
	if s.Admin == "" {
		return []Finding{found(check, Note, "there is no admin listener to ask for the gateway's time", "")}
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	response, err := s.probe(ctx, "/livez") // an HTTP GET to the admin listener
	if err != nil {
		return []Finding{found(check, Note, "the admin listener does not answer, so clocks cannot be compared: "+err.Error(), "")}
	}
	defer response.Body.Close()
	gatewayTime, err := http.ParseTime(response.Header.Get("Date"))
	if err != nil {
		return []Finding{found(check, Note, "the admin listener does not report its time", "")}
	}
	if skew := time.Since(gatewayTime); skew.Abs() > maxClockSkew {
		return []Finding{found(check, Warn, fmt.Sprintf("this machine's clock and the gateway's are %s apart", skew.Abs().Round(time.Second)),
			"set both by NTP: retention, timestamps and expiry follow the gateway's")}
	}
	return []Finding{ok(check, "this machine's clock and the gateway's agree")}
}
