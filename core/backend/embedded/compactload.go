package embedded

import "encoding/binary"

// loadCompacted reads which segments compaction wrote, and how far it has come.
func loadCompacted(each func(kind byte, size int, fn func(f *found, key, value []byte) error) error) error {
	err := each(keyCompacted, numberKeySize, func(f *found, key, value []byte) error {
		v, err := decodeCompacted(value)
		base := lastNumber(key)
		f.sealed[base], f.compacted[base] = v.segmentValue, v.generation
		return err
	})
	if err != nil {
		return err
	}
	return each(keyClean, numberKeySize-8, func(f *found, _, value []byte) error {
		if len(value) != 8 {
			return errValue
		}
		f.p.clean = int64(binary.BigEndian.Uint64(value))
		return nil
	})
}
