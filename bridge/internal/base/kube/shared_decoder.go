package kube

import (
	"bytes"
	"reflect"
	"slices"
	"sync"
)

const (
	// maxSharedValues and maxSharedValueBytes limit the memory of a SharedDecoder.
	maxSharedValues, maxSharedValueBytes = 16, 32 << 10
	// minSharedValueBytes is the size below which a value is not worth sharing.
	minSharedValueBytes = 512
)

// SharedDecoder decodes the copies of objects that the members of a group return. The copies mostly have the same pod
// template and annotations, so it decodes each distinct one once and lets the results share it. Callers must therefore
// not modify the results.
//
// It is safe for concurrent use. A nil SharedDecoder shares nothing.
type SharedDecoder struct {
	mu sync.RWMutex
	// values only grows, and its elements never change.
	values []*sharedValue
}

// sharedValue is a JSON object together with the text from which it was decoded.
type sharedValue struct {
	text   []byte
	object map[string]any
	// encoded returns the JSON that fingerprints hash. encodedAnnotations returns the same for a map of annotations.
	encoded, encodedAnnotations func() encodedJSON
	// lastApplied returns the last applied manifest in a map of annotations, or nil.
	lastApplied func() Object
}

// Decode is like the function Decode, but also rejects text after the object. Content that it accepts is therefore
// valid JSON.
func (s *SharedDecoder) Decode(content []byte) (Object, error) {
	o, rest, err := decodeObject(content, s)
	if len(bytes.TrimLeft(rest, " \t\r\n")) > 0 {
		return nil, errInvalidManifest
	}
	return o, err
}

// find returns the first shared value that matches, or nil.
func (s *SharedDecoder) find(matches func(*sharedValue) bool) *sharedValue {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if i := slices.IndexFunc(s.values, matches); i >= 0 {
		return s.values[i]
	}
	return nil
}

// findObject returns the shared value whose object is value itself, and not only equal to value, or nil.
func (s *SharedDecoder) findObject(value any) *sharedValue {
	if _, isObject := value.(map[string]any); s == nil || !isObject {
		return nil
	}
	address := reflect.ValueOf(value).UnsafePointer()
	return s.find(func(v *sharedValue) bool { return reflect.ValueOf(v.object).UnsafePointer() == address })
}

// encodedOrSelf returns the encoding of a shared value, and any other value unchanged.
func (s *SharedDecoder) encodedOrSelf(value any) any {
	if shared := s.findObject(value); shared != nil {
		return shared.encoded()
	}
	return value
}

// lastApplied is like Object.LastApplied, but decodes the manifest of shared annotations only once.
func (s *SharedDecoder) lastApplied(o Object) Object {
	if shared := s.findObject(o.NestedObject("metadata")["annotations"]); shared != nil {
		return shared.lastApplied()
	}
	return o.LastApplied()
}

// isSharedField reports whether a SharedDecoder shares the values of a field.
func isSharedField(name string) bool { return name == "template" || name == "annotations" }

// readObject decodes the next value of d, which is an object that follows its name.
func (s *SharedDecoder) readObject(d valueDecoder) (any, error) {
	text := d.content[d.tokens.InputOffset():]
	text = text[bytes.IndexByte(text, '{'):]
	if known := s.find(func(v *sharedValue) bool { return bytes.HasPrefix(text, v.text) }); known != nil {
		_, err := d.tokens.ReadValue()
		return known.object, err
	}
	value, err := d.readValue()
	size := len(text) - len(d.content[d.tokens.InputOffset():])
	if err == nil && size >= minSharedValueBytes && size <= maxSharedValueBytes {
		s.add(text[:size])
	}
	return value, err
}

// add stores a valid JSON object, unless it is known or the limit is reached.
func (s *SharedDecoder) add(text []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	isKnown := slices.ContainsFunc(s.values, func(v *sharedValue) bool { return bytes.Equal(text, v.text) })
	if isKnown || len(s.values) == maxSharedValues {
		return
	}
	v := &sharedValue{text: bytes.Clone(text)}
	v.object, _ = Decode(text) // Decode the text again, so that the object contains no other shared value.
	v.encoded = sync.OnceValue(func() encodedJSON { return appendJSON(nil, v.object) })
	v.encodedAnnotations = sync.OnceValue(func() encodedJSON {
		return appendJSON(nil, hashedAnnotations(v.object))
	})
	v.lastApplied = sync.OnceValue(Object{"metadata": map[string]any{"annotations": v.object}}.LastApplied)
	s.values = append(s.values, v)
}
