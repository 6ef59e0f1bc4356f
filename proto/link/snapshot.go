package link

import (
	"fmt"
	"sort"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// maxChangedKeyBytes limits the total size of the keys that change while a snapshot is being received. Exceeding the
// limit invalidates the snapshot, which is then requested again.
const maxChangedKeyBytes = 16 << 20

// snapshotDiff compares the pages of a row group's snapshot, which arrive in key order, with the rows in the database.
//
// Items that are missing from the database, or that differ, are requested from the agent immediately. Rows that are
// missing from the snapshot are deleted after the last page.
//
// An item that changes between the first and the last page is neither requested nor deleted. Its change is newer than
// the loaded rows, and possibly newer than the page.
type snapshotDiff struct {
	key   rowGroupKey
	group *linkv1.Group
	// invalid is true if the snapshot's pages are acknowledged but ignored. That happens if the row group had no resync
	// slot, or if too many items changed during the snapshot.
	invalid                             bool
	storedRowsLoaded, deletingStaleRows bool
	storedRows                          []*linkv1.Entry
	storedRowIndex                      int
	lastKey                             string
	changedKeys                         map[string]struct{}
	changedKeyBytes                     int
	staleKeys                           []string
}

// markChanged records that an item changed during the snapshot.
func (s *snapshotDiff) markChanged(key string) {
	if s.invalid {
		return
	}
	const overhead = 32
	if s.changedKeyBytes += len(key) + overhead; s.changedKeyBytes > maxChangedKeyBytes {
		*s = snapshotDiff{key: s.key, group: s.group, invalid: true, lastKey: s.lastKey}
		return
	}
	s.changedKeys[key] = struct{}{}
}

func (s *snapshotDiff) load(rows []*linkv1.Entry) {
	less := func(i, j int) bool { return rows[i].GetKey() < rows[j].GetKey() }
	if !sort.SliceIsSorted(rows, less) {
		sort.Slice(rows, less)
	}
	s.storedRows, s.storedRowsLoaded = rows, true
}

// diffPage compares a page with the loaded rows and returns the keys to request from the agent.
func (s *snapshotDiff) diffPage(page *linkv1.Page) (wanted []string) {
	for _, e := range page.GetEntries() {
		for s.storedRowIndex < len(s.storedRows) && s.storedRows[s.storedRowIndex].GetKey() < e.GetKey() {
			s.staleKeys = append(s.staleKeys, s.storedRows[s.storedRowIndex].GetKey())
			s.storedRowIndex++
		}
		same := false
		if s.storedRowIndex < len(s.storedRows) && s.storedRows[s.storedRowIndex].GetKey() == e.GetKey() {
			same = s.storedRows[s.storedRowIndex].GetHash() == e.GetHash()
			s.storedRowIndex++
		}
		if _, changed := s.changedKeys[e.GetKey()]; !same && !changed {
			wanted = append(wanted, e.GetKey())
		}
	}
	if page.GetEnd() {
		for ; s.storedRowIndex < len(s.storedRows); s.storedRowIndex++ {
			s.staleKeys = append(s.staleKeys, s.storedRows[s.storedRowIndex].GetKey())
		}
	}
	return wanted
}

// keysToDelete returns the keys of the stored rows that are missing from the complete snapshot and did not change
// during it.
func (s *snapshotDiff) keysToDelete() []string {
	keys := s.staleKeys[:0]
	for _, k := range s.staleKeys {
		if _, changed := s.changedKeys[k]; !changed {
			keys = append(keys, k)
		}
	}
	return keys
}

// handlePage validates and processes one page of a snapshot.
func (b *Bridge) handlePage(acc *bridgeAccount, s inventoryStep, page *linkv1.Page) {
	key := rowGroupKeyOf(page.GetGroup())
	if page.GetBegin() {
		if !acc.ensureComparison(key) {
			b.closeWithProtocolError(fmt.Sprintf(
				"the agent sent snapshots of more than %d cache groups of account %q, or of a group without a type",
				maxRowGroupsPerAccount, acc.name))
			return
		}
		if acc.snapshot != nil {
			b.releaseResyncSlot(acc.comparisons.find(acc.snapshot.key))
		}
		acc.snapshot = &snapshotDiff{
			key:         key,
			group:       page.GetGroup(),
			invalid:     !acc.comparisons.find(key).hasResyncSlot,
			changedKeys: make(map[string]struct{}),
		}
	}
	if acc.snapshot == nil || acc.snapshot.key != key {
		b.closeWithProtocolError(fmt.Sprintf("the agent sent a page of group %s/%s of account %q without its first page", key.typ,
			key.relType, acc.name))
		return
	}
	for _, e := range page.GetEntries() {
		if e.GetKey() <= acc.snapshot.lastKey {
			b.closeWithProtocolError(fmt.Sprintf("the pages of group %s/%s of account %q are not in key order", key.typ,
				key.relType, acc.name))
			return
		}
		acc.snapshot.lastKey = e.GetKey()
	}
	acc.blockingStep = s
	acc.comparisons.find(key).ensureResync().lastActivityAt = b.now
	switch {
	case acc.snapshot.invalid:
		if page.GetEnd() {
			acc.snapshot = nil
		}
		b.finishBlockingStep(acc)
	case page.GetBegin():
		b.emit(ReadEntries{Account: acc.name, Epoch: acc.epoch, Seq: s.frame.GetSeq(), Group: page.GetGroup()})
	default:
		b.comparePage(acc, page)
	}
}

// comparePage requests the items that are missing from the database or differ. After the last page, it emits Sweep to
// delete the rows that are missing from the snapshot.
func (b *Bridge) comparePage(acc *bridgeAccount, page *linkv1.Page) {
	if wanted := acc.snapshot.diffPage(page); len(wanted) > 0 {
		b.sendInventory(&linkv1.InventoryDown{Frame: &linkv1.InventoryDown_Want{Want: &linkv1.Want{
			Account: acc.name, Epoch: acc.epoch, Group: acc.snapshot.group, Keys: wanted}}})
	}
	if !page.GetEnd() {
		b.finishBlockingStep(acc)
		return
	}
	if keys := acc.snapshot.keysToDelete(); len(keys) > 0 {
		acc.snapshot.deletingStaleRows = true
		b.emit(Sweep{
			Account:  acc.name,
			Instance: b.agent.GetInstance(),
			Epoch:    acc.epoch,
			Seq:      acc.blockingStep.frame.GetSeq(),
			Group:    acc.snapshot.group,
			Keys:     keys,
		})
		return
	}
	b.endSnapshot(acc)
}

// endSnapshot acknowledges the last page of a complete snapshot, and releases its resync slot so that another resync
// can start.
func (b *Bridge) endSnapshot(acc *bridgeAccount) {
	c := acc.comparisons.find(acc.snapshot.key)
	acc.snapshot = nil
	c.resyncedSinceDigest = true
	b.releaseResyncSlot(c)
	b.finishBlockingStep(acc)
	b.grantResyncSlots()
}
