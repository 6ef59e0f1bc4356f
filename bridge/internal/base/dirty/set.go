// Package dirty collects the keys that a loop must process again, so that the loop does not visit all keys.
package dirty

import (
	"maps"
	"slices"
	"sync"
)

// Set holds each key at most once. The zero value is empty. Its methods may be called under any lock.
type Set struct {
	mu   sync.Mutex
	keys map[string]struct{}
}

// Add adds keys to the set.
func (s *Set) Add(keys ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.keys == nil {
		s.keys = map[string]struct{}{}
	}
	for _, key := range keys {
		s.keys[key] = struct{}{}
	}
}

// Remove removes a key from the set.
func (s *Set) Remove(key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.keys, key)
}

// Take empties the set, and returns its keys in sorted order. A caller that cannot process a key must add it again.
func (s *Set) Take() []string {
	s.mu.Lock()
	keys := s.keys
	s.keys = nil
	s.mu.Unlock()
	return slices.Sorted(maps.Keys(keys))
}
