package resources

import (
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/iggykafka/gateway/internal/util/cgroup"
)

// smallMachine is the memory that the default budgets need at peak load.
const smallMachine = 2304 << 20

// MemoryLimit returns Limits.Memory as a memlimit.Provider, which tells a failed read from no limit.
func MemoryLimit() (uint64, error) {
	if limits := Detect(); limits.SmallMachine {
		return uint64(limits.Memory), nil // #nosec G115 -- positive
	}
	return cgroup.MemoryLimit()
}

// memoryLimit chooses between a cgroup's limit and a machine's memory, each of which is 0 if unknown. A small machine
// counts unless a cgroup keeps the process within it, and a quarter of it is left to the operating system.
func memoryLimit(ofCgroup, machine int64) (limit int64, ofMachine bool) {
	small := 0 < machine && machine < smallMachine
	if small && (ofCgroup == 0 || ofCgroup > machine) {
		return machine / 4 * 3, true
	}
	return ofCgroup, false
}

// CgroupMemory returns the memory limit of this process's cgroup in bytes, or 0 if there is none.
func CgroupMemory() int64 {
	limit, err := cgroup.MemoryLimit()
	if err != nil {
		return 0
	}
	return int64(min(limit, math.MaxInt64)) // #nosec G115 -- bounded
}

// MachineMemory returns the machine's memory in bytes, or 0 if it is unknown. root is the root of the file system.
func MachineMemory(root string) int64 {
	info, _ := os.ReadFile(filepath.Join(root, "proc/meminfo")) // #nosec G304 -- a fixed name, which only Linux has
	for line := range strings.Lines(string(info)) {
		fields := strings.Fields(line)
		if len(fields) != 3 || fields[0] != "MemTotal:" {
			continue
		}
		if kb, err := strconv.ParseInt(fields[1], 10, 50); err == nil && kb > 0 {
			return kb << 10
		}
	}
	return 0
}
