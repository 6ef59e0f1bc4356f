package continuity

import (
	"context"
	"encoding/json"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/wake"
)

const (
	advanceInterval = time.Second
	// advanceTimeout is short, because a stopping bridge advances its mark before it drains.
	advanceTimeout = 2 * time.Second
	// secretName distinguishes marks from the other values that the key file encrypts.
	secretName = "database-mark"
)

// Detector advances this bridge's mark, and exchanges marks with agents.
type Detector struct {
	store      *store.Store
	keyring    *identity.Keyring
	bridgeName string
	log        *slog.Logger
	latest     atomic.Pointer[encryptedMark]
	repairs    atomic.Pointer[Repairs]
	lostRows   atomic.Pointer[map[string]time.Time]
}

type encryptedMark struct {
	mark       store.Mark
	ciphertext []byte
}

// New returns a Detector for the bridge with the given name.
func New(s *store.Store, keyring *identity.Keyring, bridgeName string, log *slog.Logger) *Detector {
	return &Detector{store: s, keyring: keyring, bridgeName: bridgeName, log: log}
}

// Run advances the mark until ctx ends.
func (d *Detector) Run(ctx context.Context) error {
	var refreshedAt time.Time
	for range wake.Every(ctx, advanceInterval) {
		d.Advance(ctx)
		if isRecent(d.LastRestore()) && time.Since(refreshedAt) >= repairsRefreshInterval {
			refreshedAt = time.Now()
			d.refreshRepairs(ctx)
		}
	}
	return nil
}

// Advance commits a new mark. After a failure, the previous mark stays valid.
func (d *Detector) Advance(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, advanceTimeout)
	defer cancel()
	if err := d.store.AdvanceMark(ctx, d.bridgeName); err != nil {
		d.log.Debug("failed to check for a database restore; will retry", "error", err)
	}
}

// Current returns the encrypted mark for agents to keep, or nil if they must keep their previous mark.
func (d *Detector) Current() []byte {
	mark, ok := d.store.CurrentMark()
	if !ok {
		return nil
	}
	if latest := d.latest.Load(); latest != nil && latest.mark == mark {
		return latest.ciphertext
	}
	text, _ := json.Marshal(mark)                        // Strings and integers always have an encoding.
	ciphertext, _ := d.keyring.Encrypt(secretName, text) // Only crypto/rand could fail, and it never does.
	d.latest.Store(&encryptedMark{mark, ciphertext})
	return ciphertext
}

// Return queues the mark that an agent kept for a check. It ignores a value that no bridge with this key file issued.
func (d *Detector) Return(ciphertext []byte) {
	var mark store.Mark
	if text, err := d.keyring.Decrypt(secretName, ciphertext); err == nil && json.Unmarshal(text, &mark) == nil {
		d.store.ReturnMark(mark)
	}
}
