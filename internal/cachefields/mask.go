package cachefields

import "github.com/fairlead/fairlead/proto/cats"

// Mask selects parts of a JSON value. A nil Mask selects nothing. Masks are immutable once they are returned.
type Mask struct {
	shape shape
	// fields holds the masks of an object's named members. others applies to the remaining members, or to the elements
	// of a list.
	fields map[string]*Mask
	others *Mask
}

// shape is the type that a value must have to be selected.
type shape uint8

const (
	scalarShape shape = iota
	stringShape
	objectShape
	listShape
	anyShape
)

// Everything returns the mask that selects a whole value.
func Everything() *Mask { return everything }

var everything = func() *Mask {
	m := &Mask{shape: anyShape}
	m.others = m
	return m
}()

// Field returns the mask of an object's member.
func (m *Mask) Field(name []byte) *Mask {
	if field, found := m.fields[string(name)]; found {
		return field
	}
	return m.others
}

// Element returns the mask of a list's elements.
func (m *Mask) Element() *Mask { return m.others }

// Accepts reports whether m selects a value whose JSON starts with the given character.
func (m *Mask) Accepts(first byte) bool {
	switch {
	case m == nil:
		return false
	case m.shape == anyShape:
		return true
	case first == '{':
		return m.shape == objectShape
	case first == '[':
		return m.shape == listShape
	case first == '"':
		return m.shape == stringShape || m.shape == scalarShape
	}
	return m.shape == scalarShape && first != 'n'
}

// Prune removes the fields that m does not select from a decoded object. It leaves cats.CanonicalJSON unchanged, which
// the decoder has already masked.
func (m *Mask) Prune(object map[string]any) {
	for name, value := range object {
		field := m.Field([]byte(name))
		if !field.Accepts(firstCharacter(value)) {
			delete(object, name)
		} else if pruned, isShorter := field.pruneValue(value); isShorter {
			object[name] = pruned
		}
	}
}

// pruneValue prunes a value in place. isShorter is true if the result is a list that has lost elements.
func (m *Mask) pruneValue(value any) (pruned any, isShorter bool) {
	if m == everything {
		return value, false
	}
	switch v := value.(type) {
	case map[string]any:
		m.Prune(v)
	case []any:
		kept := v[:0]
		for _, element := range v {
			if m.others.Accepts(firstCharacter(element)) {
				element, _ = m.others.pruneValue(element)
				kept = append(kept, element)
			}
		}
		if len(kept) < len(v) {
			return kept, true
		}
	}
	return value, false
}

// firstCharacter returns the first character of a JSON value of the same type.
func firstCharacter(value any) byte {
	switch v := value.(type) {
	case map[string]any:
		return '{'
	case []any:
		return '['
	case string:
		return '"'
	case cats.CanonicalJSON:
		return v[0]
	case nil:
		return 'n'
	}
	return '0'
}
