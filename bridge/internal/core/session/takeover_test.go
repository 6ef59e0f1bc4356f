package session_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/time/rate"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/session"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func testStandbyTakesOver(t *testing.T, d *storetest.DB) {
	invariant.Fencing(t)
	w := newFixture(t, d, "b", cache.Options{})
	holder := w.connect("holder", "a")
	epoch := holder.awaitAttached("a").GetEpoch()
	next := w.connect("next", "a")
	next.awaitStandby("a")
	holder.disconnect()
	if got := next.awaitAttached("a"); got.GetEpoch() <= epoch || got.GetContinues() {
		t.Errorf("attached %v after epoch %d", got, epoch)
	}
	w.waitFor("the account has one session", func() bool {
		known, _ := w.registry.Get("a")
		return len(known.LocalSessionIDs) == 1
	})
	// The holder and the first of two standbys may disconnect at any point between a standby's attach request and its
	// result.
	for i := range 40 {
		first, second := w.connect(fmt.Sprint("first", i), "a"), w.connect(fmt.Sprint("second", i), "a")
		if i%2 == 0 {
			first.awaitStandby("a")
			second.awaitStandby("a")
		}
		first.disconnect()
		next.disconnect()
		second.awaitAttached("a")
		next = second
	}
}

func testOutdatedTakeover(t *testing.T, d *storetest.DB) {
	invariant.Fencing(t)
	w := newFixtureWith(t, d, "b", cache.Options{}, func(cfg *session.Config) { cfg.TakeoverDelay = time.Hour })
	holder := w.connect("holder", "a")
	epoch := holder.awaitAttached("a").GetEpoch()
	next := w.connect("next", "a")
	next.awaitStandby("a")

	w.service.TakeOver("a", epoch+100)
	next.awaitFrame("the result", func(f *linkv1.SessionDown) bool {
		return f.GetAttached() != nil || f.GetDetached() != nil
	})
	if held := accountsPerHolder(t, d); held["holder"] != 1 {
		t.Fatalf("a takeover from an outdated epoch moved the account: %v", held)
	}
	w.service.TakeOver("a", epoch)
	next.awaitAttached("a")
	holder.awaitFrame("the loss", func(f *linkv1.SessionDown) bool { return f.GetDetached().GetEpoch() == epoch })
}

// An instance ID gives access to the operations of a process, so a shared token alone must not be enough to use it.
func testSharedTokenCannotContinueProcess(t *testing.T, d *storetest.DB) {
	w := newFixture(t, d, "b", cache.Options{})
	_, token, err := w.tokens.Create(t.Context(), []string{sharedTokenAccount}, 0, "")
	must.NoError(t, err)
	w.openAuthenticated = func() *fakeAgent {
		key, chain := w.enroll(t, token)
		return w.openWithProof(t, key, chain)
	}
	owner := w.connect("same", sharedTokenAccount)
	owner.awaitAttached(sharedTokenAccount)
	w.connect("same", sharedTokenAccount).awaitFrame("the rejection", func(f *linkv1.SessionDown) bool {
		return f.GetClose() != nil || f.GetVerdict() != nil
	})
	owner.mustSend(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Accounts{Accounts: &linkv1.Accounts{
		Removed: []string{"other"}}}})
	end := owner.awaitFrame("a response", func(f *linkv1.SessionDown) bool {
		return f.GetClose() != nil || f.GetVerdict().GetRemoved()
	})
	if end.GetClose() != nil {
		t.Errorf("an agent with another key replaced the session: %v", end)
	}
}

func testWithdrawnAccountHandover(t *testing.T, d *storetest.DB) {
	w := newFixture(t, d, "b", cache.Options{})
	holder := w.connect("holder", "a", "b")
	holder.awaitAttached("a")
	holder.awaitAttached("b")
	next := w.connect("next", "a")
	next.awaitStandby("a")
	holder.mustSend(&linkv1.SessionUp{
		Frame: &linkv1.SessionUp_Accounts{Accounts: &linkv1.Accounts{Accounts: []*linkv1.Account{{Name: "b"}}}}})
	next.awaitAttached("a")
	w.waitFor("one session serves it", func() bool { known, _ := w.registry.Get("a"); return len(known.LocalSessionIDs) == 1 })
	// An account that is withdrawn before its attach completes must not stay blocked for other agents.
	for i := range 20 {
		for _, list := range [][]*linkv1.Account{{{Name: "b"}, {Name: fmt.Sprint("c", i)}}, {{Name: "b"}}} {
			holder.mustSend(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Accounts{Accounts: &linkv1.Accounts{
				Accounts: list}}})
		}
		other := w.connect("other", fmt.Sprint("c", i))
		other.awaitAttached(fmt.Sprint("c", i))
		other.disconnect()
	}
	if w.log.Contains("failed to process the agent's accounts") {
		t.Error("agents that declare the same new account at one moment disturb each other")
	}
	holder.mustSend(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Accounts{Accounts: &linkv1.Accounts{
		Removed: []string{"b"}}}})
	holder.awaitFrame("the answer to the removal", func(f *linkv1.SessionDown) bool {
		return f.GetVerdict().GetRemoved() && f.GetVerdict().GetAccount() == "b"
	})
	w.waitFor("the account has left", func() bool { _, known := w.registry.Get("b"); return !known })
}

func testTakeoverAcrossBridges(t *testing.T, d *storetest.DB) {
	invariant.Fencing(t)
	one, two := newFixture(t, d, "one", cache.Options{}), newFixture(t, d, "two", cache.Options{})
	first := one.connect("first", "a")
	epoch := first.awaitAttached("a").GetEpoch()
	firstInventory := first.openInventory()
	one.waitFor("the directory has the session", func() bool { return d.CountRows(t, "fairlead_session", "TRUE") == 1 })
	second := two.connect("second", "a")
	second.awaitStandby("a")
	for seq := range uint64(10) {
		firstInventory.mustSend(podBatch("a", epoch, seq+1, fmt.Sprint("p", seq), 10))
		must.ReceiveFirst(t, waitTimeout, "the acknowledgement, as the account was not taken", firstInventory.down, isAckFor(seq+1))
	}
	// The holder's connection breaks. The standby attaches, and the old holder's pending writes are not committed.
	first.disconnect()
	taken := second.awaitAttached("a")
	if taken.GetEpoch() <= epoch || taken.GetContinues() {
		t.Errorf("attached %v after epoch %d", taken, epoch)
	}
	reconnected := one.resume("first", []*linkv1.Resume{{Account: "a", Epoch: epoch}}, "a")
	reconnected.awaitStandby("a")
	reconnected.openInventory().mustSend(podBatch("a", epoch, 11, "late", 10))
	secondInventory := second.openInventory()
	secondInventory.mustSend(podBatch("a", taken.GetEpoch(), 1, "new", 10))
	must.ReceiveFirst(t, waitTimeout, "the acknowledgement", secondInventory.down, isAckFor(1))
	one.sleepThroughChecks()
	if n := d.CountRows(t, "cats_v1_pod", "id LIKE '%late'"); n != 0 {
		t.Error("a write of the former holder was committed")
	}
	// After a Goodbye, the standby does not wait for the grace period.
	second.mustSend(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Goodbye{Goodbye: &linkv1.Goodbye{Reason: "stops"}}})
	if got := reconnected.awaitAttached("a"); got.GetEpoch() <= taken.GetEpoch() {
		t.Errorf("attached %v after epoch %d", got, taken.GetEpoch())
	}
}

// accountsPerHolder returns how many accounts each process holds according to the fences.
func accountsPerHolder(t *testing.T, d *storetest.DB) map[string]int {
	held := map[string]int{}
	for _, holder := range d.QueryStrings(t, "SELECT holder FROM fairlead_fence") {
		held[holder]++
	}
	return held
}

func testReplicasShareAccounts(t *testing.T, d *storetest.DB) {
	invariant.Fencing(t)
	const numAccounts = 120
	var names []string
	for i := range numAccounts {
		names = append(names, fmt.Sprintf("acct-%03d", i))
	}
	one, two := newFixture(t, d, "one", cache.Options{}), newFixture(t, d, "two", cache.Options{})
	waitForBalance := func(instances ...string) {
		t.Helper()
		one.waitFor(fmt.Sprint("evenly by ", instances), func() bool {
			held := accountsPerHolder(t, d)
			counts := slices.Sorted(maps.Values(held))
			// Smaller differences are tolerated.
			return slices.Equal(slices.Sorted(maps.Keys(held)), instances) &&
				counts[len(counts)-1]-counts[0] <= numAccounts/len(instances)/20
		})
	}
	epochs := func() string {
		return strings.Join(d.QueryStrings(t, "SELECT CONCAT(account, holder, epoch) FROM fairlead_fence ORDER BY account"),
			"\n")
	}
	a := one.connect("a", names...)
	waitForBalance("a")
	b := one.connect("b", names...)
	waitForBalance("a", "b")
	c := two.connect("c", names...)
	waitForBalance("a", "b", "c")
	dd := two.connect("d", names...)
	waitForBalance("a", "b", "c", "d")

	// Every account must be attached in exactly one session.
	waitForUniqueHolders := func(agents ...*fakeAgent) {
		t.Helper()
		one.waitFor("each account is attached in one session", func() bool {
			seen := map[string]bool{}
			for _, x := range agents {
				for name := range x.attachedAccounts() {
					if seen[name] {
						return false
					}
					seen[name] = true
				}
			}
			return len(seen) == numAccounts
		})
	}
	waitForUniqueHolders(a, b, c, dd)
	var before string
	one.waitFor("no account moves although nothing changes", func() bool {
		before = epochs()
		one.sleepThroughChecks()
		two.sleepThroughChecks()
		return epochs() == before
	})

	b.disconnect()
	waitForBalance("a", "c", "d")
	unmoved := 0
	for i, line := range strings.Split(epochs(), "\n") {
		if line == strings.Split(before, "\n")[i] {
			unmoved++
		}
	}
	// Only the accounts of the disconnected replica and those needed for balance may move.
	if unmoved < numAccounts*2/3 {
		t.Errorf("%d accounts stayed where they were when a fourth of the group went, want about %d", unmoved, numAccounts*3/4)
	}
	dd.mustSend(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Goodbye{Goodbye: &linkv1.Goodbye{Reason: "stops"}}})
	waitForBalance("a", "c")
	waitForUniqueHolders(a, c)
	// Writes at the current epochs succeed.
	for _, x := range []*fakeAgent{a, c} {
		inventory := x.openInventory()
		for name, epoch := range x.attachedAccounts() {
			inventory.mustSend(podBatch(name, epoch, 1, "p", 10))
			must.ReceiveFirst(t, waitTimeout, "the acknowledgement", inventory.down,
				func(f *linkv1.InventoryDown) bool {
					return f.GetAck().GetAccount() == name
				})
		}
	}
	if n := d.CountRows(t, "cats_v1_pod", "TRUE"); n != numAccounts {
		t.Errorf("%d pods in the tables, want one of each account", n)
	}
}

func testProcessMovesToAnotherBridge(t *testing.T, d *storetest.DB) {
	invariant.Fencing(t)
	one, two := newFixture(t, d, "one", cache.Options{}), newFixture(t, d, "two", cache.Options{})
	first := one.connect("same", "a", "b")
	epoch := first.awaitAttached("a").GetEpoch()
	first.awaitAttached("b")
	inventory := first.openInventory()
	one.waitFor("the directory has the session", func() bool { return d.CountRows(t, "fairlead_session", "TRUE") == 2 })
	// The process has reconnected to the second bridge, and the first has not yet detected the dead connection.
	second := two.resume("same", []*linkv1.Resume{{Account: "a", Epoch: epoch}}, "a", "b")
	got := second.awaitAttached("a")
	if !got.GetContinues() || got.GetEpoch() <= epoch {
		t.Errorf("attached %v, want it to continue epoch %d", got, epoch)
	}
	two.waitFor("the directory has the new session", func() bool {
		return d.CountRows(t, "fairlead_session", "bridge = 'two'") == 2
	})
	inventory.mustSend(podBatch("a", epoch, 1, "late", 10))
	first.awaitFrame("the loss", func(f *linkv1.SessionDown) bool { return f.GetDetached().GetEpoch() == epoch })
	first.awaitStandby("a")
	one.sleepThroughChecks()
	next := second.openInventory()
	next.mustSend(podBatch("a", got.GetEpoch(), 1, "new", 10))
	must.ReceiveFirst(t, waitTimeout, "the acknowledgement, as the old session did not take it back", next.down, isAckFor(1))
	if n := d.CountRows(t, "cats_v1_pod", "id LIKE '%late'"); n != 0 {
		t.Error("a write of the old session was committed")
	}
	// The new session breaks, and the old session turns out to be alive.
	second.disconnect()
	if back := first.awaitAttached("a"); back.GetEpoch() <= got.GetEpoch() {
		t.Errorf("attached %v after epoch %d", back, got.GetEpoch())
	}
}

// testSessionRateLimit opens far more sessions than the rate limit admits within its timeout.
func testSessionRateLimit(t *testing.T, d *storetest.DB) {
	const remaining = limits.SessionRate
	limiter := rate.NewLimiter(0, remaining) // The result must not depend on how fast sessions arrive.
	w := newFixtureWith(t, d, "b", cache.Options{}, func(c *session.Config) { c.SessionRate = limiter })
	codeCounts := map[codes.Code]int{}
	openSessions := func(bearer string, n int) {
		var mu sync.Mutex
		var wg sync.WaitGroup
		for range n {
			wg.Go(func() {
				a := w.open(bearer)
				a.listen()
				_ = a.send(helloFrame("", nil)) // An admitted session ends too, because it has no instance ID.
				err := a.awaitEnd()
				mu.Lock()
				defer mu.Unlock()
				codeCounts[status.Code(err)]++
			})
		}
		wg.Wait()
	}
	// Unauthenticated callers do not count toward the rate limit.
	openSessions("", 2000)
	if codeCounts[codes.Unauthenticated] != 2000 {
		t.Errorf("of 2000 unauthenticated sessions: %v", codeCounts)
	}
	clear(codeCounts)
	w.connect("at once", "a").awaitAttached("a")
	openSessions("Bearer "+w.token, 1000)
	if admitted := 1000 - codeCounts[codes.Unavailable]; admitted == 0 || admitted >= remaining {
		t.Errorf("of 1000 sessions with %d admissions left: %v", remaining-1, codeCounts)
	}
	limiter.SetLimit(limits.SessionRate)
	w.connect("later", "b").awaitAttached("b")
}

func TestStandby_ReportsPausedAccount(t *testing.T) {
	t.Parallel()
	w := newFixture(t, storetest.Migrated(t), "b", cache.Options{})
	w.connect("first", "a").awaitAttached("a")
	if found, err := w.registry.Pause(t.Context(), "a"); !found || err != nil {
		t.Fatal(found, err)
	}
	f := w.connect("second", "a").awaitFrame("standing by", func(f *linkv1.SessionDown) bool { return f.GetDetached().GetAccount() == "a" })
	if reason := f.GetDetached().GetReason(); reason != "caching is paused for the account" {
		t.Errorf("it is told %q", reason)
	}
	w.waitFor("the log says it", func() bool {
		return strings.Contains(w.log.String(), `account=a reason="caching is paused for the account"`)
	})
}
