package kubejson

import (
	"bytes"
	"slices"

	"github.com/fairlead/fairlead/internal/cachefields"
	"github.com/fairlead/fairlead/internal/jsonscan"
	"github.com/fairlead/fairlead/proto/cats"
)

// Most watch events are for pods, and the inventory only stores their spec and status. This file converts these fields
// directly to the JSON of a row. Building their maps and encoding them again would be half of an agent's work.
//
// decoder.canonical begins with a copy of the input, and converted values follow. A scalar that is already canonical
// therefore stays where it is until its container is written.

const (
	// maxCanonicalDepth limits the direct conversion, which keeps a copy of a value for each container around it.
	maxCanonicalDepth = 10
	// maxPlainDigits is the length of the longest integer that always fits in an int64.
	maxPlainDigits = 18
	// maxInsertedMembers is the number of members up to which an insertion sort is the fastest.
	maxInsertedMembers = 32
)

// span is a part of decoder.canonical. Unlike a slice, it costs the garbage collector nothing.
type span struct{ begin, end int }

// canonicalMember is a converted member of an object. An element of an array has only a value.
type canonicalMember struct{ key, quotedKey, value span }

func (d *decoder) bytesOf(s span) []byte { return d.canonical[s.begin:s.end] }

func (d *decoder) isNull(value span) bool { return d.canonical[value.begin] == 'n' }

// decodeCanonical returns the value at the current position as cats.CanonicalJSON, or nil if the value is null.
func (d *decoder) decodeCanonical(depth int, mask *cachefields.Mask) any {
	if len(d.canonical) == 0 {
		d.canonical = append(d.canonical, d.input...)
	}
	value := d.readCanonical(depth, mask)
	if d.err != nil || d.isNull(value) {
		return nil
	}
	return cats.CanonicalJSON(d.bytesOf(value))
}

// readCanonical returns what cats.AppendCanonicalJSON would append for the result of decodeValue. The position must be
// at the first character of a value.
func (d *decoder) readCanonical(depth int, mask *cachefields.Mask) span {
	begin := d.pos
	switch first := jsonscan.Peek(d.input, begin); {
	case first == '"':
		quoted, _ := d.readCanonicalString()
		return quoted
	case first == '{' && depth <= maxCanonicalDepth:
		return d.readCanonicalObject(depth, mask)
	case first == '[' && depth <= maxCanonicalDepth:
		return d.readCanonicalArray(depth, mask.Element())
	case first == 't', first == 'f', first == 'n':
		d.decodeValue(depth, mask)
		return span{begin, d.pos}
	}
	if end, err := jsonscan.SkipNumber(d.input, begin); err == nil && isPlainInteger(d.input[begin:end]) {
		d.pos = end
		return span{begin, end}
	}
	return d.encodeCanonical(d.decodeValue(depth, mask))
}

// isPlainInteger reports whether a valid number is certain to be encoded again as it is.
func isPlainInteger(number []byte) bool {
	isOther := func(c byte) bool { return c < '0' || c > '9' }
	return len(number) <= maxPlainDigits && !slices.ContainsFunc(number, isOther)
}

// readCanonicalString converts the string whose opening quote is at the current position, and also returns its text.
func (d *decoder) readCanonicalString() (quoted, text span) {
	begin := d.pos
	d.pos++
	inner, plain := d.readQuoted()
	if d.err != nil {
		return span{}, span{}
	}
	if plain {
		return span{begin, d.pos}, span{begin + 1, d.pos - 1}
	}
	unquoted := d.unquote(inner)
	quoted = d.encodeCanonical(unquoted)
	d.canonical = append(d.canonical, unquoted...)
	return quoted, span{quoted.end, len(d.canonical)}
}

func (d *decoder) encodeCanonical(value any) span {
	begin := len(d.canonical)
	var err error
	if d.canonical, err = cats.AppendCanonicalJSON(d.canonical, value); err != nil {
		d.fail(err)
	}
	return span{begin, len(d.canonical)}
}

func (d *decoder) readCanonicalArray(depth int, element *cachefields.Mask) span {
	base := len(d.canonicalMembers)
	d.pos++
	for closed := d.consume(']'); !closed; closed = d.consumeSeparator(']') {
		if !d.skipUnselected(depth+1, element) {
			value := d.readCanonical(depth+1, element)
			d.canonicalMembers = append(d.canonicalMembers, canonicalMember{value: value})
		}
	}

	out := append(d.canonical, '[')
	for _, m := range d.canonicalMembers[base:] {
		out = append(append(out, d.bytesOf(m.value)...), ',')
	}
	return d.closeCanonical(out, ']', base)
}

func (d *decoder) readCanonicalObject(depth int, mask *cachefields.Mask) span {
	base := len(d.canonicalMembers)
	d.pos++
	for closed := d.consume('}'); !closed; closed = d.consumeSeparator('}') {
		d.readCanonicalMember(depth, mask)
	}
	if d.err != nil {
		return span{}
	}

	members := d.canonicalMembers[base:]
	d.sortMembers(members)
	out := append(d.canonical, '{')
	for i := range members {
		m := &members[i]
		isReplaced := i+1 < len(members) && bytes.Equal(d.bytesOf(m.key), d.bytesOf(members[i+1].key))
		if isReplaced || d.isNull(m.value) {
			continue
		}
		out = append(append(out, d.bytesOf(m.quotedKey)...), ':')
		out = append(append(out, d.bytesOf(m.value)...), ',')
	}
	return d.closeCanonical(out, '}', base)
}

// readCanonicalMember converts a member of an object, and adds it to canonicalMembers if mask selects it.
func (d *decoder) readCanonicalMember(depth int, mask *cachefields.Mask) {
	if d.pos = jsonscan.SkipSpace(d.input, d.pos); jsonscan.Peek(d.input, d.pos) != '"' {
		d.fail(jsonscan.Unexpected(d.input, d.pos))
		return
	}
	quotedKey, key := d.readCanonicalString()
	if !d.consume(':') {
		d.fail(jsonscan.Unexpected(d.input, d.pos))
		return
	}
	if field := mask.Field(d.bytesOf(key)); !d.skipUnselected(depth+1, field) {
		value := d.readCanonical(depth+1, field)
		d.canonicalMembers = append(d.canonicalMembers, canonicalMember{key: key, quotedKey: quotedKey, value: value})
	}
}

// closeCanonical ends the container that out has added to d.canonical, and removes its members from the stack.
func (d *decoder) closeCanonical(out []byte, closing byte, base int) span {
	if last := len(out) - 1; out[last] == ',' {
		out = out[:last]
	}
	begin := len(d.canonical)
	d.canonical = append(out, closing)
	d.canonicalMembers = d.canonicalMembers[:base]
	return span{begin, len(d.canonical)}
}

// sortMembers sorts members by key, and keeps the order of equal keys.
func (d *decoder) sortMembers(members []canonicalMember) {
	if len(members) > maxInsertedMembers {
		slices.SortStableFunc(members, func(a, b canonicalMember) int {
			return bytes.Compare(d.bytesOf(a.key), d.bytesOf(b.key))
		})
		return
	}
	for i := 1; i < len(members); i++ {
		m := members[i]
		key := d.bytesOf(m.key)
		j := i
		for ; j > 0 && isKeyBefore(key, d.bytesOf(members[j-1].key)); j-- {
			members[j] = members[j-1]
		}
		members[j] = m
	}
}

// isKeyBefore avoids a call for most keys, which differ in their first byte.
func isKeyBefore(a, b []byte) bool {
	if len(a) > 0 && len(b) > 0 && a[0] != b[0] {
		return a[0] < b[0]
	}
	return string(a) < string(b)
}

// consume consumes c if it is the next character after whitespace, and reports whether it was.
func (d *decoder) consume(c byte) bool {
	if d.pos = jsonscan.SkipSpace(d.input, d.pos); jsonscan.Peek(d.input, d.pos) != c {
		return false
	}
	d.pos++
	return true
}

// consumeSeparator consumes a comma or the closing delimiter. It reports whether the value has ended or is invalid.
func (d *decoder) consumeSeparator(end byte) bool {
	next, closed, err := jsonscan.SkipSeparator(d.input, d.pos, end)
	return !d.advance(next, err) || closed
}
