package plan

import (
	"strings"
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
	text   string
	object map[string]any
}

// Decode is like the function Decode.
func (s *SharedDecoder) Decode(content []byte) (Object, error) {
	if o := decodeFast(content, s); o != nil {
		return o, nil
	}
	return decodeStandard(content)
}

// isSharedField reports whether a SharedDecoder shares the values of a field.
func isSharedField(name string) bool { return name == "template" || name == "annotations" }

// decodeValue decodes the next value of d.
func (s *SharedDecoder) decodeValue(d *fastDecoder, depth int) any {
	if d.peek() != '{' {
		return d.value(depth)
	}
	text := d.text
	if known, found := s.find(text); found {
		d.text = text[len(known.text):]
		return known.object
	}
	value := d.value(depth)
	if size := len(text) - len(d.text); !d.failed && size >= minSharedValueBytes && size <= maxSharedValueBytes {
		s.add(text[:size])
	}
	return value
}

// find returns the known value with which text begins.
func (s *SharedDecoder) find(text string) (_ sharedValue, found bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.findLocked(text)
}

func (s *SharedDecoder) findLocked(text string) (_ sharedValue, found bool) {
	for _, v := range s.values {
		if strings.HasPrefix(text, v.text) {
			return v, true
		}
	}
	return sharedValue{}, false
}

// add stores a valid JSON object, unless it is known or the limit is reached.
func (s *SharedDecoder) add(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, found := s.findLocked(text); found || len(s.values) == maxSharedValues {
		return
	}
	// Decode a copy, because the keys of a decoded object keep their whole input in memory.
	v := sharedValue{text: strings.Clone(text)}
	d := fastDecoder{text: v.text}
	v.object, _ = d.value(0).(map[string]any)
	s.values = append(s.values, v)
}
