package cacherepair

import (
	"maps"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// lastPollPeriod is how long a built-in account's last poll may write or delete rows after an agent has replaced it.
const lastPollPeriod = 2 * time.Minute

// recentHandovers holds the accounts that are within lastPollPeriod. It outlasts their sessions.
type recentHandovers struct {
	mu         sync.Mutex
	attachedAt map[string]time.Time
}

// recordAttach starts the period. A reconnect or a repair neither ends nor extends it.
func (h *recentHandovers) recordAttach(account string, result store.AttachResult) {
	if result.Resumed || result.NeedsRepair {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.attachedAt == nil {
		h.attachedAt = map[string]time.Time{}
	}
	h.attachedAt[account] = time.Now()
}

// lastPollEnd returns when the account's period ends, or the zero time if the account has none.
func (h *recentHandovers) lastPollEnd(account string) time.Time {
	h.mu.Lock()
	defer h.mu.Unlock()
	attachedAt, isRecent := h.attachedAt[account]
	if !isRecent {
		return time.Time{}
	}
	return attachedAt.Add(lastPollPeriod)
}

func (h *recentHandovers) contains(account string) bool { return !h.lastPollEnd(account).IsZero() }

func (h *recentHandovers) expire(now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	maps.DeleteFunc(h.attachedAt, func(_ string, at time.Time) bool { return now.Sub(at) >= lastPollPeriod })
}
