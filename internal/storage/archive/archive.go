// Package archive is the format of the embedded store's backups, and says where a gateway serves them.
//
// An archive is an uncompressed tar file with these members, in this order:
//
//	kafka-gateway-backup.json   the Manifest, which has the format's version
//	keys/<number>               the metadata: keys and values, each after its length as a uvarint
//	topics/<id>/<segment>.log   the segments, with the times of their last writes
//	END                         the XXH3-64 of all bytes before this member's content, in hexadecimal
//
// tar accepts a file that ends between two members, so only END shows that an archive is complete.
package archive

import (
	"fmt"
	"path/filepath"
	"time"
)

const (
	// ManifestName is the name of the first member.
	ManifestName = "kafka-gateway-backup.json"
	endName      = "END"
	// chunkSize is the size at which a member keys/<number> ends. A pair of key and value is never split.
	chunkSize = 1 << 20
	// bufferSize is the size of reads and writes.
	bufferSize = 256 << 10
	blockSize  = 512 // tar's
	// MemberOverhead is the most that tar adds to a member: its header and its padding.
	MemberOverhead = 2 * blockSize
)

// A gateway responds to an HTTP POST for Route, on the Unix socket that SocketPath names, with an archive.
// If it gives up, it ends the response early, and puts the reason into the trailer ErrorTrailer.
const (
	Route        = "/backup"
	ErrorTrailer = "Backup-Error"
)

// SocketPath returns the path of the socket in a store's directory.
func SocketPath(dir string) string {
	path := filepath.Join(dir, "control", "socket")
	if path[0] == '@' { // package net would take it for an abstract socket, which every user can reach
		return "./" + path
	}
	return path
}

// Manifest describes a backup.
type Manifest struct {
	Version int `json:"version"`
	// Moment is the instant at which the store had this content.
	Moment   time.Time `json:"moment"`
	Topics   int       `json:"topics"`
	Segments int       `json:"segments"`
	// Size is an estimate of the archive's size in bytes.
	Size int64 `json:"size"`
	// Ignored counts the bytes of text and zeros that the Reader has skipped before and after the archive.
	Ignored int64 `json:"-"`
	// LeaderEpoch is the store's highest leader epoch. Only a restore sets it, from the metadata.
	LeaderEpoch int32 `json:"-"`
}

// Segment describes the file of a segment.
type Segment struct {
	// Name is its path in the store's directory, with slashes.
	Name    string
	Size    int64
	Written time.Time
}

// checksumSize is the length of what formatChecksum returns.
const checksumSize = 17

func formatChecksum(sum uint64) []byte { return fmt.Appendf(nil, "%016x\n", sum) }
