package resources

import (
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/prometheus/procfs"
)

// Mount is a mounted file system.
type Mount struct {
	Point string
	// Type is the name that mount(8) uses, such as xfs.
	Type string
	// Options are those of the file system. One without a value maps to "".
	Options map[string]string
}

// unescapePath reverses the escapes of /proc/self/mountinfo.
var unescapePath = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

// MountOf returns the file system that holds a path. It works only on Linux.
func MountOf(path string) (Mount, error) {
	file, err := os.Open(path) // #nosec G304 -- the operator's own setting
	if err != nil {
		return Mount{}, err
	}
	defer file.Close()
	// Unlike a comparison of paths, the open file's mount ID is right for links and stacked mounts.
	self, err := procfs.Self()
	if err != nil {
		return Mount{}, err
	}
	info, err := self.FDInfo(fmt.Sprint(file.Fd()))
	if err != nil {
		return Mount{}, err
	}
	mounts, err := self.MountInfo()
	if err != nil {
		return Mount{}, err
	}
	for _, m := range mounts {
		if strconv.Itoa(m.MountID) == info.MntID {
			return Mount{Point: unescapePath.Replace(m.MountPoint), Type: m.FSType, Options: m.SuperOptions}, nil
		}
	}
	return Mount{}, fmt.Errorf("no listed mount holds %s", path)
}
