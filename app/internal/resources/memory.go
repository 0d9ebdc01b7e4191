package resources

import (
	"math"
	"path/filepath"

	"github.com/prometheus/procfs"

	"github.com/iggykafka/gateway/internal/util/cgroup"
)

// smallMachine is the memory that the default budgets need at peak load. A machine with less counts as small.
const smallMachine = 2304 << 20

// MemoryLimit returns Limits.Memory in the form of a memlimit.Provider. Unlike Detect, it returns an error if the
// cgroup's limit cannot be read.
func MemoryLimit() (uint64, error) {
	if limits := Detect(); limits.SmallMachine {
		return uint64(limits.Memory), nil // #nosec G115 -- positive
	}
	return cgroup.MemoryLimit()
}

// memoryLimit returns the memory that the process should stay within, or 0 for no limit. Each argument is 0 if it is
// unknown. The result is the cgroup's limit, unless the machine is small and no cgroup keeps the process within its
// memory. It is then three quarters of that memory, which leaves a quarter to the operating system.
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
	proc, err := procfs.NewFS(filepath.Join(root, "proc"))
	if err != nil {
		return 0
	}
	info, err := proc.Meminfo()
	if err != nil || info.MemTotalBytes == nil {
		return 0
	}
	return int64(min(*info.MemTotalBytes, math.MaxInt64)) // #nosec G115 -- bounded
}
