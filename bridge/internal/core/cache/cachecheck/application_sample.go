package cachecheck

import (
	"context"
	"maps"
	"time"

	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

const (
	// maxApplicationListings limits the accounts whose applications one check lists.
	maxApplicationListings = 500
	// applicationListingTimeout keeps a backlog of writes, for which a listing waits, from delaying the next check.
	applicationListingTimeout = 2 * time.Second
)

// applicationSampler finds the accounts whose application rows have changed, without reading all accounts. Clouddriver
// deletes an application by its ID, for all accounts in one statement. One intact account therefore proves that none
// of its applications was deleted, unless a comparison may have repaired that account since the previous check.
//
// A sampler is not safe for concurrent use.
type applicationSampler struct {
	cache Cache
	// mayBePolled reports whether a built-in account can write to an account's rows. Such an account is always read.
	mayBePolled func(account string) bool
	// intact holds the accounts whose rows matched their last comparison at the previous check. Each value identifies
	// that comparison, because each comparison allocates its digest.
	intact map[string]*link.Rows
	// applications holds the row hashes behind each digest. An application's row is the same in every account.
	applications map[link.Rows][]uint64
}

// findChanged returns the stored digest of each account that does not match its last comparison. compared has the
// result of link.Bridge.LastComparedDigest for each account. The due accounts are always read, which bounds the delay
// for a change that affects only one account.
func (s *applicationSampler) findChanged(ctx context.Context, compared map[string]*link.Rows,
	due []string) (map[string]link.Rows, error) {
	sample, skipped := s.chooseSample(compared, due)
	changed, err := s.readChanged(ctx, sample, compared)
	if err != nil {
		return nil, err
	}
	if s.hasUnexpectedChange(changed, compared) {
		others, err := s.readChanged(ctx, skipped, compared)
		if err != nil {
			return nil, err
		}
		maps.Copy(changed, others)
	}

	intact := make(map[string]*link.Rows, len(compared))
	for account, digest := range compared {
		if _, isChanged := changed[account]; !isChanged {
			intact[account] = digest
		}
	}
	s.intact = intact
	return changed, nil
}

// isSettled reports whether an account was intact at the previous check, and was neither written nor compared since.
func (s *applicationSampler) isSettled(account string, compared *link.Rows) bool {
	return compared != nil && s.intact[account] == compared
}

// chooseSample returns the accounts to read. The settled accounts among them have every application of the others.
func (s *applicationSampler) chooseSample(compared map[string]*link.Rows, due []string) (sample, skipped []string) {
	isDue := make(map[string]bool, len(due))
	for _, account := range due {
		isDue[account] = true
	}

	covered := map[uint64]bool{}
	for account, digest := range compared {
		if !s.isSettled(account, digest) {
			sample = append(sample, account)
			continue
		}

		applications, isListed := s.applications[*digest]
		coveredBefore := len(covered)
		for _, hash := range applications {
			covered[hash] = true
		}
		isCovered := isListed && len(covered) == coveredBefore
		if isCovered && !isDue[account] && !s.mayBePolled(account) {
			skipped = append(skipped, account)
		} else {
			sample = append(sample, account)
		}
	}
	return sample, skipped
}

func (s *applicationSampler) readChanged(ctx context.Context, accounts []string,
	compared map[string]*link.Rows) (map[string]link.Rows, error) {
	found, err := s.cache.Digests(ctx, accounts, cats.Applications)
	if err != nil {
		return nil, err
	}
	changed := map[string]link.Rows{}
	for _, account := range accounts {
		stored := link.Rows{Count: found[account].Count, Xor: found[account].XOR}
		if compared[account] == nil || *compared[account] != stored {
			changed[account] = stored
		}
	}
	return changed, nil
}

func (s *applicationSampler) hasUnexpectedChange(changed map[string]link.Rows, compared map[string]*link.Rows) bool {
	for account := range changed {
		if s.isSettled(account, compared[account]) {
			return true
		}
	}
	return false
}

// listApplications lists the applications behind the new digests of intact accounts, and drops the unused digests.
// A failure is harmless, because every check reads the accounts that are not listed.
func (s *applicationSampler) listApplications(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, applicationListingTimeout)
	defer cancel()
	known := make(map[link.Rows][]uint64, len(s.applications))
	missing := map[link.Rows]string{}
	for account, digest := range s.intact {
		if hashes, isListed := s.applications[*digest]; isListed {
			known[*digest] = hashes
		} else if len(missing) < maxApplicationListings {
			missing[*digest] = account
		}
	}
	s.applications = known

	for digest, account := range missing {
		entries, err := s.cache.Entries(ctx, account, &linkv1.Group{Type: string(cats.Applications)})
		if err != nil {
			return
		}
		hashes := make([]uint64, len(entries))
		listed := link.Rows{Count: uint64(len(entries))}
		for i, entry := range entries {
			hashes[i] = entry.GetHash()
			listed.Xor ^= entry.GetHash()
		}
		if listed == digest { // The rows can have changed since the check.
			known[digest] = hashes
		}
	}
}
