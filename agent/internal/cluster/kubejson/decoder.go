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
	at   int
	err  error
	// secret: the object is one, whose data is not to be decoded. inventory: nor managedFields.
	secret, inventory bool

	seed maphash.Seed
	// met are strings that came before, each at a place that its hash gives.
	met [places]any
	// members and elements are those of the objects and arrays that are being read, the innermost last.
	members  []member
	elements []any

	// lends: the object's maps and lists are the decoder's, which has them back once the object was used. spare maps
	// are free, lent ones are the object's, and lists is where its lists stand, one behind the other.
	lends       bool
	spare, lent []map[string]any
	lists       []any
}

type member struct {
	key   string
	value any
}

const (
	// places for strings that were met.
	places = 1024
	// longestMet are worth remembering.
	longestMet = 48
	// maximumKept bounds what a decoder keeps: an ordinary object has some dozens of maps, and some hundreds of
	// members.
	maximumKept = 2048
	// smallMap members are what a map has room for from its beginning. Larger ones are not kept: to empty one costs as
	// much as to make it.
	smallMap = 8
)

// decoders are kept, for what they remember.
var decoders = sync.Pool{New: func() any { return &decoder{seed: maphash.MakeSeed()} }}

// decodeObject decodes one object, which is the caller's. inventory leaves out what is not wanted of it there.
func decodeObject(text []byte, secret, inventory bool) (map[string]any, error) {
	d := decoders.Get().(*decoder)
	defer decoders.Put(d)
	return d.decode(text, secret, inventory)
}

// lendObject decodes one object for use, after which it is the decoder's again: most objects are looked at once, and to
// make their maps anew each time was half of the work of a listing. What it holds of strings may be kept.
func lendObject(text []byte, secret, inventory bool, use func(map[string]any, error)) {
	d := decoders.Get().(*decoder)
	d.lends = true
	use(d.decode(text, secret, inventory))
	d.takeBack()
	decoders.Put(d)
}

func (d *decoder) takeBack() {
	d.lends = false
	for _, m := range d.lent {
		if len(m) <= smallMap && len(d.spare) < maximumKept {
			clear(m)
			d.spare = append(d.spare, m)
		}
	}
	d.lent, d.lists = emptied(d.lent), emptied(d.lists)
}

// newMap returns an empty map for so many members.
func (d *decoder) newMap(members int) map[string]any {
	if !d.lends || members > smallMap {
		return make(map[string]any, members)
	}
	var m map[string]any
	if last := len(d.spare) - 1; last >= 0 {
		m, d.spare[last], d.spare = d.spare[last], nil, d.spare[:last]
	} else {
		m = make(map[string]any, members)
	}
	d.lent = append(d.lent, m)
	return m
}

// newList returns a list of these elements.
func (d *decoder) newList(elements []any) []any {
	if !d.lends {
		return slices.Clone(elements)
	}
	begin := len(d.lists)
	d.lists = append(d.lists, elements...)
	return d.lists[begin:len(d.lists):len(d.lists)]
}

func (d *decoder) decode(text []byte, secret, inventory bool) (map[string]any, error) {
	d.text, d.at, d.err, d.secret, d.inventory = text, 0, nil, secret, inventory
	value := d.value(1, atTop)
	if d.err == nil {
		if d.at = skipSpace(text, d.at); d.at < len(text) {
			d.err = &syntaxError{text[d.at]}
		}
	}
	err := d.err
	d.text, d.err = nil, nil
	d.members, d.elements = clearedStack(d.members), clearedStack(d.elements)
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
func emptied[T any](list []T) []T {
	if cap(list) > maximumKept {
		return nil
	}
	clear(list)
	return list[:0]
}

// clearedStack lets go of what an error left, and of a stack that became unusually large.
func clearedStack[T any](stack []T) []T {
	if cap(stack) > maximumKept {
		return nil
	}
	clear(stack[:cap(stack)])
	return stack[:0]
}

// part of an object that a value is.
type part uint8

const (
	elsewhere part = iota
	atTop
	inMetadata
)

// value decodes what begins here. After an error it returns nil.
func (d *decoder) value(depth int, where part) any {
	if d.at = skipSpace(d.text, d.at); d.err != nil || d.at >= len(d.text) {
		d.fail(errShort)
		return nil
	}
	switch c := d.text[d.at]; c {
	case '{', '[':
		if depth > maximumNesting {
			d.fail(ErrTooDeep)
			return nil
		}
		d.at++
		if c == '{' {
			return d.object(depth, where)
		}
		return d.array(depth)
	case '"':
		return d.string()
	case 't':
		d.word("true")
		return true
	case 'f':
		d.word("false")
		return false
	case 'n':
		d.word("null")
		return nil
	default:
		return d.number()
	}
}

func (d *decoder) fail(err error) {
	if d.err == nil {
		d.err = err
	}
}

func (d *decoder) pass(next int, err error) bool {
	d.at = next
	if err != nil {
		d.fail(err)
	}
	return d.err == nil
}

func (d *decoder) word(word string) { d.pass(skipWord(d.text, d.at, word)) }

func (d *decoder) object(depth int, where part) any {
	base := len(d.members)
	if d.at = skipSpace(d.text, d.at); d.at < len(d.text) && d.text[d.at] == '}' {
		d.at++
		return d.newMap(0)
	}
	for closed := false; !closed; {
		if !d.pass(skipThrough(d.text, d.at, '"')) {
			return nil
		}
		key := d.key()
		if !d.pass(skipThrough(d.text, d.at, ':')) {
			return nil
		}
		if d.leftOut(where, key) {
			if !d.pass(skipValue(d.text, d.at, depth+1, false)) {
				return nil
			}
		} else {
			within := elsewhere
			if where == atTop && key == "metadata" {
				within = inMetadata
			}
			value := d.value(depth+1, within)
			d.members = append(d.members, member{key, value})
		}
		var next int
		var err error
		if next, closed, err = skipComma(d.text, d.at, '}'); !d.pass(next, err) {
			return nil
		}
	}
	made := d.newMap(len(d.members) - base)
	for _, m := range d.members[base:] {
		made[m.key] = m.value
	}
	d.members = d.members[:base]
	return made
}

// leftOut tells of which members not even the values are decoded.
func (d *decoder) leftOut(where part, key string) bool {
	switch where {
	case atTop:
		return d.secret && (key == "data" || key == "stringData")
	case inMetadata:
		return d.inventory && key == "managedFields"
	default:
		return false
	}
}

func (d *decoder) array(depth int) any {
	base := len(d.elements)
	if d.at = skipSpace(d.text, d.at); d.at < len(d.text) && d.text[d.at] == ']' {
		d.at++
		return []any{}
	}
	for closed := false; !closed; {
		value := d.value(depth+1, elsewhere)
		d.elements = append(d.elements, value)
		var next int
		var err error
		if next, closed, err = skipComma(d.text, d.at, ']'); !d.pass(next, err) {
			return nil
		}
	}
	made := d.newList(d.elements[base:])
	d.elements = d.elements[:base]
	return made
}

// quoted passes the rest of a string and returns what is between its quotes; plain: it stands for itself.
func (d *decoder) quoted() (inner []byte, plain bool) {
	begin := d.at
	if !d.pass(skipString(d.text, begin)) {
		return nil, true
	}
	inner = d.text[begin : d.at-1]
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
	if err := json.Unmarshal(d.text[d.at-len(inner)-2:d.at], &text); err != nil {
		d.fail(err)
	}
	return text
}

func (d *decoder) key() string {
	inner, plain := d.quoted()
	if !plain {
		return d.unquote(inner)
	}
	key, _ := d.remembered(inner).(string)
	return key
}

func (d *decoder) string() any {
	d.at++
	inner, plain := d.quoted()
	switch {
	case d.err != nil:
		return nil
	case !plain:
		return d.unquote(inner)
	default:
		return d.remembered(inner)
	}
}

// remembered is a string, the one that was met before if it was.
func (d *decoder) remembered(inner []byte) any {
	if len(inner) > longestMet {
		return string(inner)
	}
	met := &d.met[maphash.Bytes(d.seed, inner)%places]
	if text, ok := (*met).(string); !ok || text != string(inner) {
		*met = string(inner)
	}
	return *met
}

func (d *decoder) number() any {
	begin := d.at
	if c := d.text[begin]; c != '-' && (c < '0' || c > '9') {
		d.fail(&syntaxError{c})
		return nil
	}
	if !d.pass(skipNumber(d.text, begin, true)) {
		return nil
	}
	text := string(d.text[begin:d.at])
	if whole, err := strconv.ParseInt(text, 10, 64); err == nil {
		return whole
	}
	number, err := strconv.ParseFloat(text, 64)
	if err != nil {
		d.fail(fmt.Errorf("the number %s is too large", text))
		return nil
	}
	return number
}
