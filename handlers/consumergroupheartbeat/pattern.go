package consumergroupheartbeat

import (
	"context"
	"errors"
	"regexp"
	"regexp/syntax"
	"strings"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/handler"
)

// This file resolves regular expression subscriptions. The expressions come from clients, so the
// memory for parsing and compiling them is limited, and is reserved in advance.

// A short expression can compile to a very large program, so its size is limited.
const (
	maxInstructions = 1 << 16
	// Each Unicode class, such as \pL, takes kilobytes to parse, before the program's size is
	// known. So their number is limited separately.
	maxUnicodeClasses = 64
	// syntaxMemory is the memory for parsing one byte of an expression. instructionMemory is the
	// memory for compiling and running one instruction. Both are in bytes.
	syntaxMemory      = 512
	instructionMemory = 256
)

const maxCachedPatterns = 64

var errTooComplex = errors.New("the expression is too complex")

// patterns matches regular expressions against topic names. It caches the results,
// because all members of a group usually have the same expression.
type patterns struct {
	cache *lru.Cache[string, matches]
}

type matches struct {
	catalogVersion uint64 // version of the topic catalog that was searched
	names          []string
}

func newPatterns() *patterns {
	cache, _ := lru.New[string, matches](maxCachedPatterns) // fails only for a size below 1
	return &patterns{cache}
}

// match returns the names of the catalog's topics that the pattern matches in full. The catalog, a
// snapshot of all topics, may be nil. invalid is the reason why the pattern is rejected, for the
// client. err is any other failure, and closes the connection.
func (p *patterns) match(ctx context.Context, call handler.Call, pattern string, catalog *coordinator.Catalog) (names []string, invalid, err error) {
	if catalog == nil {
		catalog = &coordinator.Catalog{}
	}
	if cached, ok := p.cache.Get(pattern); ok && cached.catalogVersion == catalog.Version {
		return cached.names, nil, nil
	}
	if err := call.Reserve(ctx, int64(len(pattern))*syntaxMemory); err != nil {
		return nil, nil, err
	}
	parsed, size, invalid := parse(pattern)
	if invalid != nil {
		return nil, invalid, nil
	}
	if err := call.Reserve(ctx, int64(size)*instructionMemory); err != nil {
		return nil, nil, err
	}
	re, invalid := regexp.Compile("^(?:" + parsed.String() + ")$")
	if invalid != nil {
		return nil, invalid, nil
	}
	for _, t := range catalog.Topics {
		if err := ctx.Err(); err != nil {
			return nil, nil, err
		}
		if re.MatchString(t.Name) {
			names = append(names, t.Name)
		}
	}
	p.cache.Add(pattern, matches{catalog.Version, names})
	return names, nil, nil
}

// parse parses a pattern, and estimates the number of instructions in its compiled program.
func parse(pattern string) (*syntax.Regexp, int, error) {
	if strings.Count(pattern, `\p`)+strings.Count(pattern, `\P`) > maxUnicodeClasses {
		return nil, 0, errTooComplex
	}
	parsed, err := syntax.Parse(pattern, syntax.Perl)
	if invalid, ok := errors.AsType[*syntax.Error](err); ok {
		return nil, 0, errors.New(invalid.Code.String()) // omit the pattern, which the coordinator's message quotes
	} else if err != nil {
		return nil, 0, err
	}
	size := instructions(parsed)
	if size > maxInstructions {
		return nil, 0, errTooComplex
	}
	return parsed, size, nil
}

// instructions estimates the size of the compiled program. The result cannot overflow, because the
// parser limits nested repetitions to 1000.
func instructions(re *syntax.Regexp) int {
	n := 1 + len(re.Rune)
	for _, sub := range re.Sub {
		n += instructions(sub)
	}
	if re.Op == syntax.OpRepeat {
		n *= max(re.Min, re.Max, 1)
	}
	return n
}
