package kubejson

import (
	"bytes"
	"slices"

	"github.com/fairlead/fairlead/internal/cachefields"
	"github.com/fairlead/fairlead/proto/cats"
)

// Most watch events are for pods, and the inventory only stores their spec and status. This file converts these fields
// directly to the JSON of a row. Building their maps and encoding them again would be half of an agent's work.

// maxCanonicalDepth limits the direct conversion, which copies a value once for each object around it.
const maxCanonicalDepth = 16

// canonicalMember is a member of an object that is being converted. Its JSON is decoder.canonical[begin:end].
type canonicalMember struct {
	key        []byte
	begin, end int
	isNull     bool
}

// decodeCanonical returns the value at the current position as cats.CanonicalJSON, or nil if the value is null.
func (d *decoder) decodeCanonical(depth int, mask *cachefields.Mask) any {
	begin := len(d.canonical)
	if d.appendCanonical(depth, mask); d.err != nil || d.canonical[begin] == 'n' {
		return nil
	}
	return cats.CanonicalJSON(d.canonical[begin:])
}

// appendCanonical appends to d.canonical what cats.AppendCanonicalJSON would append for the result of decodeValue.
func (d *decoder) appendCanonical(depth int, mask *cachefields.Mask) {
	switch {
	case depth <= maxCanonicalDepth && d.consume('{'):
		d.appendCanonicalObject(depth, mask)
	case depth <= maxCanonicalDepth && d.consume('['):
		d.canonical = append(d.canonical, '[')
		for closed := d.consume(']'); !closed; closed = d.consumeSeparator(']') {
			if !d.skipUnselected(depth+1, mask.Element()) {
				d.appendCanonical(depth+1, mask.Element())
				d.canonical = append(d.canonical, ',')
			}
		}
		d.canonical = append(bytes.TrimSuffix(d.canonical, []byte(",")), ']')
	case d.consume('"'):
		d.appendCanonicalString()
	default:
		d.appendDecoded(d.decodeValue(depth, mask))
	}
}

// appendCanonicalString converts the rest of a string, and returns its value.
func (d *decoder) appendCanonicalString() []byte {
	begin := d.pos - 1
	inner, plain := d.readQuoted()
	if plain {
		d.canonical = append(d.canonical, d.input[begin:d.pos]...)
		return inner
	}
	text := d.unquote(inner)
	d.appendDecoded(text)
	return []byte(text)
}

func (d *decoder) appendDecoded(value any) {
	var err error
	if d.canonical, err = cats.AppendCanonicalJSON(d.canonical, value); err != nil {
		d.fail(err)
	}
}

// appendCanonicalObject converts the members in their original order, and then replaces them with the sorted object.
func (d *decoder) appendCanonicalObject(depth int, mask *cachefields.Mask) {
	begin, members := len(d.canonical), make([]canonicalMember, 0, 16)
	for closed := d.consume('}'); !closed; closed = d.consumeSeparator('}') {
		if !d.advance(skipExpected(d.input, d.pos, '"')) {
			return
		}
		memberBegin := len(d.canonical)
		key := d.appendCanonicalString()
		if !d.advance(skipExpected(d.input, d.pos, ':')) {
			return
		}
		field := mask.Field(key)
		if d.skipUnselected(depth+1, field) {
			d.canonical = d.canonical[:memberBegin]
			continue
		}
		d.canonical = append(d.canonical, ':')
		valueBegin := len(d.canonical)
		if d.appendCanonical(depth+1, field); d.err != nil {
			return
		}
		members = append(members, canonicalMember{key, memberBegin, len(d.canonical), d.canonical[valueBegin] == 'n'})
	}
	slices.SortStableFunc(members, func(a, b canonicalMember) int { return bytes.Compare(a.key, b.key) })
	out, sortedBegin := d.canonical, len(d.canonical)
	out = append(out, '{')
	for i, m := range members {
		// The last member with a key replaces the earlier ones.
		if !m.isNull && (i+1 == len(members) || !bytes.Equal(m.key, members[i+1].key)) {
			out = append(append(out, out[m.begin:m.end]...), ',')
		}
	}
	d.canonical = append(append(out[:begin], bytes.TrimSuffix(out[sortedBegin:], []byte(","))...), '}')
}

// consume consumes c if it is the next character after whitespace, and reports whether it was.
func (d *decoder) consume(c byte) bool {
	if d.pos = skipSpace(d.input, d.pos); d.pos >= len(d.input) || d.input[d.pos] != c {
		return false
	}
	d.pos++
	return true
}

// consumeSeparator consumes a comma or the closing delimiter. It reports whether the value has ended or is invalid.
func (d *decoder) consumeSeparator(end byte) bool {
	next, closed, err := skipSeparator(d.input, d.pos, end)
	return !d.advance(next, err) || closed
}
