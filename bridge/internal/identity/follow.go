package identity

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/store"
)

// refresh reads all tokens.
func (t *Tokens) refresh(ctx context.Context) error {
	began := time.Now()
	list, err := t.store.Tokens(ctx)
	if err != nil {
		return err
	}
	t.learn(list, time.Now())
	t.forget(list, began)
	return nil
}

// forget ends tokens whose row somebody deleted: they are not in a list that was read after them.
func (t *Tokens) forget(list []store.Token, began time.Time) {
	there := make(map[[32]byte]bool, len(list))
	for _, k := range list {
		there[k.Hash] = true
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for hash, k := range t.byHash {
		if there[hash] || k.read.After(began) {
			continue
		}
		if !k.over {
			k.over = true
			close(k.ended)
		}
		delete(t.byHash, hash)
		delete(t.byID, k.ID)
	}
}

// Run follows what other bridges do with tokens, and notes which were used, until ctx ends.
func (t *Tokens) Run(ctx context.Context) error {
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	var last look
	for {
		if err := t.poll(ctx, &last); err != nil && ctx.Err() == nil {
			t.log.Debug("failed to read tokens", "error", err)
			// Without the database, time goes on.
			t.mu.Lock()
			t.expire(time.Now())
			t.mu.Unlock()
		}
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
	}
}

// look is what was seen of the table when all of it was read last.
type look struct {
	state string
	at    time.Time
}

func (t *Tokens) poll(ctx context.Context, last *look) error {
	state, err := t.store.TokensDigest(ctx)
	if err != nil {
		return err
	}
	if now := time.Now(); state != last.state || now.Sub(last.at) >= readInterval {
		if err := t.refresh(ctx); err != nil {
			return err
		}
		*last = look{state, now}
	}
	t.mu.Lock()
	t.expire(time.Now())
	ids := make([]string, 0, len(t.used))
	for id := range t.used {
		ids = append(ids, id)
	}
	clear(t.used)
	t.mu.Unlock()
	return t.store.TouchTokens(ctx, ids)
}
