// Package cgroup reads the memory limit of the process's control group.
package cgroup

import (
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/KimMachineGun/automemlimit/memlimit"
	"github.com/prometheus/procfs"
)

// MemoryLimit is a memlimit.Provider. It returns the lower of memory.max, at which the kernel kills the
// process, and memory.high, from which it stalls the process.
func MemoryLimit() (uint64, error) { return lowerLimit(memlimit.FromCgroup, procfs.DefaultMountPoint) }

func lowerLimit(memoryMax memlimit.Provider, proc string) (uint64, error) {
	limit, err := memoryMax()
	for _, dir := range directories(proc) {
		if high := memoryHigh(dir); high < math.MaxUint64 && (err != nil || high < limit) {
			limit, err = high, nil
		}
	}
	return limit, err
}

// memoryHigh returns math.MaxUint64 if a group has no such limit.
func memoryHigh(dir string) uint64 {
	text, _ := os.ReadFile(filepath.Join(dir, "memory.high")) // #nosec G304 -- the kernel names the directory
	high, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64)
	if err != nil {
		return math.MaxUint64
	}
	return high
}

// directories returns the directory of the process's cgroup of version 2, and those of its ancestors that are mounted.
func directories(proc string) (dirs []string) {
	files, err := procfs.NewFS(proc)
	if err != nil {
		return nil
	}
	self, err := files.Self()
	if err != nil {
		return nil
	}
	groups, _ := self.Cgroups() // without them, no limit is known
	mounts, _ := self.MountInfo()
	for _, group := range groups {
		for _, mount := range mounts {
			if group.HierarchyID == 0 && mount.FSType == "cgroup2" {
				dirs = append(dirs, lineage(mount, group.Path)...)
			}
		}
	}
	return dirs
}

// lineage returns the directories of a group and of its ancestors, up to the mount point. It returns none if the group
// is outside the mounted part of the hierarchy.
func lineage(mount *procfs.MountInfo, group string) (dirs []string) {
	below, err := filepath.Rel(mount.Root, group)
	if err != nil || !filepath.IsLocal(below) {
		return nil
	}
	for ; below != "."; below = filepath.Dir(below) {
		dirs = append(dirs, filepath.Join(mount.MountPoint, below))
	}
	return append(dirs, mount.MountPoint)
}
