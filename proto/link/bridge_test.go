package link

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/testing/invariant"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// newTestBridge returns a Bridge that has received a Hello declaring the account "prod".
func newTestBridge(t *testing.T, configure func(*BridgeConfig)) *Bridge {
	t.Helper()
	cfg := BridgeConfig{Session: "s", Secret: "x", Format: 1, Rand: newSeededRand(1), LinkID: modelLinkID}
	if configure != nil {
		configure(&cfg)
	}
	b, err := NewBridge(startTime, cfg)
	if err != nil {
		t.Fatal(err)
	}
	b.ReceivedSession(startTime, helloFrame("prod"))
	return b
}

func helloFrame(accounts ...string) *linkv1.SessionUp {
	h := &linkv1.Hello{Capability: uint32(Current), CatsFormat: 1, Agent: &linkv1.Agent{Instance: "i"}}
	for _, name := range accounts {
		h.Accounts = append(h.Accounts, &linkv1.Account{Name: name})
	}
	return &linkv1.SessionUp{Frame: &linkv1.SessionUp_Hello{Hello: h}}
}

func acceptProd(b *Bridge) {
	b.DeclareDone(startTime, []*linkv1.AccountVerdict{{Account: "prod", Accepted: true}}, nil)
}

func attachProd(b *Bridge) {
	acceptProd(b)
	b.AttachDone(startTime, AttachResult{Account: "prod", Epoch: 1})
}

// tickIfDue skips the ticks that a host program may skip.
func tickIfDue(b *Bridge, now time.Time) {
	if !now.Before(b.NextTickAt()) {
		b.Tick(now)
	}
}

func TestDetachReason_NamesTheCause(t *testing.T) {
	if got := detachReason("write", true, nil); !strings.HasPrefix(got, "write rejected: the account was removed") {
		t.Errorf("fenced: got %q", got)
	}
	if got := detachReason("write", false, errors.New("disk full")); got != "write failed: disk full" {
		t.Errorf("failed: got %q", got)
	}
}

func TestBridge_NeedsNoTickWhileIdle(t *testing.T) {
	b := newTestBridge(t, nil)
	attachProd(b)
	if got, want := b.NextTickAt(), startTime.Add(b.cfg.Silence); !got.Equal(want) {
		t.Errorf("the next tick is at %s, want %s", got, want)
	}
}

func drainBridgeActions(b *Bridge) (list []Action) {
	for a := b.NextAction(); a != nil; a = b.NextAction() {
		list = append(list, a)
	}
	return list
}

func actionsOfType[T Action](list []Action) (found []T) {
	for _, a := range list {
		if x, ok := a.(T); ok {
			found = append(found, x)
		}
	}
	return found
}

func pageFrame(seq uint64, begin, end bool, keys ...string) *linkv1.InventoryUp {
	p := &linkv1.Page{Group: podGroup.toProto(), Begin: begin, End: end}
	for _, k := range keys {
		p.Entries = append(p.Entries, &linkv1.Entry{Key: k})
	}
	return &linkv1.InventoryUp{Account: "prod", Epoch: 1, Seq: seq, Step: &linkv1.InventoryUp_Page{Page: p}}
}

func batchFrame(seq uint64, changes ...*linkv1.Change) *linkv1.InventoryUp {
	return &linkv1.InventoryUp{Account: "prod", Epoch: 1, Seq: seq,
		Step: &linkv1.InventoryUp_Batch{Batch: &linkv1.Batch{Changes: changes}}}
}

func TestBridge_ClosesOnProtocolError(t *testing.T) {
	invariant.Fencing(t)
	for name, feed := range map[string]func(b *Bridge){
		"second hello":                        func(b *Bridge) { b.ReceivedSession(startTime, helloFrame()) },
		`"a" with an empty or duplicate name`: func(b *Bridge) { declareAccounts(b, "a", "a") },
		`"" with an empty or duplicate name`:  func(b *Bridge) { declareAccounts(b, "") },
		"more than 3":                         func(b *Bridge) { declareAccounts(b, "a", "b", "c", "d") },
		"but step 1 was expected":             func(b *Bridge) { b.ReceivedInventory(startTime, batchFrame(2)) },
		"does not support": func(b *Bridge) {
			b.ReceivedInventory(startTime, &linkv1.InventoryUp{Account: "prod", Epoch: 1, Seq: 1})
		},
		"change that has no type": func(b *Bridge) { b.ReceivedInventory(startTime, batchFrame(1, &linkv1.Change{})) },
		"changes (limit": func(b *Bridge) {
			oversized := batchFrame(1, make([]*linkv1.Change, maxBatchChanges+1)...)
			b.startWrite(b.accounts["prod"], inventoryStep{frame: oversized})
		},
		"unrequested identity proof": func(b *Bridge) {
			b.ReceivedSession(startTime, &linkv1.SessionUp{Frame: &linkv1.SessionUp_Proof{}})
		},
		"not reading the responses": func(b *Bridge) {
			for range 100 {
				declareAccounts(b, "prod", "denied")
				b.DeclareDone(startTime,
					[]*linkv1.AccountVerdict{{Account: "prod", Accepted: true}, {Account: "denied"}}, nil)
				declareAccounts(b, "prod")
				acceptProd(b)
			}
		},
		"without its first page": func(b *Bridge) {
			b.ReceivedInventory(startTime, pageFrame(1, false, true))
		},
		"not in key order": func(b *Bridge) {
			b.ReceivedInventory(startTime, pageFrame(1, true, true, "ns/b",
				"ns/a"))
		},
		"or a group without a type": func(b *Bridge) {
			b.ReceivedInventory(startTime, &linkv1.InventoryUp{Account: "prod", Epoch: 1, Seq: 1,
				Step: &linkv1.InventoryUp_Digest{}})
		},
		"or of a group without a type": func(b *Bridge) {
			b.ReceivedInventory(startTime, &linkv1.InventoryUp{Account: "prod", Epoch: 1, Seq: 1,
				Step: &linkv1.InventoryUp_Page{Page: &linkv1.Page{Begin: true}}})
		},
		"than its flow control window": func(b *Bridge) {
			for i := range uint64(10) {
				b.ReceivedInventory(startTime, batchFrame(i+1, putRow(podType, "a", make([]byte, 600))))
			}
		},
	} {
		b := newTestBridge(t, func(c *BridgeConfig) { c.Accounts, c.Window = 3, 1000 })
		attachProd(b)
		feed(b)
		h := actionsOfType[Hangup](drainBridgeActions(b))
		if len(h) != 1 || h[0].Code != linkv1.Close_CODE_PROTOCOL || !strings.Contains(h[0].Reason, name) {
			t.Errorf("%s: %+v", name, h)
		}
		if b.NextInventory() != nil {
			t.Errorf("%s: the bridge still sends frames", name)
		}
	}
}

func declareAccounts(b *Bridge, names ...string) {
	var list []*linkv1.Account
	for _, n := range names {
		list = append(list, &linkv1.Account{Name: n})
	}
	b.ReceivedSession(startTime,
		&linkv1.SessionUp{Frame: &linkv1.SessionUp_Accounts{Accounts: &linkv1.Accounts{Accounts: list}}})
}

func TestBridge_RequiresHelloWithInstance(t *testing.T) {
	anonymous := helloFrame()
	anonymous.GetHello().Agent = nil
	long := helloFrame()
	long.GetHello().Agent.Instance = strings.Repeat("i", maxNameBytes+1)
	for name, frame := range map[string]*linkv1.SessionUp{"not hello": {}, "no instance": anonymous, "limit": long} {
		b, err := NewBridge(startTime, BridgeConfig{Session: "s", Secret: "x", Format: 1, Rand: newSeededRand(1),
			LinkID: modelLinkID})
		if err != nil {
			t.Fatal(err)
		}
		b.ReceivedSession(startTime, frame)
		if h := actionsOfType[Hangup](drainBridgeActions(b)); len(h) != 1 || !strings.Contains(h[0].Reason, name) {
			t.Errorf("%s: %+v", name, h)
		}
	}
}

// The limits matter because every bridge retains what an agent reports.
func TestBridge_LimitsDeclarationsAndFacts(t *testing.T) {
	long := strings.Repeat("a", 300)
	for name, frame := range map[string]*linkv1.SessionUp{
		"a name of 300": {
			Frame: &linkv1.SessionUp_Accounts{Accounts: &linkv1.Accounts{Accounts: []*linkv1.Account{{Name: long}}}}},
		"removed an account with a name of 300": {
			Frame: &linkv1.SessionUp_Accounts{Accounts: &linkv1.Accounts{Removed: []string{long}}}},
		"an account of 2": {
			Frame: &linkv1.SessionUp_Accounts{
				Accounts: &linkv1.Accounts{
					Accounts: []*linkv1.Account{{Name: "prod", Kinds: []string{strings.Repeat("a", 2<<20)}}}}}},
	} {
		b := newTestBridge(t, nil)
		b.ReceivedSession(startTime, frame)
		if h := actionsOfType[Hangup](drainBridgeActions(b)); len(h) != 1 || !strings.Contains(h[0].Reason, name) {
			t.Errorf("%s: %+v", name, h)
		}
	}
	b := newTestBridge(t, nil)
	attachProd(b)
	drainBridgeActions(b)
	b.ReceivedSession(startTime,
		&linkv1.SessionUp{Frame: &linkv1.SessionUp_Facts{Facts: &linkv1.Facts{Account: "prod",
			Problem: strings.Repeat("a", 2<<20)}}})
	if f := actionsOfType[StoreFacts](drainBridgeActions(b)); len(f) != 1 ||
		!strings.Contains(f[0].Facts.GetProblem(), "; restrict the account to specific namespaces") {
		t.Errorf("oversized facts were not replaced: %v", f)
	}
}

func TestBridge_StoresFactsOnlyOfAcceptedAccountsWithinSessionLimit(t *testing.T) {
	b := newTestBridge(t, nil)
	version := strings.Repeat("v", maxClusterInfoBytes-100)
	report := func(account string) []StoreFacts {
		b.ReceivedSession(startTime, &linkv1.SessionUp{Frame: &linkv1.SessionUp_Facts{
			Facts: &linkv1.Facts{Account: account, ServerVersion: version}}})
		return actionsOfType[StoreFacts](drainBridgeActions(b))
	}
	if count := len(report("prod")) + len(report("undeclared")); count > 0 {
		t.Errorf("stored the facts of %d accounts that are not accepted", count)
	}

	acceptProd(b)
	drainBridgeActions(b)
	b.clusterInfoBytes = maxSessionClusterInfoBytes + 1 // The other accounts have used up the limit.
	if stored := report("prod"); len(stored) != 1 || stored[0].Facts.GetProblemCode() != string(reasoncode.TooLarge) {
		t.Errorf("got %d reports beyond the session's limit, want one with the code TooLarge", len(stored))
	}
}

func TestBridge_RetriesFailedDeclare(t *testing.T) {
	b := newTestBridge(t, nil)
	if n := len(actionsOfType[Declare](drainBridgeActions(b))); n != 1 {
		t.Fatalf("%d declarations", n)
	}
	b.DeclareDone(startTime, nil, errors.New("away"))
	tickIfDue(b, startTime.Add(10*time.Second))
	if n := len(actionsOfType[Declare](drainBridgeActions(b))); n != 1 {
		t.Fatalf("%d declarations", n)
	}
	// Changes that arrive during a Declare are declared after it completes.
	declareAccounts(b, "prod", "stage")
	declareAccounts(b, "stage")
	if n := len(actionsOfType[Declare](drainBridgeActions(b))); n != 0 {
		t.Fatalf("%d declarations at once", n)
	}
	acceptProd(b)
	if d := actionsOfType[Declare](drainBridgeActions(b)); len(d) != 1 || d[0].Accounts[0].GetName() != "stage" {
		t.Fatalf("%v", d)
	}
}

func TestBridge_AppliesChangedVerdict(t *testing.T) {
	b := newTestBridge(t, nil)
	b.ReceivedSession(startTime,
		&linkv1.SessionUp{Frame: &linkv1.SessionUp_Facts{Facts: &linkv1.Facts{Account: "prod"}}})
	if n := len(actionsOfType[StoreFacts](drainBridgeActions(b))); n != 0 {
		t.Fatal("facts of an account that is not accepted were stored")
	}
	attachProd(b)
	list := drainBridgeActions(b)
	if len(actionsOfType[StoreFacts](list)) != 1 || len(actionsOfType[ReadGroups](list)) != 1 {
		t.Fatalf("%v", list)
	}
	declareAccounts(b, "prod")
	b.DeclareDone(startTime, []*linkv1.AccountVerdict{{Account: "prod", Reason: "its token was revoked"}}, nil)
	var notes []string
	for _, n := range actionsOfType[Note](drainBridgeActions(b)) {
		notes = append(notes, fmt.Sprint(n.What))
	}
	if got := strings.Join(notes, " "); got != fmt.Sprint(NoteDetached, NoteWithdrawn, NoteRefused) {
		t.Fatal(got)
	}
	b.ReceivedInventory(startTime, batchFrame(1, putRow(podType, "a", nil)))
	if n := len(actionsOfType[Write](drainBridgeActions(b))); n != 0 {
		t.Fatal("a refused account was written")
	}
}

func TestBridge_RetriesFailedReadGroups(t *testing.T) {
	b := newTestBridge(t, nil)
	attachProd(b)
	drainBridgeActions(b)
	b.GroupsDone(startTime, GroupsResult{Account: "prod", Epoch: 1, Err: errUnavailable})
	tickIfDue(b, startTime.Add(10*time.Second))
	if n := len(actionsOfType[ReadGroups](drainBridgeActions(b))); n != 1 {
		t.Fatalf("%d reads", n)
	}
}

func TestBridge_IgnoresSnapshotWithoutPermit(t *testing.T) {
	invariant.Fencing(t)
	b := newTestBridge(t, nil)
	attachProd(b)
	drainBridgeActions(b)
	b.ReceivedInventory(startTime, pageFrame(1, true, false, "ns/a"))
	b.ReceivedInventory(startTime, pageFrame(2, false, true, "ns/b"))
	if list := drainBridgeActions(b); len(list) != 0 {
		t.Fatalf("%v", list)
	}
	if ack := b.ackedSeqOf("prod"); ack != 2 {
		t.Fatalf("%d steps were handled", ack)
	}
}

func (b *Bridge) ackedSeqOf(account string) uint64 { return b.accounts[account].ackedSeq }

func TestBridge_ReassignsExpiredPermit(t *testing.T) {
	b := newTestBridge(t, func(c *BridgeConfig) { c.Resyncs = 1 })
	attachProd(b)
	for i, typ := range []string{"pod", "svc"} {
		seq := uint64(i + 1)
		b.ReceivedInventory(startTime, &linkv1.InventoryUp{Account: "prod", Epoch: 1, Seq: seq,
			Step: &linkv1.InventoryUp_Digest{
				Digest: &linkv1.Digest{Group: &linkv1.Group{Type: typ}, Count: 1}}})
		b.DigestDone(startTime, DigestResult{Account: "prod", Epoch: 1, Seq: seq})
	}
	verdicts := func() (types []string) {
		for f := b.NextInventory(); f != nil; f = b.NextInventory() {
			if v := f.GetVerdict(); v != nil {
				types = append(types, v.GetGroup().GetType())
			}
		}
		return types
	}
	if got := fmt.Sprint(verdicts()); got != "[pod]" {
		t.Fatal(got)
	}
	for i := range 13 {
		now := startTime.Add(time.Duration(i) * 10 * time.Second)
		b.RecordActivity(now)
		tickIfDue(b, now)
	}
	if got := fmt.Sprint(verdicts()); got != "[svc]" {
		t.Fatal(got)
	}
}

func TestSnapshot_InvalidatedByTooManyChanges(t *testing.T) {
	s := &snapshotDiff{changedKeys: map[string]struct{}{}, lastKey: "x"}
	key := strings.Repeat("k", 1<<20)
	for i := range 20 {
		s.markChanged(fmt.Sprint(key, i))
	}
	if !s.invalid || s.changedKeys != nil || s.lastKey != "x" {
		t.Fatal("the snapshot was not invalidated")
	}
}

func TestSnapshot_SortsLoadedRows(t *testing.T) {
	s := &snapshotDiff{changedKeys: map[string]struct{}{}}
	s.load([]*linkv1.Entry{{Key: "ns/b"}, {Key: "ns/a"}})
	if wanted := s.diffPage(&linkv1.Page{Entries: []*linkv1.Entry{{Key: "ns/a"}, {Key: "ns/b"}},
		End: true}); len(wanted) != 0 || len(s.keysToDelete()) != 0 {
		t.Fatal(wanted, s.keysToDelete())
	}
}

func TestBridge_ReattachesAfterDatabaseError(t *testing.T) {
	invariant.Fencing(t)
	for name, fail := range map[string]func(b *Bridge){
		"digest": func(b *Bridge) {
			b.ReceivedInventory(startTime, &linkv1.InventoryUp{Account: "prod", Epoch: 1, Seq: 1,
				Step: &linkv1.InventoryUp_Digest{Digest: &linkv1.Digest{Group: podGroup.toProto()}}})
			b.DigestDone(startTime, DigestResult{Account: "prod", Epoch: 1, Seq: 1, Err: errUnavailable})
		},
		"entries": func(b *Bridge) {
			startSnapshot(b)
			b.EntriesDone(startTime, EntriesResult{Account: "prod", Epoch: 1, Seq: 2, Err: errUnavailable})
		},
		"sweep": func(b *Bridge) {
			startSweep(b)
			b.SweepDone(startTime, SweepResult{Account: "prod", Epoch: 1, Seq: 2, Err: errUnavailable})
		},
		"fenced sweep": func(b *Bridge) {
			startSweep(b)
			b.SweepDone(startTime, SweepResult{Account: "prod", Epoch: 1, Seq: 2, Fenced: true})
		},
		"fence check": func(b *Bridge) { b.Fenced(startTime, "prod", 1) },
		"write": func(b *Bridge) {
			b.ReceivedInventory(startTime, batchFrame(1, putRow(podType, "a", nil)))
			b.WriteDone(startTime, WriteResult{Account: "prod", Epoch: 1, Seq: 1, Err: errUnavailable})
			b.WriteDone(startTime, WriteResult{Account: "prod", Epoch: 1, Seq: 1})
		},
	} {
		b := newTestBridge(t, nil)
		attachProd(b)
		drainBridgeActions(b)
		fail(b)
		tickIfDue(b, startTime.Add(10*time.Second))
		if a := actionsOfType[Attach](drainBridgeActions(b)); len(a) != 1 || a[0].ResumeEpoch != 1 {
			t.Errorf("%s: %v", name, a)
		}
		if b.creditUsed != b.creditToReturn {
			t.Errorf("%s: %d bytes held, %d owed", name, b.creditUsed, b.creditToReturn)
		}
	}
}

func TestBridge_DrainBeforeHelloClosesSession(t *testing.T) {
	b, err := NewBridge(startTime, BridgeConfig{Session: "s", Secret: "x", Format: 1, Rand: newSeededRand(1),
		LinkID: modelLinkID})
	if err != nil {
		t.Fatal(err)
	}
	b.Drain(startTime, nil, "the bridge stops")
	if h := actionsOfType[Hangup](drainBridgeActions(b)); len(h) != 1 || h[0].Code != linkv1.Close_CODE_DRAINED {
		t.Fatalf("%v", h)
	}
	b.Lost(startTime, "")
	if b.NextSession() != nil {
		t.Fatal("the bridge sent a frame after the session was lost")
	}
}

func TestBridge_StaleVerdictDoesNotConfirmRemoval(t *testing.T) {
	b := newTestBridge(t, nil)
	drainBridgeActions(b) // the agent removes prod while its Declare is still in progress
	b.ReceivedSession(startTime,
		&linkv1.SessionUp{Frame: &linkv1.SessionUp_Accounts{Accounts: &linkv1.Accounts{Removed: []string{"prod"}}}})
	acceptProd(b)
	declares := actionsOfType[Declare](drainBridgeActions(b))
	if len(declares) != 1 || len(declares[0].Removed) != 1 || declares[0].Removed[0] != "prod" {
		t.Fatalf("asked %v, want the removal", declares)
	}
	b.DeclareDone(startTime, []*linkv1.AccountVerdict{{Account: "prod", Accepted: true, Removed: true}}, nil)
	confirmations := 0
	for f := b.NextSession(); f != nil; f = b.NextSession() {
		if f.GetVerdict().GetRemoved() {
			confirmations++
		}
	}
	if confirmations != 1 {
		t.Errorf("the removal was answered %d times", confirmations)
	}

	// An account that is declared again before the next Declare is not removed.
	declareAccounts(b, "other")
	b.ReceivedSession(startTime,
		&linkv1.SessionUp{Frame: &linkv1.SessionUp_Accounts{Accounts: &linkv1.Accounts{Removed: []string{"other"}}}})
	declareAccounts(b, "other")
	drainBridgeActions(b)
	b.DeclareDone(startTime, []*linkv1.AccountVerdict{{Account: "other", Accepted: true}}, nil)
	if declares := actionsOfType[Declare](drainBridgeActions(b)); len(declares) != 1 || len(declares[0].Removed) != 0 {
		t.Errorf("asked %v, want no removal", declares)
	}
}

func TestBridge_RemovedAccountReturnsOnlyWhenRedeclared(t *testing.T) {
	b := newTestBridge(t, nil)
	attachProd(b)
	drainBridgeActions(b)
	b.Removed(startTime, "other")
	if found := actionsOfType[Note](drainBridgeActions(b)); len(found) != 0 {
		t.Error("an account that the session does not have:", found)
	}
	b.Removed(startTime, "prod")
	if notes := actionsOfType[Note](drainBridgeActions(b)); len(notes) != 2 || notes[0].What != NoteDetached ||
		notes[1].What != NoteWithdrawn || notes[1].Account != "prod" {
		t.Error("notes:", notes)
	}
	b.Reconsider(startTime)
	for _, d := range actionsOfType[Declare](drainBridgeActions(b)) {
		if len(d.Accounts) != 0 {
			t.Error("the registry is asked for", d.Accounts)
		}
	}
	b.DeclareDone(startTime, nil, nil)
	b.ReceivedSession(startTime,
		&linkv1.SessionUp{Frame: &linkv1.SessionUp_Accounts{
			Accounts: &linkv1.Accounts{Accounts: []*linkv1.Account{{Name: "prod"}}}}})
	if declares := actionsOfType[Declare](drainBridgeActions(b)); len(declares) != 1 || len(declares[0].Accounts) != 1 {
		t.Error("Declare actions after redeclaring:", declares)
	}
}

func TestBridge_SendsNewSettingsWithoutReattaching(t *testing.T) {
	b := newTestBridge(t, nil)
	attachProd(b)
	for b.NextSession() != nil {
	}
	drainBridgeActions(b)
	decide := func(v *linkv1.AccountVerdict) (sent *linkv1.AccountVerdict) {
		b.Reconsider(startTime)
		v.Account, v.Accepted = "prod", true
		b.DeclareDone(startTime, []*linkv1.AccountVerdict{v}, nil)
		for f := b.NextSession(); f != nil; f = b.NextSession() {
			if f.GetVerdict() == nil {
				t.Errorf("unexpected frame %v", f)
			}
			sent = f.GetVerdict()
		}
		for _, a := range drainBridgeActions(b) {
			if _, isDeclare := a.(Declare); !isDeclare {
				t.Errorf("%T follows", a)
			}
		}
		return sent
	}
	settings := &linkv1.AccountSettings{LogLevel: "debug"}
	if sent := decide(&linkv1.AccountVerdict{Settings: settings}); sent.GetSettings().GetLogLevel() != "debug" {
		t.Errorf("sent verdict %v", sent)
	}
	if sent := decide(&linkv1.AccountVerdict{Settings: settings}); sent != nil {
		t.Errorf("unchanged verdict was resent: %v", sent)
	}
	if sent := decide(&linkv1.AccountVerdict{Settings: settings,
		Cache: &linkv1.CachePolicy{All: true}}); !sent.GetCache().GetAll() {
		t.Errorf("sent verdict %v", sent)
	}
}

func TestBridge_LimitsCreditToShare(t *testing.T) {
	share := 1 << 20
	b := newTestBridge(t, func(c *BridgeConfig) { c.Share = func() int { return share } })
	credit := 0
	for f := b.NextSession(); f != nil; f = b.NextSession() {
		credit += int(f.GetWelcome().GetInventoryCredit())
	}
	if credit != share {
		t.Fatalf("initial credit is %d", credit)
	}
	attachProd(b)
	maxCredit := 0
	send := func(bytes int) {
		for seq := b.accounts["prod"].nextSeq; bytes > 0 && credit > 0; seq++ {
			frame := batchFrame(seq, putRow(podType, "a", make([]byte, 100<<10)))
			b.ReceivedInventory(startTime, frame)
			size := proto.Size(frame)
			bytes, credit = bytes-size, credit-size
			b.WriteDone(startTime, WriteResult{Account: "prod", Epoch: 1, Seq: seq})
			for f := b.NextInventory(); f != nil; f = b.NextInventory() {
				credit += int(f.GetCredit().GetBytes())
			}
			maxCredit = max(maxCredit, credit)
		}
		if bytes > 0 || b.ended {
			t.Fatalf("the agent is blocked with %d bytes left to send", bytes)
		}
	}
	send(20 << 20)
	if maxCredit > share {
		t.Errorf("it might have sent %d bytes at a time", maxCredit)
	}
	for _, now := range []int{512 << 10, 4 << 20, 300 << 10, 1 << 20} {
		share = now
		send(8 << 20)
		maxCredit = 0
		send(8 << 20)
		if maxCredit > min(share, 1<<20) || maxCredit < min(share, 1<<20)/2 {
			t.Errorf("with a share of %d bytes it may send %d at a time", share, maxCredit)
		}
	}
}

func TestBridge_SupportsPreviousFormat(t *testing.T) {
	for _, c := range []struct {
		renders, newest uint32
		agreed          uint32 // 0 if the agent is rejected
		refusal         string
	}{
		{renders: 3, agreed: 3},
		{renders: 2, agreed: 2},
		{renders: 1, refusal: "upgrade the agent"},
		{renders: 4, refusal: "upgrade the bridge"},
		{renders: 1, newest: 2, agreed: 2},
		{renders: 3, newest: 5, agreed: 3},
		{renders: 4, newest: 5, refusal: "upgrade the bridge"},
	} {
		b, err := NewBridge(startTime, BridgeConfig{Session: "s", Secret: "x", Format: 3, OldestFormat: 2,
			Rand: newSeededRand(1), LinkID: modelLinkID})
		if err != nil {
			t.Fatal(err)
		}
		b.ReceivedSession(startTime, &linkv1.SessionUp{Frame: &linkv1.SessionUp_Hello{Hello: &linkv1.Hello{
			Capability: uint32(Current), CatsFormat: c.renders, NewestCatsFormat: c.newest,
			Agent: &linkv1.Agent{Instance: "i"},
		}}})
		frame := b.NextSession()
		if got := frame.GetWelcome().GetCatsFormat(); got != c.agreed ||
			!strings.Contains(frame.GetClose().GetReason(), c.refusal) {
			t.Errorf("an agent of %d to %d is welcomed with %d, want %d; refusal %q, want %q", c.renders, c.newest,
				got, c.agreed, frame.GetClose().GetReason(), c.refusal)
		}
	}
}

// Concurrent attaches can finish in any order, and the fence would then reject the epoch that the agent gets.
func TestBridge_AttachesRestartedAccountAfterEarlierAttach(t *testing.T) {
	b := newTestBridge(t, nil)
	acceptProd(b)
	for _, accounts := range [][]*linkv1.Account{nil, {{Name: "prod"}}} {
		b.ReceivedSession(startTime,
			&linkv1.SessionUp{Frame: &linkv1.SessionUp_Accounts{Accounts: &linkv1.Accounts{Accounts: accounts}}})
		acceptProd(b)
	}

	for epoch := uint64(1); epoch <= 2; epoch++ {
		if got := actionsOfType[Attach](drainBridgeActions(b)); len(got) != 1 {
			t.Fatalf("got %v before the result with epoch %d, want one attach", got, epoch)
		}
		b.AttachDone(startTime, AttachResult{Account: "prod", Epoch: epoch})
	}
	if !b.accounts["prod"].isAttachedAt(2) {
		t.Errorf("the account is at epoch %d, want 2", b.accounts["prod"].epoch)
	}
}
