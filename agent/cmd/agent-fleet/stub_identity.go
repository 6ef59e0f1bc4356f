package main

import (
	"context"
	"sync/atomic"
)

// memoryStore stands in for the Secret with an agent's key, without which a bridge rejects a single-use token.
type memoryStore struct{ data atomic.Pointer[[]byte] }

// String implements identity.Store.
func (*memoryStore) String() string { return "memory" }

// Load implements identity.Store.
func (s *memoryStore) Load(context.Context) ([]byte, error) {
	if data := s.data.Load(); data != nil {
		return *data, nil
	}
	return nil, nil
}

// SaveIfAbsent implements identity.Store.
func (s *memoryStore) SaveIfAbsent(ctx context.Context, data []byte) ([]byte, error) {
	s.data.CompareAndSwap(nil, &data)
	return s.Load(ctx)
}

// Save implements identity.Store.
func (s *memoryStore) Save(_ context.Context, data []byte) error {
	s.data.Store(&data)
	return nil
}

// UpdateReplicas implements identity.Store. No other process shares the store, so it keeps no record.
func (*memoryStore) UpdateReplicas(_ context.Context, mutate func(current []byte) []byte) error {
	mutate(nil)
	return nil
}
