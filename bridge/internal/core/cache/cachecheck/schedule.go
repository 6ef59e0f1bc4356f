package cachecheck

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"time"
)

// window is the time after one tick, up to and including the next.
type window struct{ after, through time.Time }

// slot selects one instant in every period. It follows from a name, so all bridges agree on it.
type slot int64

func slotOf(name string) slot {
	sum := sha256.Sum256([]byte(name))
	return slot(binary.BigEndian.Uint64(sum[:]) >> 2)
}

// includes reports whether a slot's instant is in the window. A period of zero has no instants.
func (w window) includes(s slot, period time.Duration) bool {
	if period == 0 {
		return false
	}
	offset := int64(s) % int64(period)
	return (w.through.UnixNano()+offset)/int64(period) > (w.after.UnixNano()+offset)/int64(period)
}

// rotation gives accounts turns in the order of their names. Accounts can come and go between turns.
type rotation struct {
	// last is the account that had the last turn, or "" before the first.
	last string
}

// upcoming returns the accounts whose turns are next, each at most once. The accounts must be sorted. The first turn
// depends on start, so that restarts do not favor the first names.
func (r *rotation) upcoming(accounts []string, count int, start slot) []string {
	if len(accounts) == 0 {
		return nil
	}
	first, isFound := slices.BinarySearch(accounts, r.last)
	if isFound {
		first++
	}
	if r.last == "" {
		first = int(start % slot(len(accounts)))
	}

	next := make([]string, min(count, len(accounts)))
	for i := range next {
		next[i] = accounts[(first+i)%len(accounts)]
	}
	return next
}
