package kubejson

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/maphash"
	"slices"
	"strconv"
	"sync"
	"unicode/utf8"

	"github.com/fairlead/fairlead/internal/cachefields"
	"github.com/fairlead/fairlead/internal/jsonscan"
	"github.com/fairlead/fairlead/internal/limits"
)

// maxDepth limits JSON nesting. It equals the limit of encoding/json.
const maxDepth = limits.ObjectDepth

var objectLimits = jsonscan.Limits{Depth: maxDepth, NumberLength: maxObjectBytes, NameBytes: maxObjectBytes}

// ErrTooDeep is returned for JSON that exceeds the nesting limit.
var ErrTooDeep = jsonscan.ErrTooDeep

// IsSyntaxError reports whether err means that the input is not JSON, as opposed to JSON that cannot be decoded.
func IsSyntaxError(err error) bool {
	_, isUnexpected := errors.AsType[jsonscan.SyntaxError](err)
	return isUnexpected || errors.Is(err, jsonscan.ErrIncomplete)
}

// decoder produces the same values as client-go's JSON decoder: maps, slices, strings, bools, int64 for integers that
// fit, and float64 for other numbers. It allocates each map and slice at its final size, and interns repeated strings.
type decoder struct {
	input []byte
	pos   int
	err   error

	hashSeed maphash.Seed
	// internTable caches previously decoded strings, indexed by their hash.
	internTable [internTableSize]any
	// members and elements are stacks for the objects and arrays being decoded, with the innermost last.
	members  []objectMember
	elements []any

	// If reuseBuffers is set, the decoder owns the result's maps and slices, and recycles them after use. freeMaps
	// holds the maps that can be reused. usedMaps holds the maps of the current result, and sliceArena is the backing
	// array of its slices.
	reuseBuffers       bool
	freeMaps, usedMaps []map[string]any
	sliceArena         []any

	// If isPod is set, the spec and status become cats.CanonicalJSON, whose backing array is canonical.
	isPod     bool
	canonical []byte
	// canonicalMembers is a stack like members, for the objects and arrays that are being converted.
	canonicalMembers []canonicalMember
}

type objectMember struct {
	key   string
	value any
}

const (
	// internTableSize is the number of slots for interned strings.
	internTableSize = 1024
	// maxInternedLength is the length of the longest string worth interning.
	maxInternedLength = 48
	// maxRetainedCapacity bounds the buffers that a decoder keeps between calls. A typical resource has dozens of maps
	// and hundreds of members.
	maxRetainedCapacity = 2048
	maxRetainedBytes    = 128 << 10
	// smallMapSize is the initial capacity of a Go map. The decoder does not recycle larger maps, because clearing a
	// large map costs as much as allocating a new map.
	smallMapSize = 8
)

// decoderPool reuses decoders for their buffers and interned strings.
var decoderPool = sync.Pool{New: func() any { return &decoder{hashSeed: maphash.MakeSeed()} }}

// decodeObject decodes one JSON object. The caller owns the result.
func decodeObject(text []byte, mask *cachefields.Mask) (map[string]any, error) {
	d := decoderPool.Get().(*decoder)
	defer decoderPool.Put(d)
	return d.decode(text, mask)
}

// withPooledObject decodes one JSON object and passes it to the callback use. It then recycles the object's maps and
// slices, so the callback may retain only the object's strings. Recycling matters because most resources are read only
// once, and allocating their maps would be half the work of a list.
func withPooledObject(text []byte, mask *cachefields.Mask, isPod bool, use func(map[string]any, error)) {
	d := decoderPool.Get().(*decoder)
	d.reuseBuffers, d.isPod = true, isPod
	use(d.decode(text, mask))
	d.recycle()
	decoderPool.Put(d)
}

func (d *decoder) recycle() {
	d.reuseBuffers, d.isPod = false, false
	d.canonicalMembers = d.canonicalMembers[:0]
	if d.canonical = d.canonical[:0]; cap(d.canonical) > maxRetainedBytes {
		d.canonical, d.canonicalMembers = nil, nil
	}
	for _, m := range d.usedMaps {
		if len(m) <= smallMapSize && len(d.freeMaps) < maxRetainedCapacity {
			clear(m)
			d.freeMaps = append(d.freeMaps, m)
		}
	}
	d.usedMaps, d.sliceArena = resetSlice(d.usedMaps), resetSlice(d.sliceArena)
}

// newMap returns an empty map with capacity for the given number of members.
func (d *decoder) newMap(members int) map[string]any {
	if !d.reuseBuffers || members > smallMapSize {
		return make(map[string]any, members)
	}
	var m map[string]any
	if last := len(d.freeMaps) - 1; last >= 0 {
		m, d.freeMaps[last], d.freeMaps = d.freeMaps[last], nil, d.freeMaps[:last]
	} else {
		m = make(map[string]any, members)
	}
	d.usedMaps = append(d.usedMaps, m)
	return m
}

// newSlice returns a copy of elements.
func (d *decoder) newSlice(elements []any) []any {
	if !d.reuseBuffers {
		return slices.Clone(elements)
	}
	begin := len(d.sliceArena)
	d.sliceArena = append(d.sliceArena, elements...)
	return d.sliceArena[begin:len(d.sliceArena):len(d.sliceArena)]
}

func (d *decoder) decode(text []byte, mask *cachefields.Mask) (map[string]any, error) {
	d.input, d.pos, d.err = text, 0, nil
	var value any
	if !d.skipUnselected(1, mask) {
		value = d.decodeValue(1, mask)
	}
	if d.err == nil {
		if d.pos = jsonscan.SkipSpace(text, d.pos); d.pos < len(text) {
			d.err = jsonscan.SyntaxError(text[d.pos])
		}
	}
	err := d.err
	d.input, d.err = nil, nil
	d.members = resetStack(d.members)
	d.elements = resetStack(d.elements)
	object, ok := value.(map[string]any)
	switch {
	case err != nil:
		return nil, err
	case !ok:
		return nil, errors.New("expected a JSON object")
	}
	return object, nil
}

// resetSlice empties list for reuse, and discards it if it is unusually large. Unlike resetStack, it clears only up to
// the length, so list must never have been shortened.
func resetSlice[T any](list []T) []T {
	if cap(list) > maxRetainedCapacity {
		return nil
	}
	clear(list)
	return list[:0]
}

// resetStack empties stack for reuse, and discards it if it is unusually large. It clears the whole capacity, so that
// popped entries do not keep values alive.
func resetStack[T any](stack []T) []T {
	if cap(stack) > maxRetainedCapacity {
		return nil
	}
	clear(stack[:cap(stack)])
	return stack[:0]
}

// skipUnselected skips the value at the current position unless mask accepts it, and reports whether it did.
func (d *decoder) skipUnselected(depth int, mask *cachefields.Mask) bool {
	if d.pos = jsonscan.SkipSpace(d.input, d.pos); d.pos < len(d.input) && mask.Accepts(d.input[d.pos]) {
		return false
	}
	d.advance(objectLimits.SkipValue(d.input, d.pos, depth))
	return true
}

// decodeValue decodes the value at the current position, which mask must accept. It returns nil after an error.
func (d *decoder) decodeValue(depth int, mask *cachefields.Mask) any {
	if d.pos = jsonscan.SkipSpace(d.input, d.pos); d.err != nil || d.pos >= len(d.input) {
		d.fail(jsonscan.ErrIncomplete)
		return nil
	}
	switch c := d.input[d.pos]; c {
	case '{', '[':
		if depth > maxDepth {
			d.fail(objectLimits.DepthError())
			return nil
		}
		d.pos++
		if c == '{' {
			return d.decodeMap(depth, mask)
		}
		return d.decodeArray(depth, mask.Element())
	case '"':
		return d.decodeString()
	case 't':
		d.consumeLiteral("true")
		return true
	case 'f':
		d.consumeLiteral("false")
		return false
	case 'n':
		d.consumeLiteral("null")
		return nil
	default:
		return d.decodeNumber()
	}
}

func (d *decoder) fail(err error) {
	if d.err == nil {
		d.err = err
	}
}

func (d *decoder) advance(next int, err error) bool {
	d.pos = next
	if err != nil {
		d.fail(err)
	}
	return d.err == nil
}

func (d *decoder) consumeLiteral(word string) { d.advance(jsonscan.SkipLiteral(d.input, d.pos, word)) }

func (d *decoder) decodeMap(depth int, mask *cachefields.Mask) any {
	base := len(d.members)
	if d.pos = jsonscan.SkipSpace(d.input, d.pos); d.pos < len(d.input) && d.input[d.pos] == '}' {
		d.pos++
		return d.newMap(0)
	}
	for closed := false; !closed; {
		if !d.advance(jsonscan.SkipExpected(d.input, d.pos, '"')) {
			return nil
		}
		name := d.readKey()
		if !d.advance(jsonscan.SkipExpected(d.input, d.pos, ':')) {
			return nil
		}
		if field := mask.Field(name); !d.skipUnselected(depth+1, field) {
			var value any
			key, _ := d.intern(name).(string)
			if d.isPod && depth == 1 && (key == "spec" || key == "status") {
				value = d.decodeCanonical(depth+1, field)
			} else {
				value = d.decodeValue(depth+1, field)
			}
			d.members = append(d.members, objectMember{key, value})
		}
		var next int
		var err error
		if next, closed, err = jsonscan.SkipSeparator(d.input, d.pos, '}'); !d.advance(next, err) {
			return nil
		}
	}
	result := d.newMap(len(d.members) - base)
	for _, m := range d.members[base:] {
		result[m.key] = m.value
	}
	d.members = d.members[:base]
	return result
}

func (d *decoder) decodeArray(depth int, element *cachefields.Mask) any {
	base := len(d.elements)
	if d.pos = jsonscan.SkipSpace(d.input, d.pos); d.pos < len(d.input) && d.input[d.pos] == ']' {
		d.pos++
		return []any{}
	}
	for closed := false; !closed; {
		if !d.skipUnselected(depth+1, element) {
			value := d.decodeValue(depth+1, element)
			d.elements = append(d.elements, value)
		}
		var next int
		var err error
		if next, closed, err = jsonscan.SkipSeparator(d.input, d.pos, ']'); !d.advance(next, err) {
			return nil
		}
	}
	result := d.newSlice(d.elements[base:])
	d.elements = d.elements[:base]
	return result
}

// readQuoted consumes the rest of a string and returns the bytes between the quotes. plain is true if they need no
// unquoting.
func (d *decoder) readQuoted() (inner []byte, plain bool) {
	begin := d.pos
	if end := jsonscan.SkipPlainText(d.input, begin); end < len(d.input) && d.input[end] == '"' {
		d.pos = end + 1
		return d.input[begin:end], true
	}
	if !d.advance(jsonscan.SkipString(d.input, begin)) {
		return nil, true
	}
	inner = d.input[begin : d.pos-1]
	ascii := true
	for _, c := range inner {
		if c == '\\' {
			return inner, false
		}
		ascii = ascii && c < utf8.RuneSelf
	}
	return inner, ascii || utf8.Valid(inner)
}

// unquote decodes a string that has escapes or invalid UTF-8.
func (d *decoder) unquote(inner []byte) (text string) {
	if err := json.Unmarshal(d.input[d.pos-len(inner)-2:d.pos], &text); err != nil {
		d.fail(err)
	}
	return text
}

// readKey consumes the rest of a member's name.
func (d *decoder) readKey() []byte {
	inner, plain := d.readQuoted()
	if !plain {
		return []byte(d.unquote(inner))
	}
	return inner
}

func (d *decoder) decodeString() any {
	d.pos++
	inner, plain := d.readQuoted()
	switch {
	case d.err != nil:
		return nil
	case !plain:
		return d.unquote(inner)
	default:
		return d.intern(inner)
	}
}

// intern converts inner to a string, and reuses an equal earlier string if there is one.
func (d *decoder) intern(inner []byte) any {
	if len(inner) > maxInternedLength {
		return string(inner)
	}
	slot := &d.internTable[maphash.Bytes(d.hashSeed, inner)%internTableSize]
	if text, ok := (*slot).(string); !ok || text != string(inner) {
		*slot = string(inner)
	}
	return *slot
}

func (d *decoder) decodeNumber() any {
	begin := d.pos
	if !d.advance(jsonscan.SkipNumber(d.input, begin)) {
		return nil
	}
	text := string(d.input[begin:d.pos])
	if integer, err := strconv.ParseInt(text, 10, 64); err == nil {
		return integer
	}
	number, err := strconv.ParseFloat(text, 64)
	if err != nil {
		d.fail(fmt.Errorf("the number %s is too large", text))
		return nil
	}
	return number
}
