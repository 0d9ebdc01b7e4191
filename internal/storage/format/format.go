// Package format lists the formats in which the gateway stores metadata, and
// recognizes values that a newer version has written.
//
// Every decoder calls its format's check first. A value in a newer format is not
// corrupt: the gateway must refuse to start and leave the value as it is.
// README.md describes the formats and how to add a version.
package format

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
)

// ErrNewer is wrapped by every error about data in a newer format.
var ErrNewer = errors.New("written by a newer version")

// Format is one kind of stored data.
type Format struct {
	Name string
	// Latest is the highest version that this gateway reads.
	Latest int
	// versionOf reads the marker of a value. It is nil where the version is
	// stored apart from the data.
	versionOf func(value []byte) int
}

// The formats.
var (
	EmbeddedLayout   = Format{"embedded layout", 4, nil}
	EmbeddedValue    = Format{"embedded value", 1, firstByte}
	EmbeddedTopic    = Format{"topic entry", 2, textPrefix}
	Backup           = Format{"backup", 1, nil}
	JournalRecord    = Format{"journal record", 5, nil}
	Offset           = Format{"committed offset", 1, firstByte}
	GroupSnapshot    = Format{"group snapshot", 3, firstByte}
	TopicEntry       = Format{"topic entry", 1, textPrefix}
	TopicConfigs     = Format{"topic configs", 1, textPrefix}
	TopicDescription = Format{"topic description", 1, textPrefix}
	EpochHistory     = Format{"leader epoch history", 1, firstByte}
	WriterFences     = Format{"writer fences", 1, firstByte}
	ACL              = Format{"ACL", 1, textPrefix}
	Quota            = Format{"quota", 1, textPrefix}
	Configs          = Format{"dynamic configs", 1, textPrefix}
	Credential       = Format{"SCRAM credential", 1, textPrefix}
	Transaction      = Format{"transaction state", 1, firstByte}
	TransactionIndex = Format{"transaction index", 1, firstByte}
	SharePartition   = Format{"share partition", 1, firstByte}
	OffsetExport     = Format{"offset export", 1, nil}
	MigrationState   = Format{"migration state", 3, firstByte}
	MigrationAccess  = Format{"migration's note about access", 1, textPrefix}
)

// CheckVersion returns an error that wraps ErrNewer if version is above Latest.
// The caller adds the name of the object.
func (f Format) CheckVersion(version int) error {
	if version <= f.Latest {
		return nil
	}
	return fmt.Errorf("%w of the gateway (%s format %d; this version reads up to %d): upgrade the gateway", ErrNewer, f.Name, version, f.Latest)
}

// Check is CheckVersion for the marker that a value begins with. It does not
// validate the value otherwise.
func (f Format) Check(value []byte) error { return f.CheckVersion(f.versionOf(value)) }

// firstByte is the marker of binary values.
func firstByte(value []byte) int {
	if len(value) == 0 {
		return 0
	}
	return int(value[0])
}

var prefix = regexp.MustCompile(`^v([0-9]{1,9}):`)

// textPrefix is the marker of text values, such as "v2:". Version 1 has none.
//
// A JSON field would not do: a decoder that ignores unknown fields would
// misread the value, whereas it cannot parse a value with the prefix.
func textPrefix(value []byte) int {
	match := prefix.FindSubmatch(value)
	if match == nil {
		return 1
	}
	version, _ := strconv.Atoi(string(match[1])) // nine digits always fit
	return version
}
