// Package jsonscan validates JSON (RFC 8259) in memory, without decoding it.
//
// Agents and bridges skip most of the JSON of every change. A general decoder also tracks its position in the document
// for each token, and takes several times as long.
//
// Each function takes an offset in the input, and returns the offset after what it has skipped. No function validates
// UTF-8, and no error quotes more than one character of the input.
package jsonscan

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
)

var (
	// ErrIncomplete means that the input ends in the middle of a value.
	ErrIncomplete = errors.New("unexpected end of JSON")
	// ErrTooDeep means that a value exceeds Limits.Depth.
	ErrTooDeep = errors.New("JSON is nested too deeply")
	// ErrNumberTooLong means that a number exceeds Limits.NumberLength.
	ErrNumberTooLong = errors.New("a number in JSON is too long")
	// ErrNameTooLong means that the name of a member exceeds Limits.NameBytes.
	ErrNameTooLong = errors.New("a field name in JSON is too long")
)

// SyntaxError is an unexpected character.
type SyntaxError byte

func (e SyntaxError) Error() string {
	return fmt.Sprintf("invalid character %q in JSON", string(rune(e)))
}

// Unexpected returns the error for input that cannot continue at offset i.
func Unexpected(b []byte, i int) error {
	if i >= len(b) {
		return ErrIncomplete
	}
	return SyntaxError(b[i])
}

// Limits bounds the values that SkipValue accepts. NameBytes counts the bytes between the quotes.
type Limits struct{ Depth, NumberLength, NameBytes int }

// DepthError returns an error that wraps ErrTooDeep and names the limit.
func (l *Limits) DepthError() error {
	return fmt.Errorf("%w; the limit is %d levels", ErrTooDeep, l.Depth)
}

// SkipValue skips whitespace and a value. depth is 1 for a value that is not inside another. A number at the end of b
// counts as complete.
func (l *Limits) SkipValue(b []byte, i, depth int) (int, error) {
	i = SkipSpace(b, i)
	switch Peek(b, i) {
	case '"':
		return SkipString(b, i+1)
	case '{':
		return l.skipObject(b, i+1, depth)
	case '[':
		return l.skipArray(b, i+1, depth)
	case 't':
		return SkipLiteral(b, i, "true")
	case 'f':
		return SkipLiteral(b, i, "false")
	case 'n':
		return SkipLiteral(b, i, "null")
	}
	end, err := SkipNumber(b, i)
	if err == nil && end-i > l.NumberLength {
		return i, ErrNumberTooLong
	}
	return end, err
}

func (l *Limits) skipObject(b []byte, i, depth int) (int, error) {
	if depth > l.Depth {
		return i, l.DepthError()
	}
	if i = SkipSpace(b, i); Peek(b, i) == '}' {
		return i + 1, nil
	}
	for {
		if Peek(b, i) != '"' {
			return i, Unexpected(b, i)
		}
		end, err := SkipString(b, i+1)
		if err != nil {
			return end, err
		}
		if end-i-len(`""`) > l.NameBytes {
			return i, ErrNameTooLong
		}
		if i = SkipSpace(b, end); Peek(b, i) != ':' {
			return i, Unexpected(b, i)
		}
		if i, err = l.SkipValue(b, i+1, depth+1); err != nil {
			return i, err
		}

		switch i = SkipSpace(b, i); Peek(b, i) {
		case ',':
			i = SkipSpace(b, i+1)
		case '}':
			return i + 1, nil
		default:
			return i, Unexpected(b, i)
		}
	}
}

func (l *Limits) skipArray(b []byte, i, depth int) (int, error) {
	if depth > l.Depth {
		return i, l.DepthError()
	}
	if i = SkipSpace(b, i); Peek(b, i) == ']' {
		return i + 1, nil
	}
	for {
		var err error
		if i, err = l.SkipValue(b, i, depth+1); err != nil {
			return i, err
		}

		switch i = SkipSpace(b, i); Peek(b, i) {
		case ',':
			i++
		case ']':
			return i + 1, nil
		default:
			return i, Unexpected(b, i)
		}
	}
}

// Peek returns the byte at offset i, or 0 at the end of b.
func Peek(b []byte, i int) byte {
	if uint(i) < uint(len(b)) {
		return b[i]
	}
	return 0
}

// SkipSpace skips whitespace.
func SkipSpace(b []byte, i int) int {
	const spaces = 1<<' ' | 1<<'\n' | 1<<'\t' | 1<<'\r'
	for uint(i) < uint(len(b)) && b[i] <= ' ' && uint64(spaces)>>b[i]&1 != 0 {
		i++
	}
	return i
}

// SkipExpected skips whitespace and then the required character c.
func SkipExpected(b []byte, i int, c byte) (int, error) {
	if i = SkipSpace(b, i); Peek(b, i) != c {
		return i, Unexpected(b, i)
	}
	return i + 1, nil
}

// SkipSeparator skips whitespace and then the comma or the closing delimiter after an element.
func SkipSeparator(b []byte, i int, closing byte) (next int, isClosed bool, err error) {
	i = SkipSpace(b, i)
	c := Peek(b, i)
	if c != ',' && c != closing {
		return i, false, Unexpected(b, i)
	}
	return i + 1, c == closing, nil
}

// SkipPlainText skips ASCII characters that need no escape in a string. It tests 16 bytes at a time, because a loop
// that usually ends in its first round is the easiest for the CPU to predict. It can stop early near the end of b.
func SkipPlainText(b []byte, i int) int {
	for ; i+16 <= len(b); i += 16 {
		chunk := b[i : i+16]
		low, high := markSpecial(binary.LittleEndian.Uint64(chunk)), markSpecial(binary.LittleEndian.Uint64(chunk[8:]))
		if low|high != 0 {
			lowBits := bits.TrailingZeros64(low)
			// The high word counts only if all 64 bits of the low word are zero.
			return i + (lowBits+lowBits/64*bits.TrailingZeros64(high))/8
		}
	}
	return i
}

// markSpecial sets the high bit of the first byte that is a control character, a quote, a backslash or not ASCII. It
// returns 0 if there is no such byte.
func markSpecial(w uint64) uint64 {
	const ones, highBits = 0x0101010101010101, 0x8080808080808080
	return (w | (w - ' '*ones) | ((w ^ '"'*ones) - ones) | ((w ^ '\\'*ones) - ones)) & highBits
}

// SkipString skips the rest of a string after its opening quote.
func SkipString(b []byte, i int) (int, error) {
	for {
		i = SkipPlainText(b, i)
		switch c := Peek(b, i); {
		case c == '"':
			return i + 1, nil
		case c < ' ':
			return i, Unexpected(b, i)
		case c != '\\':
			i++
		default:
			var err error
			if i, err = skipEscape(b, i+1); err != nil {
				return i, err
			}
		}
	}
}

func skipEscape(b []byte, i int) (int, error) {
	switch Peek(b, i) {
	case '"', '\\', '/', 'b', 'f', 'n', 'r', 't':
		return i + 1, nil
	case 'u':
		for n := i + 1; n <= i+4; n++ {
			if !isHexDigit(Peek(b, n)) {
				return n, Unexpected(b, n)
			}
		}
		return i + 5, nil
	}
	return i, Unexpected(b, i)
}

// SkipLiteral skips a word such as "true".
func SkipLiteral(b []byte, i int, word string) (int, error) {
	for n := range len(word) {
		if Peek(b, i+n) != word[n] {
			return i, Unexpected(b, i+n)
		}
	}
	return i + len(word), nil
}

// SkipNumber skips a number. A number at the end of b counts as complete.
func SkipNumber(b []byte, i int) (_ int, err error) {
	if Peek(b, i) == '-' {
		i++
	}
	if Peek(b, i) == '0' {
		i++
	} else if i, err = skipDigits(b, i); err != nil {
		return i, err
	}

	if Peek(b, i) == '.' {
		if i, err = skipDigits(b, i+1); err != nil {
			return i, err
		}
	}

	if c := Peek(b, i); c != 'e' && c != 'E' {
		return i, nil
	}
	if sign := Peek(b, i+1); sign == '+' || sign == '-' {
		i++
	}
	return skipDigits(b, i+1)
}

// skipDigits skips at least one digit.
func skipDigits(b []byte, i int) (int, error) {
	if !isDigit(Peek(b, i)) {
		return i, Unexpected(b, i)
	}
	for isDigit(Peek(b, i)) {
		i++
	}
	return i, nil
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

func isHexDigit(c byte) bool {
	lower := c | 0x20
	return isDigit(c) || ('a' <= lower && lower <= 'f')
}
