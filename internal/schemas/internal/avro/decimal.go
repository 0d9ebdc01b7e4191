package avro

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math/big"
	"strconv"
	"strings"

	"github.com/iggykafka/gateway/internal/schemas/internal/codec"
	"github.com/iggykafka/gateway/internal/schemas/internal/syntax"
)

// maxDecimal bounds the bytes and the scale of a decimal, whose conversion is not linear.
const maxDecimal = 1000

// decimal is unscaled × 10^-scale.
type decimal struct {
	unscaled *big.Int
	scale    int64
}

func power10(n int64) *big.Int { return new(big.Int).Exp(big.NewInt(10), big.NewInt(n), nil) }

// parseDecimal reads a JSON number, and keeps its trailing zeros.
func parseDecimal(n syntax.Node) (d decimal, ok bool) {
	number, _ := n.Token.(json.Number)
	mantissa, exponent, _ := strings.Cut(strings.ToLower(number.String()), "e")
	whole, fraction, _ := strings.Cut(mantissa, ".")
	shift, err := strconv.ParseInt(cmp.Or(exponent, "0"), 10, 32)
	d.scale = int64(len(fraction)) - shift
	if err != nil || len(number) > 3*maxDecimal || max(d.scale, -d.scale) > maxDecimal {
		return d, false
	}
	d.unscaled, ok = new(big.Int).SetString(whole+fraction, 10)
	return d, ok
}

// at returns the unscaled value at another scale, or nil if that would round it.
func (d decimal) at(scale int64) *big.Int {
	if scale >= d.scale {
		return new(big.Int).Mul(d.unscaled, power10(scale-d.scale))
	}
	if quotient, rest := new(big.Int).QuoRem(d.unscaled, power10(d.scale-scale), new(big.Int)); rest.Sign() == 0 {
		return quotient
	}
	return nil
}

func (d decimal) String() string {
	if d.scale < 0 {
		return fmt.Sprintf("%ve%d", d.unscaled, -d.scale)
	}
	return new(big.Rat).SetFrac(d.unscaled, power10(d.scale)).FloatString(int(d.scale))
}

// readDecimal converts the content of a bytes or fixed value.
func (t *avroType) readDecimal(data []byte) (d decimal, ok bool) {
	d.scale = int64(t.scale)
	if t.logical == avroBigDecimal { // it holds bytes and a scale
		r := avroDecoder{in: data}
		data, _ = r.take(r.long())
		d.scale = r.long()
		if r.err != nil || len(r.in) > 0 {
			return d, false
		}
	}
	if len(data) > maxDecimal || d.scale > maxDecimal || d.scale < -maxDecimal {
		return d, false
	}
	d.unscaled = new(big.Int).SetBytes(data)
	if len(data) > 0 && data[0] >= 0x80 {
		d.unscaled.Sub(d.unscaled, new(big.Int).Lsh(big.NewInt(1), 8*uint(len(data))))
	}
	return d, true
}

// decimalBytes is the inverse of readDecimal. It refuses strings: in Avro's JSON encoding, "5"
// is the byte 0x35, but most people mean five.
func (t *avroType) decimalBytes(n syntax.Node) ([]byte, error) {
	d, ok := parseDecimal(n)
	if !ok {
		return nil, fmt.Errorf("%v is not a decimal; write a number without quotes, such as 12.50", n)
	}
	if t.logical == avroBigDecimal {
		return binary.AppendVarint(appendSized(nil, twosComplement(d.unscaled, 0)), d.scale), nil
	}
	switch unscaled := d.at(int64(t.scale)); {
	case unscaled == nil:
		return nil, fmt.Errorf("%v has more than %d digits after the point", n, t.scale)
	case len(strings.TrimPrefix(unscaled.String(), "-")) > t.precision:
		return nil, fmt.Errorf("%v has more than %d digits before the point", n, t.precision-t.scale)
	case t.size > codec.MaxInput:
		return nil, codec.ErrTooLarge
	default:
		return twosComplement(unscaled, t.size), nil
	}
}

// twosComplement returns n in big-endian order, in at least size bytes.
func twosComplement(n *big.Int, size int) []byte {
	negative := n.Sign() < 0
	if negative {
		n = new(big.Int).Not(n)
	}
	data := n.FillBytes(make([]byte, max(size, n.BitLen()/8+1)))
	for i := 0; negative && i < len(data); i++ {
		data[i] = ^data[i]
	}
	return data
}
