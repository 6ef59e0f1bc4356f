package plan

import (
	"bytes"
	"reflect"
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
	values []sharedValue
}

// sharedValue is a JSON object together with the text from which it was decoded.
type sharedValue struct {
	text   []byte
	object map[string]any
	// encoded returns the JSON that fingerprints hash. encodedAnnotations returns the same for a map of annotations.
	encoded, encodedAnnotations func() encodedJSON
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

// findObject returns the shared value whose object is value itself, and not only equal to value.
func (s *SharedDecoder) findObject(value any) (_ sharedValue, found bool) {
	if _, isObject := value.(map[string]any); s == nil || !isObject {
		return sharedValue{}, false
	}
	address := reflect.ValueOf(value).UnsafePointer()
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, v := range s.values {
		if reflect.ValueOf(v.object).UnsafePointer() == address {
			return v, true
		}
	}
	return sharedValue{}, false
}

// encodedOrSelf returns the encoding of a shared value, and any other value unchanged.
func (s *SharedDecoder) encodedOrSelf(value any) any {
	if shared, found := s.findObject(value); found {
		return shared.encoded()
	}
	return value
}

// isSharedField reports whether a SharedDecoder shares the values of a field.
func isSharedField(name string) bool { return name == "template" || name == "annotations" }

// readObject decodes the next value of d, which is an object that follows its name.
func (s *SharedDecoder) readObject(d valueDecoder) (any, error) {
	text := d.content[d.tokens.InputOffset():]
	text = text[bytes.IndexByte(text, '{'):]
	if known, found := s.find(text); found {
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

// find returns the known value with which text begins.
func (s *SharedDecoder) find(text []byte) (_ sharedValue, found bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.findLocked(text)
}

func (s *SharedDecoder) findLocked(text []byte) (_ sharedValue, found bool) {
	for _, v := range s.values {
		if bytes.HasPrefix(text, v.text) {
			return v, true
		}
	}
	return sharedValue{}, false
}

// add stores a valid JSON object, unless it is known or the limit is reached.
func (s *SharedDecoder) add(text []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, found := s.findLocked(text); found || len(s.values) == maxSharedValues {
		return
	}
	v := sharedValue{text: bytes.Clone(text)}
	v.object, _ = Decode(text) // Decode the text again, so that the object contains no other shared value.
	v.encoded = sync.OnceValue(func() encodedJSON { return appendJSON(nil, v.object) })
	v.encodedAnnotations = sync.OnceValue(func() encodedJSON {
		return appendJSON(nil, withoutControllerAnnotations(v.object))
	})
	s.values = append(s.values, v)
}
