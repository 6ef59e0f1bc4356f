package session

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/store"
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

func (h *recentHandovers) contains(account string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	_, found := h.attachedAt[account]
	return found
}

func (h *recentHandovers) list() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Collect(maps.Keys(h.attachedAt))
}

func (h *recentHandovers) expire(now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	maps.DeleteFunc(h.attachedAt, func(_ string, at time.Time) bool { return now.Sub(at) >= lastPollPeriod })
}
