package jsondoc

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// This file translates the syntax that only Java's patterns have. Confluent's registry and
// serializers use Java's engine, so schemas have it. Go and ECMAScript would read most of it as
// literal text, and then reject every value.

// javaToken matches a quotation, an escape, a POSIX class, the start of a class, an intersection,
// flags that include U, or one character.
var javaToken = regexp.MustCompile(`(?s)\\Q.*?(?:\\E|$)|\\[pPNb]\{[^{}]*\}|\\.|\[:\^?[a-z]+:\]|\[\^?\]?|&&|\(\?[a-z]*U|.`)

// posixClasses has the names for which Java's \p{name} matches only ASCII characters. The order matters: ECMAScript
// knows the first four names too, although it extends three of them to all of Unicode.
var posixClasses = strings.Fields("ASCII Alpha Lower Upper Alnum Blank Cntrl Digit Graph Print Punct Space XDigit")

// ecmaPosixClasses is the number of leading posixClasses that ECMAScript knows.
const ecmaPosixClasses = 4

// asciiClasses spells out the POSIX classes that regexp2 would extend to Unicode if they were written as [:name:].
var asciiClasses = map[string]string{"Digit": `0-9`, "Space": ` \t-\r`}

// Unicode derives these properties from others, and only those others are in Go's tables.
const (
	lowercase  = `\p{Ll}\p{Other_Lowercase}`
	uppercase  = `\p{Lu}\p{Other_Uppercase}`
	alphabetic = lowercase + uppercase + `\p{L}\p{Nl}\p{Other_Alphabetic}`
)

// javaClasses has the character classes of Java that neither Go's engine nor regexp2 knows by a similar name. A key is
// the name in lower case, without separators. A value is what to write between square brackets.
var javaClasses = map[string]string{
	`\h`: `\t\p{Zs}\x{180e}-\x{180e}`, `\v`: `\n-\r\x{85}\x{2028}-\x{2029}`,
	"all": `\x00-\x{10ffff}`, "l1": `\x00-\xff`, "ld": `\p{L}\p{Nd}`,

	"isalphabetic": alphabetic, "isalpha": alphabetic, "isalnum": alphabetic + `\p{Nd}`, "iswhitespace": `\p{White_Space}`,
	"islowercase": lowercase, "isuppercase": uppercase, "isblank": `\t\p{Zs}`, "iscontrol": `\p{Cc}`, "istitlecase": `\p{Lt}`,
	"islower": lowercase, "isupper": uppercase, "isspace": `\p{White_Space}`,
	"ispunct": `\p{P}`, "iscntrl": `\p{Cc}`, "isdigit": `\p{Nd}`, "isassigned": `\P{Cn}`, "isascii": `[:ascii:]`,
	"ishexdigit": `\p{Nd}\p{Hex_Digit}`, "isxdigit": `\p{Nd}\p{Hex_Digit}`,

	"javalowercase": lowercase, "javauppercase": uppercase, "javatitlecase": `\p{Lt}`,
	"javaletter": `\p{L}`, "javadigit": `\p{Nd}`, "javaletterordigit": `\p{L}\p{Nd}`, "javaalphabetic": alphabetic,
	"javaspacechar": `\p{Z}`, "javaisocontrol": `\p{Cc}`,
	"javawhitespace": `\t-\r\x1c- \x{1680}\x{2000}-\x{2006}\x{2008}-\x{200a}\x{2028}\x{2029}\x{205f}\x{3000}-\x{3000}`,

	"inbasiclatin": `\x00-\x7f`, "inlatin1supplement": `\x80-\xff`, // Go has no table of blocks
}

var (
	separators = strings.NewReplacer("_", "", "-", "", " ", "")
	// propertyPrefix matches what may precede the name of a script, category or binary property.
	propertyPrefix = regexp.MustCompile(`^(?:Is|(?i:sc|script|gc|general_category)=)`)
	// ecmaPrefixes has the prefixes that ECMAScript allows too.
	ecmaPrefixes = []string{"", "sc=", "Script=", "gc=", "General_Category="}
)

// maxClassDepth limits the nesting of character classes, as in [a[b[c]]].
const maxClassDepth = 20

// javaPattern is the state of a translation.
type javaPattern struct {
	tokens   []string // not yet translated
	onlyJava bool     // the pattern has syntax that neither Go nor ECMAScript has
	notJava  bool     // Java would refuse the pattern
	err      error
}

// fromJava translates a pattern for Go's engine or regexp2's RE2 dialect. It returns the pattern
// itself if Java would refuse it. onlyJava reports syntax that neither Go nor ECMAScript has.
func fromJava(pattern string) (translated string, onlyJava bool, err error) {
	if len(pattern) > maxPatternBytes {
		return pattern, false, nil
	}
	p := javaPattern{tokens: javaToken.FindAllString(pattern, -1)}
	var out strings.Builder
	for len(p.tokens) > 0 {
		switch token := p.next(); {
		case opensClass(token):
			out.WriteString(p.class(token, 0))
		case token == `\R`:
			p.onlyJava = true
			out.WriteString(`(?:\r\n|[` + javaClasses[`\v`] + `])`)
		case token == `\X`, strings.HasPrefix(token, `\b{g`), strings.HasPrefix(token, "(?"):
			p.refuse(token)
		default:
			if contents, negation := p.namedClass(token); contents != "" {
				token = "[" + negation + contents + "]"
			}
			out.WriteString(token)
		}
	}
	if p.notJava {
		return pattern, false, nil
	}
	return out.String(), p.onlyJava, p.err
}

func (p *javaPattern) next() (token string) {
	token, p.tokens = p.tokens[0], p.tokens[1:]
	return token
}

func (p *javaPattern) refuse(token string) {
	p.onlyJava, p.err = true, fmt.Errorf("the gateway does not support Java's %.50s", token)
}

func opensClass(token string) bool { return token[0] == '[' && !strings.HasPrefix(token, "[:") }

// namedClass translates an escape that names a character class, such as \h or \P{Alpha}. It returns what to write
// between square brackets, and "^" if the class is negated, which an upper-case letter shows. For any other token,
// contents is empty. A name that the engines lack is passed on, and fails when the pattern is compiled.
func (p *javaPattern) namedClass(token string) (contents, negation string) {
	lower := strings.ToLower(token)
	if len(token) > 1 && token[1] != lower[1] {
		negation = "^"
	}
	if contents := javaClasses[lower]; contents != "" {
		p.onlyJava = p.onlyJava || token != `\v` // elsewhere, \v is the vertical tab
		return contents, negation
	}
	if strings.HasPrefix(token, `\N{`) {
		p.refuse(token)
	}
	if !strings.HasPrefix(lower, `\p{`) {
		return "", ""
	}
	name := token[3 : len(token)-1]
	if i := slices.Index(posixClasses, name); i >= 0 {
		p.onlyJava = p.onlyJava || i >= ecmaPosixClasses
		return cmp.Or(asciiClasses[name], "[:"+strings.ToLower(name)+":]"), negation
	}
	if contents := javaClasses[separators.Replace(strings.ToLower(name))]; contents != "" {
		p.onlyJava = true
		return contents, negation
	}
	prefix := propertyPrefix.FindString(name)
	p.onlyJava = p.onlyJava || !slices.Contains(ecmaPrefixes, prefix)
	name = name[len(prefix):]
	for script := range unicode.Scripts {
		if strings.EqualFold(script, name) {
			name = script
		}
	}
	return `\p{` + name + `}`, negation
}

// class translates a character class up to its closing bracket. open is the token that began it, such as "[" or "[^".
//
// The engines have neither nested classes nor intersections. So each operand of && becomes a lookahead, and then any
// one character is consumed: [a-z&&[^e]] becomes (?:(?=[a-z])(?=[^e])(?s:.)).
func (p *javaPattern) class(open string, depth int) string {
	var (
		operands string          // a lookahead for each finished operand of &&
		union    []string        // the classes of the current operand
		simple   strings.Builder // the contents of the class that is being added to union
	)
	if strings.HasSuffix(open, "]") {
		simple.WriteString(`\]`)
	}
	add := func(classes ...string) {
		if simple.Len() > 0 {
			union = append(union, "["+simple.String()+"]")
			simple.Reset()
		}
		union = append(union, classes...)
	}
	endOperand := func() {
		add()
		if len(union) > 0 {
			operands += "(?=" + strings.Join(union, "|") + ")"
			union = nil
		}
	}
	for len(p.tokens) > 0 && depth < maxClassDepth {
		switch token := p.next(); {
		// A plain class needs no lookahead.
		case token == "]" && operands == "" && union == nil:
			return strings.TrimSuffix(open, "]") + simple.String() + "]"
		case token == "]":
			endOperand()
			if strings.Contains(open, "^") {
				operands = "(?!" + operands + ")"
			}
			return "(?:" + operands + "(?s:.))"
		case token == "&&": // before a plain character, it can also be a repeated & in ECMAScript
			p.onlyJava = p.onlyJava || len(p.tokens) > 0 && strings.HasPrefix(strings.ToLower(p.tokens[0]), `\p`)
			endOperand()
		case opensClass(token):
			p.onlyJava = true
			add(p.class(token, depth+1))
		case token == "^":
			simple.WriteString(`\^`)
		default:
			if contents, negation := p.namedClass(token); negation != "" && contents != "" {
				add("[^" + contents + "]")
			} else {
				simple.WriteString(cmp.Or(contents, token))
			}
		}
	}
	// The class is not closed, or is nested too deeply.
	p.tokens, p.notJava = nil, true
	return ""
}
