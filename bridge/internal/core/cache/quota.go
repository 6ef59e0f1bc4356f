package cache

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// recountInterval is the minimum time between two queries that count the stored applications or links of an account
// that has reached its quota.
const recountInterval = 30 * time.Second

// quotaTracker restricts each account to its allowed kinds, and limits its number of applications and links.
// Applications are limited because they are the only rows that accounts share. Links are limited because Clouddriver
// follows them when it builds API responses.
//
// The tracker estimates usage by counting every written row or link as new. It queries the stored rows only when the
// estimate exceeds the limit, so an account well below its limits causes no extra queries.
type quotaTracker struct {
	maxApplications, maxLinks int
	policyFor                 func(account string) *linkv1.CachePolicy

	mu       sync.Mutex
	accounts map[string]*accountUsage
}

// accountUsage is the quota state of one account.
type accountUsage struct {
	applicationCounter, linkCounter quotaCounter
	// policy is the cache policy from which kindFilter was built.
	policy     *linkv1.CachePolicy
	kindFilter *kindFilter
}

// quotaCounter is an upper bound of the number of applications or links in an account.
type quotaCounter struct {
	estimatedCount int
	// unwrittenCount is the part of estimatedCount that is queued but not yet written.
	unwrittenCount int
	countedAt      time.Time
	limitExceeded  bool
}

// usageFor returns an account's usage, creating it if needed. The caller must hold c.mu.
func (c *quotaTracker) usageFor(account string) *accountUsage {
	u := c.accounts[account]
	if u == nil {
		policy := c.policyFor(account)
		u = &accountUsage{policy: policy, kindFilter: newKindFilter(policy)}
		c.accounts[account] = u
	}
	return u
}

// refreshPolicy rebuilds the account's allowed kinds if its policy has changed.
func (c *quotaTracker) refreshPolicy(account string) {
	policy := c.policyFor(account)
	c.mu.Lock()
	defer c.mu.Unlock()
	if u := c.usageFor(account); !proto.Equal(u.policy, policy) {
		u.policy, u.kindFilter = policy, newKindFilter(policy)
	}
}

// checkKindsAllowed returns an error if the account's cache policy does not allow one of the types.
func (c *quotaTracker) checkKindsAllowed(account string, types ...cats.Type) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, t := range types {
		if err := c.usageFor(account).kindFilter.admit(t); err != nil {
			return err
		}
	}
	return nil
}

// FilterCachedTypes returns the types that the account's current policy caches. It modifies the slice in place.
func (w *Writer) FilterCachedTypes(account string, types []string) []string {
	w.quotas.refreshPolicy(account)
	w.quotas.mu.Lock()
	defer w.quotas.mu.Unlock()
	kinds := w.quotas.usageFor(account).kindFilter
	return slices.DeleteFunc(types, func(t string) bool { return !kinds.includes(cats.Type(t)) })
}

// quotaDefinition describes one per-account limit: either on applications or on links.
type quotaDefinition struct {
	limit         int
	description   string
	appliesTo     func(*writeItem) bool
	selectCounter func(*accountUsage) *quotaCounter
	// countStored returns the number of stored items. findExisting reports which of the given items are already stored,
	// keyed by writeItem.identity.
	countStored  func(ctx context.Context, account string) (int, error)
	findExisting func(ctx context.Context, items []*writeItem) (map[string]bool, error)
}

func (w *Writer) quotaDefinitions() []quotaDefinition {
	return []quotaDefinition{
		{w.quotas.maxApplications, "applications (cache.maximumApplications)", func(it *writeItem) bool {
			return it.link == nil && it.typ == cats.Applications
		},
			func(u *accountUsage) *quotaCounter { return &u.applicationCounter }, w.countApplications, w.existingRows},
		{w.quotas.maxLinks, "links (cache.maximumLinks)", func(it *writeItem) bool { return it.link != nil },
			func(u *accountUsage) *quotaCounter { return &u.linkCounter }, w.countLinks, w.existingLinks},
	}
}

// enforceQuotas rejects the items of a task that exceed the account's quotas. The caller must call the functions in
// t.cleanups when the task ends.
func (w *Writer) enforceQuotas(ctx context.Context, t *writeTask) {
	for _, c := range w.quotaDefinitions() {
		var puts []*writeItem
		for i := range t.items {
			if it := &t.items[i]; it.isPut && c.appliesTo(it) {
				puts = append(puts, it)
			}
		}
		if len(puts) == 0 {
			continue
		}
		overQuota, admitted := w.findOverQuota(ctx, t.account, c, puts)
		t.cleanups = append(t.cleanups, func() {
			w.quotas.mu.Lock()
			defer w.quotas.mu.Unlock()
			c.selectCounter(w.quotas.usageFor(t.account)).unwrittenCount -= admitted
		})
		if len(overQuota) == 0 {
			continue
		}
		accepted := t.items[:0:0]
		for i := range t.items {
			if it := &t.items[i]; it.isPut && c.appliesTo(it) && overQuota[it.identity()] {
				t.rejections = append(t.rejections,
					it.rejection(t.account, t.epoch, fmt.Sprintf("the account has reached its limit of %d %s", c.limit, c.description)))
				t.sizeBytes -= it.size()
				continue
			}
			accepted = append(accepted, t.items[i])
		}
		t.items = accepted
	}
}

// findOverQuota reserves quota for the given rows or links. overQuota holds the ones that do not fit, keyed by
// writeItem.identity. admitted is the number for which quota was reserved.
func (w *Writer) findOverQuota(ctx context.Context, account string, c quotaDefinition,
	puts []*writeItem) (overQuota map[string]bool, admitted int) {
	full, recount := w.tryReserveQuota(account, c, len(puts))
	if !full {
		return nil, len(puts)
	}
	if recount {
		total, err := c.countStored(ctx, account)
		if err != nil {
			// The count failed, so skip the quota check. The write itself will get the same database error and handle
			// it.
			return nil, w.forceReserveQuota(account, c, len(puts))
		}
		w.recordStoredCount(account, c, total)
		if full, _ = w.tryReserveQuota(account, c, len(puts)); !full {
			return nil, len(puts)
		}
	}
	existing, err := c.findExisting(ctx, puts)
	if err != nil {
		return nil, w.forceReserveQuota(account, c, len(puts))
	}
	w.quotas.mu.Lock()
	defer w.quotas.mu.Unlock()
	q := c.selectCounter(w.quotas.usageFor(account))
	overQuota = map[string]bool{}
	for _, it := range puts {
		id := it.identity()
		switch {
		case existing[id] || overQuota[id]:
		case q.estimatedCount < c.limit:
			existing[id] = true
			q.estimatedCount++
			q.unwrittenCount++
			admitted++
		default:
			overQuota[id] = true
		}
	}
	if len(overQuota) > 0 && !q.limitExceeded {
		w.opts.Log.Warn("account reached a cache limit; additional items are rejected", "account", account, "count", q.estimatedCount,
			"limit", c.limit)
	}
	q.limitExceeded = len(overQuota) > 0
	return overQuota, admitted
}

// tryReserveQuota reserves quota for n items. If they do not fit, it reserves nothing and full is true. recount then
// reports whether it is time to count the stored items again.
func (w *Writer) tryReserveQuota(account string, c quotaDefinition, n int) (full, recount bool) {
	w.quotas.mu.Lock()
	defer w.quotas.mu.Unlock()
	q := c.selectCounter(w.quotas.usageFor(account))
	if q.estimatedCount+n > c.limit {
		return true, time.Since(q.countedAt) >= recountInterval
	}
	q.estimatedCount += n
	q.unwrittenCount += n
	return false, false
}

// forceReserveQuota reserves quota for n items, even if that exceeds the limit.
func (w *Writer) forceReserveQuota(account string, c quotaDefinition, n int) int {
	w.quotas.mu.Lock()
	defer w.quotas.mu.Unlock()
	q := c.selectCounter(w.quotas.usageFor(account))
	q.estimatedCount += n
	q.unwrittenCount += n
	return n
}

func (w *Writer) recordStoredCount(account string, c quotaDefinition, total int) {
	w.quotas.mu.Lock()
	defer w.quotas.mu.Unlock()
	q := c.selectCounter(w.quotas.usageFor(account))
	q.estimatedCount, q.countedAt = total+q.unwrittenCount, time.Now()
}

func (w *Writer) countApplications(ctx context.Context, account string) (int, error) {
	return w.countRowGroupEntries(ctx, account, []*linkv1.Group{{Type: string(cats.Applications)}})
}

func (w *Writer) countLinks(ctx context.Context, account string) (int, error) {
	groups, err := w.StoredGroups(ctx, account)
	if err != nil {
		return 0, err
	}
	var linkGroups []*linkv1.Group
	for _, g := range groups {
		if g.GetRelType() != "" {
			linkGroups = append(linkGroups, g)
		}
	}
	return w.countRowGroupEntries(ctx, account, linkGroups)
}

func (w *Writer) countRowGroupEntries(ctx context.Context, account string, groups []*linkv1.Group) (total int,
	err error) {
	for _, g := range groups {
		count, _, err := w.Digest(ctx, account, g, VerifyNever)
		if err != nil {
			return 0, err
		}
		total += int(count)
	}
	return total, nil
}

func (w *Writer) existingRows(ctx context.Context, items []*writeItem) (map[string]bool, error) {
	existing := map[string]bool{}
	byTable := map[string][]store.Row{}
	for _, it := range items {
		byTable[w.rowTable(it.typ)] = append(byTable[w.rowTable(it.typ)], it.row)
	}
	for table, rows := range byTable {
		ids, err := w.opts.Store.ExistingRows(ctx, table, rows)
		if err != nil {
			return nil, err
		}
		for _, it := range items {
			if ids[it.row.ID] && w.rowTable(it.typ) == table {
				existing[it.identity()] = true
			}
		}
	}
	return existing, nil
}

func (w *Writer) existingLinks(ctx context.Context, items []*writeItem) (map[string]bool, error) {
	existing := map[string]bool{}
	byTable := map[string][]string{}
	for _, it := range items {
		byTable[w.linkTable(it.typ)] = append(byTable[w.linkTable(it.typ)], it.link.UUID)
	}
	for table, ids := range byTable {
		found, err := w.opts.Store.ExistingLinks(ctx, table, ids)
		if err != nil {
			return nil, err
		}
		for id := range found {
			existing[id] = true // a link's identity is its UUID
		}
	}
	return existing, nil
}
