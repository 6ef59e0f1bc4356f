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

// decoder makes of JSON what client-go's decoder makes of it: maps, slices, strings, bools, int64 for whole numbers
// that fit, float64 for others. It makes each map and slice in the size that it needs, and strings that come again and
// again once.
type decoder struct {
	text []byte
	pos  int
	err  error
	// secret: the object is one, whose data is not to be decoded. inventory: nor managedFields.
	skipSecretData, skipManagedFields bool

	seed maphash.Seed
	// met are strings that came before, each at a place that its hash gives.
	interned [internTableSize]any
	// members and elements are those of the objects and arrays that are being read, the innermost last.
	members  []member
	elements []any

	// lends: the object's maps and lists are the decoder's, which has them back once the object was used. spare maps
	// are free, lent ones are the object's, and lists is where its lists stand, one behind the other.
	reuseBuffers       bool
	freeMaps, usedMaps []map[string]any
	listArena          []any
}

type member struct {
	key   string
	value any
}

const (
	// places for strings that were met.
	internTableSize = 1024
	// longestMet are worth remembering.
	maxInternedLength = 48
	// maximumKept bounds what a decoder keeps: an ordinary object has some dozens of maps, and some hundreds of
	// members.
	maxRetainedCapacity = 2048
	// smallMap members are what a map has room for from its beginning. Larger ones are not kept: to empty one costs as
	// much as to make it.
	smallMapSize = 8
)

// decoders are kept, for what they remember.
var decoderPool = sync.Pool{New: func() any { return &decoder{seed: maphash.MakeSeed()} }}

// decodeObject decodes one object, which is the caller's. inventory leaves out what is not wanted of it there.
func decodeObject(text []byte, skipSecretData, skipManagedFields bool) (map[string]any, error) {
	d := decoderPool.Get().(*decoder)
	defer decoderPool.Put(d)
	return d.decode(text, skipSecretData, skipManagedFields)
}

// lendObject decodes one object for use, after which it is the decoder's again: most objects are looked at once, and to
// make their maps anew each time was half of the work of a listing. What it holds of strings may be kept.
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

// newMap returns an empty map for so many members.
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

// newList returns a list of these elements.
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

// emptied is clearedStack for what was only appended to.
func resetSlice[T any](list []T) []T {
	if cap(list) > maxRetainedCapacity {
		return nil
	}
	clear(list)
	return list[:0]
}

// clearedStack lets go of what an error left, and of a stack that became unusually large.
func resetStack[T any](stack []T) []T {
	if cap(stack) > maxRetainedCapacity {
		return nil
	}
	clear(stack[:cap(stack)])
	return stack[:0]
}

// part of an object that a value is.
type location uint8

const (
	inOtherField location = iota
	atTopLevel
	inMetadata
)

// value decodes what begins here. After an error it returns nil.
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

// leftOut tells of which members not even the values are decoded.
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

// quoted passes the rest of a string and returns what is between its quotes; plain: it stands for itself.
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

// unquote is for strings with escapes, or that are not UTF-8.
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

// remembered is a string, the one that was met before if it was.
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
