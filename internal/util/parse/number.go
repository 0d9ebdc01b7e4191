// Package parse reads values as people type them. The configuration file, the environment
// and all flags use these functions, so a value means the same everywhere.
//
// Ordinary spellings are accepted and surrounding spaces are ignored. An ambiguous value is
// rejected. Errors quote the value and say what to write; the caller names the key or flag.
package parse

import (
	"fmt"
	"math"
	"math/big"
	"regexp"
	"strconv"
	"strings"
)

// maxNumber is the maximum length of a number, a size or a duration, in bytes.
const maxNumber = 100

// digits is a decimal number without a sign, with optional underscores between digits.
const digits = `(?:\d+(?:_\d+)*(?:\.\d*)?|\.\d+)`

var (
	decimal  = regexp.MustCompile(`^[+-]?` + digits + `(?:[eE][+-]?\d{1,3})?$`)
	prefixed = regexp.MustCompile(`^[+-]?0[xXoObB][\da-fA-F_]+$`)
	// grouped matches a number with a comma, space or apostrophe between digits.
	grouped = regexp.MustCompile(`^[+-]?[\d.]*\d[, '\x{a0}\x{202f}]\d`)
)

// rational reads a number exactly. Leading zeros do not make it octal.
func rational(text string) (*big.Rat, bool) {
	switch {
	case len(text) > maxNumber:
	case decimal.MatchString(text):
		return new(big.Rat).SetString(strings.ReplaceAll(text, "_", ""))
	case prefixed.MatchString(text):
		if n, ok := new(big.Int).SetString(text, 0); ok {
			return new(big.Rat).SetInt(n), true
		}
	}
	return nil, false
}

// truncate drops the fraction of r, and reports whether the rest fits an int64.
func truncate(r *big.Rat) (int64, bool) {
	n := new(big.Int).Quo(r.Num(), r.Denom())
	return n.Int64(), n.IsInt64()
}

// invalid is the error for text that is not the expected kind of number.
func invalid(text, expected string) error {
	if grouped.MatchString(text) {
		return fmt.Errorf("%s is ambiguous: write it without thousands separators, and use a point for decimals", quote(text))
	}
	return fmt.Errorf("%s is not %s", quote(text), expected)
}

// quote quotes a value for an error, and shortens a long one.
func quote(text string) string {
	if len(text) > maxNumber {
		return strconv.Quote(text[:maxNumber]) + "..."
	}
	return strconv.Quote(text)
}

// Int reads an integer that fits the number of bits: 20, 020, 1_000, 1e6 or 0x10.
// It rejects 1.000, which is one to some readers and a thousand to others.
func Int(text string, bits int) (int64, error) {
	text = strings.TrimSpace(text)
	r, ok := rational(text)
	ambiguousPoint := strings.Contains(text, ".") && !strings.ContainsAny(text, "eE")
	if !ok || !r.IsInt() || ambiguousPoint {
		return 0, invalid(text, "an integer")
	}
	most := int64(math.MaxInt64) >> (64 - bits)
	n, ok := truncate(r)
	if !ok || n > most || n < -most-1 {
		return 0, fmt.Errorf("%s is out of range for a %d-bit integer", quote(text), bits)
	}
	return n, nil
}

// Float reads a finite number.
func Float(text string) (float64, error) {
	text = strings.TrimSpace(text)
	r, ok := rational(text)
	if !ok {
		return 0, invalid(text, "a number")
	}
	f, _ := r.Float64()
	if math.IsInf(f, 0) {
		return 0, fmt.Errorf("%s is out of range", quote(text))
	}
	return f, nil
}

var sizeWithUnit = regexp.MustCompile(`(?i)^([+-]?` + digits + `)\s*(?:b|bytes?|([kmgt])(i?)(b?))(?:/s)?$`)

// Size reads a number of bytes: 1048576, 64KiB, 64Ki, 1.5GiB or 1GB. KB, MB, GB and TB are
// powers of 1000. A rate may end in /s. Size rejects 64M, which is a power of 1024 to the JVM
// and a power of 1000 to Kubernetes.
func Size(text string) (int64, error) {
	const expected = "a size; write bytes, or a number and a unit, such as 64KiB, 1.5GiB or 1GB"
	text = strings.TrimSpace(text)
	m := sizeWithUnit.FindStringSubmatch(text)
	if m == nil {
		n, err := Int(text, 64)
		if err != nil {
			return 0, invalid(text, expected)
		}
		return n, nil
	}
	number, letter, binary, byteSuffix := m[1], m[2], m[3], m[4] // 64, K, i and B in 64KiB
	r, ok := rational(number)
	if !ok {
		return 0, invalid(text, expected)
	}
	if prefix := strings.ToUpper(strings.ToLower(letter)); prefix != "" {
		if binary == "" && byteSuffix == "" {
			return 0, fmt.Errorf("%s is ambiguous: write %s%siB for powers of 1024, or %[2]s%[3]sB for powers of 1000", quote(text), number, prefix)
		}
		base := big.NewRat(1000, 1)
		if binary != "" {
			base.SetInt64(1024)
		}
		for range strings.Index("KMGT", prefix) + 1 {
			r.Mul(r, base)
		}
	}
	n, ok := truncate(r)
	switch {
	case !ok:
		return 0, fmt.Errorf("%s is too large", quote(text))
	case n == 0 && r.Sign() != 0: // zero often means unlimited
		return 0, fmt.Errorf("%s is less than one byte", quote(text))
	}
	return n, nil
}

// FormatSize writes bytes with the largest unit that loses nothing.
func FormatSize(bytes int64) string {
	for i, unit := range []string{"GiB", "MiB", "KiB"} {
		if size := int64(1) << (30 - 10*i); bytes != 0 && bytes%size == 0 {
			return strconv.FormatInt(bytes/size, 10) + unit
		}
	}
	return strconv.FormatInt(bytes, 10)
}
