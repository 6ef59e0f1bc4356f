package link

import (
	"fmt"
	"sort"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	// sameResults after resyncs in a row, or maximumResyncs with any result, and the bridge gives a group up.
	maxIdenticalResyncs = 2
	maxResyncs          = 6
	// maximumTouched bytes of keys that changed during a snapshot are remembered; more make the snapshot void, and it
	// is asked for again.
	maxChangedKeyBytes = 16 << 20
)

// comparison is what the bridge remembers of a group of one attach.
type comparison struct {
	// permit: the agent may send a snapshot, and one of the session's resyncs is taken for it since at.
	hasPermit      bool
	lastActivityAt time.Time
	// waiting: it stands in line for a permit, which answers the digest of that number.
	awaitingPermit bool
	digestSeq      uint64
	// resynced: a snapshot was completed since the last digest. same and total count digests that differed after one.
	resynced                         bool
	lastDigests                      [4]uint64
	identicalFailures, totalFailures int
	// agreed: so it was said before, and saying it again is no news.
	inSync bool
	// recheck: somebody asked for the comparison (Bridge.Recheck) and waits for its end.
	recheckRequested bool
	// early: the rows of the comparison that is under way were read before somebody asked.
	predatesRecheck bool
	// settled is what the tables held when a comparison ended last, by agreement or without; nil: none has since the
	// agent changed something.
	settledDigest *Rows
}

// Rows are the digest of a group as the tables hold it.
type Rows struct{ Count, Xor uint64 }

// permit is a group whose verdict waits until a resync ends.
type permitRequest struct {
	acc   *bridgeAccount
	epoch uint64
	key   groupKey
}

// knows finds or makes the comparison of a group.
func (acc *bridgeAccount) ensureComparison(key groupKey) bool {
	if acc.groups[key] != nil {
		return true
	}
	if key.typ == "" || len(acc.groups) >= maxGroups {
		return false
	}
	if acc.groups == nil {
		acc.groups = make(map[groupKey]*comparison)
	}
	acc.groups[key] = &comparison{}
	return true
}

// compare answers a digest. Different groups get a permit each to send their snapshot, as far as resyncs are free.
func (b *Bridge) compareDigest(acc *bridgeAccount, d *linkv1.Digest, r DigestResult) {
	key := groupOf(d.GetGroup())
	c := acc.groups[key]
	note := Note{Account: acc.name, Epoch: acc.epoch, Group: d.GetGroup()}
	verdict := &linkv1.Verdict{Account: acc.name, Epoch: acc.epoch, Seq: r.Seq, Group: d.GetGroup()}
	result := [4]uint64{d.GetCount(), d.GetXor(), r.Count, r.Xor}
	if acc.snapshot != nil && acc.snapshot.key == key {
		// The agent gave its snapshot up.
		acc.snapshot = nil
	}
	predatesRecheck := c.predatesRecheck
	c.predatesRecheck = false
	switch {
	case d.GetCount() == r.Count && d.GetXor() == r.Xor:
		b.releasePermit(c)
		if !predatesRecheck {
			b.finishRecheck(acc, c, d.GetGroup(), "agreed")
		}
		if c.inSync {
			note.What = 0
		} else {
			note.What = NoteAgreed
		}
		*c = comparison{inSync: true, recheckRequested: c.recheckRequested, settledDigest: &Rows{r.Count, r.Xor}}
		verdict.Equal, verdict.Group = true, nil // most digests get this answer; the agent knows what it asked
	case c.recordMismatch(result):
		b.releasePermit(c)
		b.finishRecheck(acc, c, d.GetGroup(), "gave up")
		*c = comparison{settledDigest: &Rows{r.Count, r.Xor}}
		verdict.GiveUp, note.What = true, NoteGaveUp
	default:
		note.What, c.inSync = NoteDiffers, false
		b.emit(note)
		c.digestSeq = r.Seq
		if !c.hasPermit {
			if !c.awaitingPermit {
				c.awaitingPermit = true
				b.permitQueue.push(permitRequest{acc: acc, epoch: acc.epoch, key: key})
			}
			b.grantPermits()
			return
		}
		c.lastActivityAt = b.now
		b.sendInventory(&linkv1.InventoryDown{Frame: &linkv1.InventoryDown_Verdict{Verdict: verdict}})
		return
	}
	if note.What != 0 {
		b.emit(note)
	}
	b.sendInventory(&linkv1.InventoryDown{Frame: &linkv1.InventoryDown_Verdict{Verdict: verdict}})
	if c.recheckRequested {
		b.sendCompareRequest(acc, key) // the agent took no notice of the question before the verdict
	}
}

// wantCompared has the agent compare a group.
func (b *Bridge) sendCompareRequest(acc *bridgeAccount, key groupKey) {
	b.sendInventory(&linkv1.InventoryDown{Frame: &linkv1.InventoryDown_Want{Want: &linkv1.Want{
		Account: acc.name,
		Epoch:   acc.epoch,
		Group:   key.message(),
	}}})
}

// receiveCompared takes the agent's word for comparisons of before the session. What was compared in it is known
// better.
func (b *Bridge) receiveCompared(f *linkv1.Compared) {
	acc := b.accounts[f.GetAccount()]
	if !acc.isAttachedAt(f.GetEpoch()) {
		b.emit(Note{What: NoteDiscarded, Account: f.GetAccount(), Epoch: f.GetEpoch()})
		return
	}
	for i, groups := range [][]*linkv1.Group{f.GetAgreed(), f.GetOpen()} {
		for _, g := range groups {
			key := groupOf(g)
			if !acc.ensureComparison(key) {
				b.protocolError(fmt.Sprintf("the agent compared more than %d cache groups of account %q, or a group without a type",
					maxGroups, acc.name))
				return
			}
			if c := acc.groups[key]; *c == (comparison{}) {
				c.inSync = i == 0
				b.emit(Note{What: NoteRemembered, Account: acc.name, Epoch: acc.epoch, Group: g, Agreed: c.inSync})
			}
		}
	}
}

// Recheck has an attached account's groups compared now, those of a type ("": all of them) with the links from and to
// it. Each ends with a NoteChecked, unless the account is detached before. It returns the groups; none if the account
// is not attached.
func (b *Bridge) Recheck(now time.Time, account, typ string) (groups []*linkv1.Group) {
	b.advanceClock(now)
	acc := b.accounts[account]
	if acc == nil || acc.phase != phaseAttached {
		return nil
	}
	for _, key := range sortedGroups(acc.groups) {
		if typ != "" && key.typ != typ && key.rel != typ {
			continue
		}
		groups = append(groups, key.message())
		b.requestRecheck(acc, key)
	}
	return groups
}

// recheck has a group compared as it is from now on: the agent takes no notice of the question while it waits for the
// verdict of a comparison, whose rows may have been read before.
func (b *Bridge) requestRecheck(acc *bridgeAccount, key groupKey) {
	if c := acc.groups[key]; c != nil {
		c.recheckRequested = true
		if d := acc.blockingStep.frame.GetDigest(); d != nil && groupOf(d.GetGroup()) == key {
			c.predatesRecheck = true
		}
	}
	b.sendCompareRequest(acc, key)
}

// Settled is what the tables held of a group when its last comparison ended; nil: there was none since the agent
// changed something.
func (b *Bridge) Settled(account string, g *linkv1.Group) *Rows {
	if acc := b.accounts[account]; acc != nil && acc.groups[groupOf(g)] != nil {
		return acc.groups[groupOf(g)].settledDigest
	}
	return nil
}

// Ask has the agent of an attached account compare a group, known or not.
func (b *Bridge) Ask(now time.Time, account string, g *linkv1.Group) {
	b.advanceClock(now)
	if acc := b.accounts[account]; acc != nil && acc.phase == phaseAttached {
		b.requestRecheck(acc, groupOf(g))
	}
}

func (b *Bridge) finishRecheck(acc *bridgeAccount, c *comparison, g *linkv1.Group, result string) {
	if c.recheckRequested {
		c.recheckRequested = false
		b.emit(Note{What: NoteChecked, Account: acc.name, Epoch: acc.epoch, Group: g, Reason: result})
	}
}

// differsStill counts a difference, and tells whether resyncs do not help.
func (c *comparison) recordMismatch(result [4]uint64) bool {
	if c.resynced {
		c.totalFailures++
		if c.identicalFailures > 0 && c.lastDigests == result {
			c.identicalFailures++
		} else {
			c.identicalFailures = 1
		}
		c.lastDigests = result
	}
	c.resynced = false
	return c.identicalFailures >= maxIdenticalResyncs || c.totalFailures >= maxResyncs
}

func (b *Bridge) releasePermit(c *comparison) {
	if c != nil && c.hasPermit {
		c.hasPermit = false
		b.activeResyncs--
	}
}

// givePermits answers digests that differed, as far as resyncs are free.
func (b *Bridge) grantPermits() {
	for b.activeResyncs < b.cfg.Resyncs {
		p, ok := b.permitQueue.pop()
		if !ok {
			return
		}
		if b.accounts[p.acc.name] != p.acc || p.acc.epoch != p.epoch {
			continue
		}
		c := p.acc.groups[p.key]
		if !c.awaitingPermit {
			// It agreed meanwhile.
			continue
		}
		c.awaitingPermit, c.hasPermit, c.lastActivityAt = false, true, b.now
		b.activeResyncs++
		b.sendInventory(&linkv1.InventoryDown{Frame: &linkv1.InventoryDown_Verdict{Verdict: &linkv1.Verdict{
			Account: p.acc.name, Epoch: p.epoch, Seq: c.digestSeq, Group: p.key.message()}}})
	}
}

// expirePermits takes permits back whose snapshot does not come: the agent's watch broke, say.
func (b *Bridge) expirePermits(acc *bridgeAccount) {
	for _, c := range acc.groups {
		if c.hasPermit && b.now.Sub(c.lastActivityAt) >= b.cfg.ResyncWait {
			b.releasePermit(c)
		}
	}
}

// snapshot compares a group's pages, which come in the order of the keys, with its rows in the tables.
//
// Rows that a page's range should hold and does not are swept when the end comes; items that the tables lack are wanted
// at once. What a change between the first page and the last one is about is left alone by both: the change is newer
// than the rows that were read, and possibly newer than the page.
type snapshot struct {
	key   groupKey
	group *linkv1.Group
	// void: pages are only acknowledged. The agent had no permit, or too much changed.
	invalid          bool
	loaded, sweeping bool
	rows             []*linkv1.Entry
	cursor           int
	lastKey          string
	changedKeys      map[string]struct{}
	changedKeyBytes  int
	staleKeys        []string
}

// touch notes that an item changed while its group's snapshot is read.
func (s *snapshot) markChanged(key string) {
	if s.invalid {
		return
	}
	const overhead = 32
	if s.changedKeyBytes += len(key) + overhead; s.changedKeyBytes > maxChangedKeyBytes {
		*s = snapshot{key: s.key, group: s.group, invalid: true, lastKey: s.lastKey}
		return
	}
	s.changedKeys[key] = struct{}{}
}

func (s *snapshot) load(rows []*linkv1.Entry) {
	less := func(i, j int) bool { return rows[i].GetKey() < rows[j].GetKey() }
	if !sort.SliceIsSorted(rows, less) {
		sort.Slice(rows, less)
	}
	s.rows, s.loaded = rows, true
}

// compare takes a page: which of its items are wanted.
func (s *snapshot) diffPage(page *linkv1.Page) (wanted []string) {
	for _, e := range page.GetEntries() {
		for s.cursor < len(s.rows) && s.rows[s.cursor].GetKey() < e.GetKey() {
			s.staleKeys = append(s.staleKeys, s.rows[s.cursor].GetKey())
			s.cursor++
		}
		same := false
		if s.cursor < len(s.rows) && s.rows[s.cursor].GetKey() == e.GetKey() {
			same = s.rows[s.cursor].GetHash() == e.GetHash()
			s.cursor++
		}
		if _, changed := s.changedKeys[e.GetKey()]; !same && !changed {
			wanted = append(wanted, e.GetKey())
		}
	}
	if page.GetEnd() {
		for ; s.cursor < len(s.rows); s.cursor++ {
			s.staleKeys = append(s.staleKeys, s.rows[s.cursor].GetKey())
		}
	}
	return wanted
}

// sweep is what a complete snapshot does not hold.
func (s *snapshot) keysToSweep() []string {
	keys := s.staleKeys[:0]
	for _, k := range s.staleKeys {
		if _, changed := s.changedKeys[k]; !changed {
			keys = append(keys, k)
		}
	}
	return keys
}

// page handles a page whose turn has come.
func (b *Bridge) handlePage(acc *bridgeAccount, s inventoryStep, page *linkv1.Page) {
	key := groupOf(page.GetGroup())
	if page.GetBegin() {
		if !acc.ensureComparison(key) {
			b.protocolError(fmt.Sprintf(
				"the agent sent snapshots of more than %d cache groups of account %q, or of a group without a type",
				maxGroups, acc.name))
			return
		}
		if acc.snapshot != nil {
			b.releasePermit(acc.groups[acc.snapshot.key])
		}
		acc.snapshot = &snapshot{
			key:         key,
			group:       page.GetGroup(),
			invalid:     !acc.groups[key].hasPermit,
			changedKeys: make(map[string]struct{}),
		}
	}
	if acc.snapshot == nil || acc.snapshot.key != key {
		b.protocolError(fmt.Sprintf("the agent sent a page of group %s/%s of account %q without its first page", key.typ,
			key.rel, acc.name))
		return
	}
	for _, e := range page.GetEntries() {
		if e.GetKey() <= acc.snapshot.lastKey {
			b.protocolError(fmt.Sprintf("the pages of group %s/%s of account %q are not in key order", key.typ,
				key.rel, acc.name))
			return
		}
		acc.snapshot.lastKey = e.GetKey()
	}
	acc.blockingStep = s
	acc.groups[key].lastActivityAt = b.now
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

// comparePage names what the tables lack, and after the last page has the rows swept that the snapshot lacks.
func (b *Bridge) comparePage(acc *bridgeAccount, page *linkv1.Page) {
	if wanted := acc.snapshot.diffPage(page); len(wanted) > 0 {
		b.sendInventory(&linkv1.InventoryDown{Frame: &linkv1.InventoryDown_Want{Want: &linkv1.Want{
			Account: acc.name, Epoch: acc.epoch, Group: acc.snapshot.group, Keys: wanted}}})
	}
	if !page.GetEnd() {
		b.finishBlockingStep(acc)
		return
	}
	if keys := acc.snapshot.keysToSweep(); len(keys) > 0 {
		acc.snapshot.sweeping = true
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

// endSnapshot is the handling of a complete snapshot's last page.
func (b *Bridge) endSnapshot(acc *bridgeAccount) {
	c := acc.groups[acc.snapshot.key]
	acc.snapshot = nil
	c.resynced = true
	b.releasePermit(c)
	b.finishBlockingStep(acc)
	b.grantPermits()
}
