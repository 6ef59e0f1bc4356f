package link

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/internal/limits"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// newAgentWithAccounts returns an agent with static and dynamic accounts whose declarations have about the given size.
// The dynamic accounts have revision 1.
func newAgentWithAccounts(t *testing.T, accounts, dynamic, bytes int) (*Agent, []Served) {
	t.Helper()
	a, err := NewAgent(AgentConfig{Agent: &linkv1.Agent{Instance: "i"}, Format: 1, Rand: newSeededRand(1)})
	if err != nil {
		t.Fatal(err)
	}
	environment := strings.Repeat("e", bytes)
	var served []Served
	for i := range accounts + dynamic {
		acc := &linkv1.Account{Name: fmt.Sprintf("own-%05d", i), Environment: environment}
		if i < dynamic {
			acc.Name, acc.Dynamic = fmt.Sprintf("given-%05d", i), 1
		}
		served = append(served, Served{Account: acc, Records: newFakeRecords(acc.GetName())})
	}
	a.SetAccounts(startTime, served, nil)
	return a, served
}

// drainSessionFrames returns all pending session frames and the size of the largest.
func drainSessionFrames(a *Agent) (frames []*linkv1.SessionUp, largest int) {
	for f := a.NextSession(); f != nil; f = a.NextSession() {
		frames, largest = append(frames, f), max(largest, proto.Size(f))
	}
	return frames, largest
}

// declaredAccountLists returns the account list of each Accounts frame.
func declaredAccountLists(frames []*linkv1.SessionUp) (all [][]*linkv1.Account) {
	for _, f := range frames {
		if f.GetAccounts() != nil {
			all = append(all, f.GetAccounts().GetAccounts())
		}
	}
	return all
}

func welcomeFrame(w *linkv1.Welcome) *linkv1.SessionDown {
	w.Capability, w.CatsFormat, w.HeartbeatIntervalMs, w.SilenceMs = uint32(Current), 1, 15_000, 30_000
	w.MaximumFrameBytes = cmp.Or(w.GetMaximumFrameBytes(), MaxFrameBytes)
	return &linkv1.SessionDown{Frame: &linkv1.SessionDown_Welcome{Welcome: w}}
}

func TestAgent_ExcludesAccountsOverLimits(t *testing.T) {
	for name, c := range map[string]struct {
		accounts, bytes int
		bridge          *linkv1.Welcome
		takes, least    int
		says            string
	}{
		"a bridge": {10_000, 2_000, &linkv1.Welcome{MaximumBodyBytes: 1 << 20, MaximumFrameBytes: 16 << 20}, 16 << 20,
			8_000, "exceed the bridge's message size limit of 16777216 bytes"},
		"a bridge with a small limit": {4_000, 2_000, &linkv1.Welcome{MaximumFrameBytes: 5 << 20}, 5 << 20, 2_500,
			"exceed the bridge's message size limit of 5242880 bytes"},
		"more accounts than a bridge takes": {limits.AccountsPerAgent + 1, 1, &linkv1.Welcome{}, 4 << 20,
			limits.AccountsPerAgent, "exceeds the limit of 10000 accounts"},
		"accounts that are too large": {3, limits.DeclarationBytes, &linkv1.Welcome{}, 4 << 20, 0,
			"account declaration exceeds the limit of 1048576 bytes"},
	} {
		a, _ := newAgentWithAccounts(t, c.accounts, 0, c.bytes)
		a.Connected(startTime)
		frames, largest := drainSessionFrames(a)
		if hello := frames[0].GetHello(); largest > minSupportedFrameBytes {
			t.Errorf("%s: a Hello of %d bytes", name, largest)
		} else if !hello.GetAccountsFollow() {
			frames = append(frames, &linkv1.SessionUp{Frame: &linkv1.SessionUp_Accounts{
				Accounts: &linkv1.Accounts{Accounts: hello.GetAccounts()}}})
		}
		a.ReceivedSession(startTime, welcomeFrame(c.bridge))
		more, largest := drainSessionFrames(a)
		declared := declaredAccountLists(append(frames, more...))
		if largest > c.takes || len(declared) != 1 || len(declared[0]) < c.least || len(declared[0]) == c.accounts {
			t.Errorf("%s: lists of accounts: %d, the first of %d, in %d bytes", name, len(declared), len(declared[0]), largest)
			continue
		}
		excluded := 0
		for _, n := range actionsOfType[Note](drainAgentActions(a)) {
			if excluded++; n.What != NoteRefused || !strings.Contains(n.Reason, c.says) {
				t.Fatalf("%s: %+v", name, n)
			}
		}
		if excluded != c.accounts-len(declared[0]) {
			t.Errorf("%s: %d of %d accounts are declared, and %d left out", name, len(declared[0]), c.accounts, excluded)
		}
	}
}

func TestAgent_ExcludesDynamicAccountsFirst(t *testing.T) {
	const accountBytes = 1_000_000 // 16 accounts fit in a frame
	a, served := newAgentWithAccounts(t, 15, 2, accountBytes)
	a.SetAccounts(startTime, served[:16], nil) // the last static account is added later
	a.Connected(startTime)
	drainSessionFrames(a)
	a.ReceivedSession(startTime, welcomeFrame(&linkv1.Welcome{MaximumFrameBytes: MaxFrameBytes}))
	frames, _ := drainSessionFrames(a)
	if declared := declaredAccountLists(frames); len(declared) != 1 || len(declared[0]) != 16 {
		t.Fatalf("%d lists", len(declared))
	}
	attachedFrame := &linkv1.SessionDown{Frame: &linkv1.SessionDown_Attached{Attached: &linkv1.Attached{
		Account: "given-00001", Epoch: 1}}}
	a.ReceivedSession(startTime, attachedFrame)
	a.SetFacts(&linkv1.Facts{Account: "given-00001"})
	drainSessionFrames(a)
	drainAgentActions(a)

	a.SetAccounts(startTime, served, nil)
	frames, _ = drainSessionFrames(a)
	declared := declaredAccountLists(frames)[0]
	if len(declared) != 16 || slices.ContainsFunc(declared, func(acc *linkv1.Account) bool {
		return acc.GetName() == "given-00001"
	}) {
		t.Fatalf("%d accounts are declared, the second dynamic one among them", len(declared))
	}
	isRejected := func(frames []*linkv1.SessionUp) bool {
		return slices.ContainsFunc(frames, func(f *linkv1.SessionUp) bool {
			return f.GetAssigned().GetAccount() == "given-00001" && f.GetAssigned().GetRevision() == 1 &&
				strings.Contains(f.GetAssigned().GetProblem(), "16777216 bytes")
		})
	}
	if !isRejected(frames) {
		t.Errorf("no rejection was sent to the bridge: %v", frames[1:])
	}
	attachedFrame.GetAttached().Epoch = 2
	a.ReceivedSession(startTime, attachedFrame) // a frame that was already in flight
	if a.accounts["given-00001"].phase == phaseAttached {
		t.Error("it is attached although it is not declared")
	}
	assign := func(revision uint64) {
		a.ReceivedSession(startTime, &linkv1.SessionDown{Frame: &linkv1.SessionDown_Assign{
			Assign: &linkv1.Assign{Account: "given-00001", Revision: revision}}})
	}
	drainAgentActions(a)
	assign(1)
	if frames, _ = drainSessionFrames(a); !isRejected(frames) || a.NextAction() != nil {
		t.Error("the same revision was not rejected again")
	}
	assign(2)
	if taken := actionsOfType[TakeAccount](drainAgentActions(a)); len(taken) != 1 {
		t.Error("a new revision, which may be smaller, was not passed to the shell")
	}

	a.SetAccounts(startTime, served[:16], nil)
	frames, _ = drainSessionFrames(a)
	if declared := declaredAccountLists(frames)[0]; len(declared) != 16 ||
		!slices.ContainsFunc(frames, func(f *linkv1.SessionUp) bool {
			return f.GetFacts().GetAccount() == "given-00001"
		}) {
		t.Errorf("after space was freed, %d accounts are declared", len(declared))
	}
}

func TestBridge_WaitsForAccountsAfterHello(t *testing.T) {
	b, err := NewBridge(startTime, BridgeConfig{Session: "s", Secret: "x", Format: 1, Rand: newSeededRand(1),
		LinkID: modelLinkID})
	if err != nil {
		t.Fatal(err)
	}
	b.ReceivedSession(startTime, &linkv1.SessionUp{Frame: &linkv1.SessionUp_Hello{Hello: &linkv1.Hello{
		Capability: uint32(Current), CatsFormat: 1, AccountsFollow: true, Agent: &linkv1.Agent{Instance: "i"},
		Resumes: []*linkv1.Resume{{Account: "prod", Epoch: 7}}}}})
	if w := b.NextSession().GetWelcome(); w.GetMaximumFrameBytes() != MaxFrameBytes {
		t.Errorf("welcome %v", w)
	}
	b.Reconsider(startTime)
	if actions := actionsOfType[Declare](drainBridgeActions(b)); len(actions) != 0 {
		t.Error("Declare was emitted before the accounts arrived")
	}
	declareAccounts(b, "prod")
	if actions := actionsOfType[Declare](drainBridgeActions(b)); len(actions) != 1 || len(actions[0].Accounts) != 1 {
		t.Errorf("the registry is asked for %v", actions)
	}
	b.DeclareDone(startTime, []*linkv1.AccountVerdict{{Account: "prod", Accepted: true}}, nil)
	if actions := actionsOfType[Attach](drainBridgeActions(b)); len(actions) != 1 || actions[0].ResumeEpoch != 7 {
		t.Errorf("it is attached by %v", actions)
	}
}
