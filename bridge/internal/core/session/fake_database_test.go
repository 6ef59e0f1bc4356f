//go:build !race

package session

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/catslink"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

var (
	podRows         = cats.Group{Type: "pod"}
	applicationRows = cats.Group{Type: cats.Applications}
	// rareRows has rows only in rareAccount.
	rareRows = cats.Group{Type: "job"}

	fakeGroupSizes = map[cats.Group]uint64{
		podRows: 100, {Type: "replicaSet"}: 40, {Type: "deployment"}: 20, {Type: cats.Clusters}: 20,
		{Type: "replicaSet", RelType: "pod"}: 100, {Type: "deployment", RelType: "replicaSet"}: 40,
		applicationRows: 4, rareRows: 4,
	}
)

const (
	rareAccount = "cluster-0000"
	// fakeTables is the number of row tables, and also of link tables. fakeLinkGroups is the number of kinds of links.
	fakeTables     = 6
	fakeLinkGroups = 2
)

func fakeTypes() []string {
	return []string{"applications", "clusters", "deployment", "job", "pod", "replicaSet"}
}

// fakeRecords is the unchanging cluster of an account. Its row groups have sizes but no keys, and every hash is zero.
type fakeRecords string

func (r fakeRecords) count(group cats.Group) uint64 {
	if group == rareRows && r != rareAccount {
		return 0
	}
	return fakeGroupSizes[group]
}

func (r fakeRecords) Groups() (groups []*linkv1.Group) {
	for group := range fakeGroupSizes {
		if r.count(group) > 0 {
			groups = append(groups, catslink.RowGroupToProto(group))
		}
	}
	slices.SortFunc(groups, func(a, b *linkv1.Group) int {
		return slices.Compare([]string{a.GetType(), a.GetRelType()}, []string{b.GetType(), b.GetRelType()})
	})
	return groups
}

func (r fakeRecords) Digest(g *linkv1.Group) (count, xor uint64) {
	return r.count(catslink.RowGroupFromProto(g)), 0
}

func (fakeRecords) Page(*linkv1.Group, string, int) []*linkv1.Entry     { return nil }
func (fakeRecords) Change(*linkv1.Group, string) (*linkv1.Change, bool) { return nil, false }

// accountGroup is one row group of one account.
type accountGroup struct {
	account string
	group   cats.Group
}

// damage is what another program did to a row group.
type damage struct {
	lostRows      uint64
	hasEditedBody bool
	hasPolledRows bool
}

// databaseCost counts SQL statements, and the index entries and whole rows that they read.
type databaseCost struct {
	statements, indexEntries, wholeRows int
	// comparisons delay the writes of their accounts.
	comparisons int
}

func (c databaseCost) rows() int { return c.indexEntries + c.wholeRows }

// fakeDatabase stands in for cache.Writer and the fences. Each method counts the statements that the real one runs on
// MySQL. A damaged row group is repaired by the first comparison that can see the damage.
type fakeDatabase struct {
	Cache
	FenceStore

	accounts []string

	mu             sync.Mutex
	damaged        map[accountGroup]damage
	repairedAt     time.Time
	cost           databaseCost
	layoutLoadedAt time.Time
	epochs         map[string]uint64
	lostAt         map[string]time.Time
	// podsReadAt is when each account's pods were last counted. longestUnread is the longest time between two counts.
	podsReadAt    map[string]time.Time
	longestUnread time.Duration
}

func newFakeDatabase(accounts []string) *fakeDatabase {
	return &fakeDatabase{accounts: accounts, damaged: map[accountGroup]damage{}, epochs: map[string]uint64{},
		lostAt: map[string]time.Time{}, podsReadAt: map[string]time.Time{}}
}

// lock returns the function that unlocks the database.
func (d *fakeDatabase) lock() (unlock func()) {
	d.mu.Lock()
	return d.mu.Unlock
}

func (d *fakeDatabase) isDamaged() bool {
	defer d.lock()()
	return len(d.damaged) > 0
}

func countStatements(items, itemsPerStatement int) int {
	return (items + itemsPerStatement - 1) / itemsPerStatement
}

// readIndex returns the number of stored rows. The caller holds d.mu.
func (d *fakeDatabase) readIndex(account string, group cats.Group) uint64 {
	count := fakeRecords(account).count(group) - d.damaged[accountGroup{account, group}].lostRows
	d.cost.indexEntries += int(count)
	if group != podRows {
		return count
	}
	if previous, wasRead := d.podsReadAt[account]; wasRead {
		d.longestUnread = max(d.longestUnread, time.Since(previous))
	}
	d.podsReadAt[account] = time.Now()
	return count
}

// repair removes the damage of a row group. The caller holds d.mu.
func (d *fakeDatabase) repair(key accountGroup) {
	delete(d.damaged, key)
	d.repairedAt = time.Now()
}

func (d *fakeDatabase) Digest(_ context.Context, account string, g *linkv1.Group,
	mode cache.VerifyMode) (count, xor uint64, err error) {
	defer d.lock()()
	key := accountGroup{account, catslink.RowGroupFromProto(g)}
	d.cost.statements++
	d.cost.comparisons++
	count = d.readIndex(account, key.group)

	found := d.damaged[key]
	if found.hasEditedBody && mode != cache.VerifyNever {
		xor = 1
	}
	if found.lostRows > 0 || xor != 0 {
		d.repair(key)
	}
	return count, xor, nil
}

func (d *fakeDatabase) Digests(_ context.Context, accounts []string, t cats.Type) (map[string]store.Digest, error) {
	defer d.lock()()
	d.cost.statements += countStatements(len(accounts), 200)
	digests := make(map[string]store.Digest, len(accounts))
	for _, account := range accounts {
		digests[account] = store.Digest{Count: d.readIndex(account, cats.Group{Type: t})}
	}
	return digests, nil
}

func (d *fakeDatabase) GroupDigests(_ context.Context, groups map[string][]*linkv1.Group,
	_ []cats.Type) (map[string][]*linkv1.Digest, []cats.Type, error) {
	defer d.lock()()
	digests := map[string][]*linkv1.Digest{}
	groupCount := 0
	for account, list := range groups {
		groupCount += len(list)
		for _, g := range list {
			digest := &linkv1.Digest{Group: g, Count: d.readIndex(account, catslink.RowGroupFromProto(g))}
			digests[account] = append(digests[account], digest)
		}
	}
	d.cost.statements += 1 + countStatements(groupCount, 1000)
	return digests, nil, nil
}

func (d *fakeDatabase) PopulatedGroups(context.Context) (map[cats.Group]bool, error) {
	defer d.lock()()
	d.cost.statements += 1 + 2*fakeTables + fakeLinkGroups
	d.cost.indexEntries += fakeTables + fakeLinkGroups
	populated := map[cats.Group]bool{}
	for group := range fakeGroupSizes {
		hasRows := func(account string) bool {
			return fakeRecords(account).count(group) > d.damaged[accountGroup{account, group}].lostRows
		}
		if slices.ContainsFunc(d.accounts, hasRows) {
			populated[group] = true
		}
	}
	return populated, nil
}

func (d *fakeDatabase) FilterCachedTypes(_ string, types []string) []string { return types }

func (d *fakeDatabase) TakeRelocatedTypes() map[cats.Type]bool { return nil }

// FindEditedGroups takes as long as the default of cache.verifyRowsPerSecond requires.
func (d *fakeDatabase) FindEditedGroups(ctx context.Context, account string) (edited []*linkv1.Group, err error) {
	groups, _ := d.StoredGroups(ctx, account)
	var delay time.Duration
	d.mu.Lock()
	for _, g := range groups {
		group := catslink.RowGroupFromProto(g)
		count := int(fakeRecords(account).count(group))
		d.cost.statements++
		d.cost.wholeRows += count
		delay += time.Duration(max(count, 20)) * time.Millisecond
		if d.damaged[accountGroup{account, group}].hasEditedBody {
			edited = append(edited, g)
		}
	}
	d.mu.Unlock()
	return edited, backoff.Sleep(ctx, delay)
}

func (d *fakeDatabase) StoredGroups(_ context.Context, account string) ([]*linkv1.Group, error) {
	defer d.lock()()
	if time.Since(d.layoutLoadedAt) >= 10*time.Second {
		d.layoutLoadedAt = time.Now()
		d.cost.statements += 1 + fakeTables + fakeLinkGroups
	}
	d.cost.statements++
	return fakeRecords(account).Groups(), nil
}

// Entries lists only applications, whose hashes the check of the applications needs.
func (d *fakeDatabase) Entries(_ context.Context, _ string, g *linkv1.Group) (entries []*linkv1.Entry, err error) {
	defer d.lock()()
	d.cost.statements++
	if catslink.RowGroupFromProto(g) == applicationRows {
		entries = []*linkv1.Entry{{Key: "/a", Hash: 1}, {Key: "/b", Hash: 2},
			{Key: "/c", Hash: 4}, {Key: "/d", Hash: 7}}
	}
	d.cost.wholeRows += len(entries)
	return entries, nil
}

func (d *fakeDatabase) Sweep(context.Context, store.Fence, *linkv1.Group, []string) (deleted int, err error) {
	return 0, nil
}

func (d *fakeDatabase) FindOrphanedRows(_ context.Context, accounts []string) (map[string][]*linkv1.Group, error) {
	defer d.lock()()
	d.cost.statements += 1 + 2*fakeTables + fakeLinkGroups
	d.cost.statements += (fakeTables + fakeLinkGroups) * countStatements(len(accounts), 200)
	found := map[string][]*linkv1.Group{}
	for key, damage := range d.damaged {
		if damage.hasPolledRows && slices.Contains(accounts, key.account) {
			found[key.account] = append(found[key.account], catslink.RowGroupToProto(key.group))
		}
	}
	return found, nil
}

func (d *fakeDatabase) DeleteOrphanedRows(_ context.Context, fence store.Fence,
	g *linkv1.Group) (deleted int, err error) {
	defer d.lock()()
	d.cost.statements++
	key := accountGroup{fence.Account, catslink.RowGroupFromProto(g)}
	if !d.damaged[key].hasPolledRows {
		return 0, nil
	}
	d.repair(key)
	return 1, nil
}

func (d *fakeDatabase) AttachUnlessHeld(_ context.Context, r store.AttachRequest) (store.AttachResult, error) {
	defer d.lock()()
	d.epochs[r.Account]++
	_, needsRepair := d.lostAt[r.Account]
	return store.AttachResult{Epoch: d.epochs[r.Account], NeedsRepair: needsRepair}, nil
}

func (d *fakeDatabase) CompleteRepair(_ context.Context, fence store.Fence, _ int64) error {
	defer d.lock()()
	delete(d.lostAt, fence.Account)
	return nil
}

func (d *fakeDatabase) MarkRowsLost(_ context.Context, fence store.Fence) (bool, error) {
	defer d.lock()()
	_, isKnown := d.lostAt[fence.Account]
	d.lostAt[fence.Account] = time.Now()
	return !isKnown, nil
}

func (d *fakeDatabase) MarkAllRowsLost(context.Context) error {
	defer d.lock()()
	for _, account := range d.accounts {
		d.lostAt[account] = time.Now()
	}
	return nil
}

func (d *fakeDatabase) AccountsWithLostRows(context.Context) (map[string]time.Time, error) {
	defer d.lock()()
	d.cost.statements++
	return maps.Clone(d.lostAt), nil
}

// The database was never restored.
func (d *fakeDatabase) Current() []byte    { return nil }
func (d *fakeDatabase) Return([]byte)      {}
func (d *fakeDatabase) LastRestore() int64 { return 0 }
