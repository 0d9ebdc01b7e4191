package volume

// A call of the file system blocks a thread, and keeps a file open, for as long as the volume takes. So each kind of
// work that requests can multiply has its own limit. The work waits for a slot of its kind, in the order of arrival,
// before it opens a file. One kind therefore cannot starve another. All other work, such as the shared log's commits
// and the metadata's writes, runs on a fixed number of goroutines.
const (
	// ConcurrentWrites limits the appends to segments, which normally only reach the page cache.
	ConcurrentWrites = 16
	// ConcurrentCreations limits the segments that are being created.
	ConcurrentCreations = 16
	// ConcurrentDirSyncs limits the syncs of the directories of new segments.
	ConcurrentDirSyncs = 16
	// ConcurrentReads limits the reads of segments.
	ConcurrentReads = 48
	// ConcurrentMetadataReads limits the blocks that the metadata store loads.
	ConcurrentMetadataReads = 16
	// ConcurrentSyncs limits the syncs that appends wait for, and separately those of the shared log's
	// trim. A network volume is no faster with more.
	ConcurrentSyncs = 32
)

// Slots is a semaphore for one kind of work.
type Slots chan struct{}

// Take waits for a slot.
func (s Slots) Take() { s <- struct{}{} }

// Release follows Take.
func (s Slots) Release() { <-s }
