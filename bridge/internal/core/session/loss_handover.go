package session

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
	mu        sync.Mutex
	byAccount map[string]handover
}

type handover struct {
	attachedAt time.Time
	// wasPolled is true once rows of Clouddriver's polling were deleted. Only such rows distinguish a handover from the
	// restart of an agent that replaced the built-in account long ago.
	wasPolled bool
}

// recordAttach starts the period. A reconnect or a repair neither ends nor extends it.
func (h *recentHandovers) recordAttach(account string, result store.AttachResult) {
	if result.Resumed || result.NeedsRepair {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.byAccount == nil {
		h.byAccount = map[string]handover{}
	}
	entry := h.byAccount[account]
	entry.attachedAt = time.Now()
	h.byAccount[account] = entry
}

// recordPolledRows does nothing outside of the period, so that a Clouddriver that keeps polling cannot prolong it.
func (h *recentHandovers) recordPolledRows(account string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	entry, found := h.byAccount[account]
	if !found {
		return
	}
	entry.wasPolled = true
	h.byAccount[account] = entry
}

func (h *recentHandovers) contains(account string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	_, found := h.byAccount[account]
	return found
}

func (h *recentHandovers) polledAccounts() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	var accounts []string
	for account, entry := range h.byAccount {
		if entry.wasPolled {
			accounts = append(accounts, account)
		}
	}
	return accounts
}

func (h *recentHandovers) expire(now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	maps.DeleteFunc(h.byAccount, func(_ string, entry handover) bool {
		return now.Sub(entry.attachedAt) >= lastPollPeriod
	})
}
