//go:build linux || darwin

package osfs

// bookkeeping is how much space beyond its size a file may take without counting as preallocated. It exceeds what a
// file system needs to round a segment up to whole blocks, and to map those.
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
