// Package resources reports the limits that the operating system puts on this process.
package resources

// Limits are the limits of a process. Zero means unlimited or unknown.
type Limits struct {
	OpenFiles int
	Memory    int64 // bytes
	// SmallMachine is set if Memory is a part of the machine's memory, and not the limit of a cgroup.
	SmallMachine bool
}

// Detect returns the limits of this process.
func Detect() Limits {
	limits := Limits{OpenFiles: OpenFiles()}
	limits.Memory, limits.SmallMachine = memoryLimit(CgroupMemory(), MachineMemory("/"))
	return limits
}
