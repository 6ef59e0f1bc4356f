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
)

// decoder produces the same values as client-go's JSON decoder: maps, slices, strings, bools, int64 for integers that
// fit, and float64 for other numbers. It allocates each map and slice at its final size, and interns repeated strings.
type decoder struct {
	text []byte
	pos  int
	err  error
	// skipSecretData omits data and stringData. skipManagedFields omits metadata.managedFields.
	skipSecretData, skipManagedFields bool

	seed maphash.Seed
	// interned is a cache of earlier strings, indexed by hash.
	interned [internTableSize]any
	// members and elements are stacks for the objects and arrays being decoded, with the innermost last.
	members  []member
	elements []any

	// If reuseBuffers is set, the decoder owns the result's maps and slices, and recycles them after use. freeMaps are
	// available, usedMaps belong to the current result, and listArena backs all of its slices.
	reuseBuffers       bool
	freeMaps, usedMaps []map[string]any
	listArena          []any
}

type member struct {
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
	// smallMapSize is the initial capacity of a Go map. Larger maps are not recycled, because clearing one costs as
	// much as allocating it.
	smallMapSize = 8
)

// decoderPool reuses decoders for their buffers and interned strings.
var decoderPool = sync.Pool{New: func() any { return &decoder{seed: maphash.MakeSeed()} }}

// decodeObject decodes one JSON object. The caller owns the result.
func decodeObject(text []byte, skipSecretData, skipManagedFields bool) (map[string]any, error) {
	d := decoderPool.Get().(*decoder)
	defer decoderPool.Put(d)
	return d.decode(text, skipSecretData, skipManagedFields)
}

// withPooledObject decodes one JSON object, calls use, and recycles the object's maps and slices. Most resources are
// read only once, and allocating their maps would be half the work of a list. use may retain strings.
func withPooledObject(text []byte, skipSecretData, skipManagedFields bool, use func(map[string]any, error)) {
	d := decoderPool.Get().(*decoder)
	d.reuseBuffers = true
	use(d.decode(text, skipSecretData, skipManagedFields))
	d.recycle()
	decoderPool.Put(d)
}

func (d *decoder) recycle() {
	d.reuseBuffers = false
	for _, m := range d.usedMaps {
		if len(m) <= smallMapSize && len(d.freeMaps) < maxRetainedCapacity {
			clear(m)
			d.freeMaps = append(d.freeMaps, m)
		}
	}
	d.usedMaps, d.listArena = resetSlice(d.usedMaps), resetSlice(d.listArena)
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

// newList returns a copy of elements.
func (d *decoder) newList(elements []any) []any {
	if !d.reuseBuffers {
		return slices.Clone(elements)
	}
	begin := len(d.listArena)
	d.listArena = append(d.listArena, elements...)
	return d.listArena[begin:len(d.listArena):len(d.listArena)]
}

func (d *decoder) decode(text []byte, skipSecretData, skipManagedFields bool) (map[string]any, error) {
	d.text, d.pos, d.err, d.skipSecretData, d.skipManagedFields = text, 0, nil, skipSecretData, skipManagedFields
	value := d.decodeValue(1, atTopLevel)
	if d.err == nil {
		if d.pos = skipSpace(text, d.pos); d.pos < len(text) {
			d.err = &syntaxError{text[d.pos]}
		}
	}
	err := d.err
	d.text, d.err = nil, nil
	d.members, d.elements = resetStack(d.members), resetStack(d.elements)
	object, ok := value.(map[string]any)
	switch {
	case err != nil:
		return nil, err
	case value == nil:
		return nil, errors.New("expected a JSON object, got null")
	case !ok:
		return nil, errors.New("expected a JSON object")
	}
	return object, nil
}

// resetSlice is like resetStack, for slices that were only appended to.
func resetSlice[T any](list []T) []T {
	if cap(list) > maxRetainedCapacity {
		return nil
	}
	clear(list)
	return list[:0]
}

// resetStack clears the references that an error may have left, and discards an unusually large stack.
func resetStack[T any](stack []T) []T {
	if cap(stack) > maxRetainedCapacity {
		return nil
	}
	clear(stack[:cap(stack)])
	return stack[:0]
}

// location identifies where in a resource a value is.
type location uint8

const (
	inOtherField location = iota
	atTopLevel
	inMetadata
)

// decodeValue decodes the value at the current position. It returns nil after an error.
func (d *decoder) decodeValue(depth int, loc location) any {
	if d.pos = skipSpace(d.text, d.pos); d.err != nil || d.pos >= len(d.text) {
		d.fail(errIncomplete)
		return nil
	}
	switch c := d.text[d.pos]; c {
	case '{', '[':
		if depth > maxDepth {
			d.fail(ErrTooDeep)
			return nil
		}
		d.pos++
		if c == '{' {
			return d.decodeMap(depth, loc)
		}
		return d.decodeArray(depth)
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

func (d *decoder) consumeLiteral(word string) { d.advance(skipLiteral(d.text, d.pos, word)) }

func (d *decoder) decodeMap(depth int, loc location) any {
	base := len(d.members)
	if d.pos = skipSpace(d.text, d.pos); d.pos < len(d.text) && d.text[d.pos] == '}' {
		d.pos++
		return d.newMap(0)
	}
	for closed := false; !closed; {
		if !d.advance(skipExpected(d.text, d.pos, '"')) {
			return nil
		}
		key := d.decodeKey()
		if !d.advance(skipExpected(d.text, d.pos, ':')) {
			return nil
		}
		if d.shouldSkip(loc, key) {
			if !d.advance(skipValue(d.text, d.pos, depth+1, false)) {
				return nil
			}
		} else {
			childLoc := inOtherField
			if loc == atTopLevel && key == "metadata" {
				childLoc = inMetadata
			}
			value := d.decodeValue(depth+1, childLoc)
			d.members = append(d.members, member{key, value})
		}
		var next int
		var err error
		if next, closed, err = skipComma(d.text, d.pos, '}'); !d.advance(next, err) {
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

// shouldSkip reports whether the member key is omitted without decoding its value.
func (d *decoder) shouldSkip(loc location, key string) bool {
	switch loc {
	case atTopLevel:
		return d.skipSecretData && (key == "data" || key == "stringData")
	case inMetadata:
		return d.skipManagedFields && key == "managedFields"
	default:
		return false
	}
}

func (d *decoder) decodeArray(depth int) any {
	base := len(d.elements)
	if d.pos = skipSpace(d.text, d.pos); d.pos < len(d.text) && d.text[d.pos] == ']' {
		d.pos++
		return []any{}
	}
	for closed := false; !closed; {
		value := d.decodeValue(depth+1, inOtherField)
		d.elements = append(d.elements, value)
		var next int
		var err error
		if next, closed, err = skipComma(d.text, d.pos, ']'); !d.advance(next, err) {
			return nil
		}
	}
	result := d.newList(d.elements[base:])
	d.elements = d.elements[:base]
	return result
}

// readQuoted consumes the rest of a string and returns the bytes between the quotes. plain is true if they need no
// unquoting.
func (d *decoder) readQuoted() (inner []byte, plain bool) {
	begin := d.pos
	if !d.advance(skipString(d.text, begin)) {
		return nil, true
	}
	inner = d.text[begin : d.pos-1]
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
	if err := json.Unmarshal(d.text[d.pos-len(inner)-2:d.pos], &text); err != nil {
		d.fail(err)
	}
	return text
}

func (d *decoder) decodeKey() string {
	inner, plain := d.readQuoted()
	if !plain {
		return d.unquote(inner)
	}
	key, _ := d.intern(inner).(string)
	return key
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
	slot := &d.interned[maphash.Bytes(d.seed, inner)%internTableSize]
	if text, ok := (*slot).(string); !ok || text != string(inner) {
		*slot = string(inner)
	}
	return *slot
}

func (d *decoder) decodeNumber() any {
	begin := d.pos
	if c := d.text[begin]; c != '-' && (c < '0' || c > '9') {
		d.fail(&syntaxError{c})
		return nil
	}
	if !d.advance(skipNumber(d.text, begin, true)) {
		return nil
	}
	text := string(d.text[begin:d.pos])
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
