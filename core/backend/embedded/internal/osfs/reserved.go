//go:build linux || darwin

package osfs

// bookkeeping is more than the blocks with which a file system rounds up and maps a segment.
const bookkeeping = 64 << 10

func (d *dir) Reserved(path string) int64 {
	stat, err := d.stat(path)
	if err != nil {
		return 0
	}
	const unit = 512 // of Blocks, whatever the file system
	if beyond := stat.Blocks*unit - stat.Size; beyond > bookkeeping {
		return beyond
	}
	return 0
}
