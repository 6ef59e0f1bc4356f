package link

import (
	"fmt"
	"strings"
	"testing"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestConfig_RejectsInvalidValues(t *testing.T) {
	valid := BridgeConfig{Session: "s", Secret: "x", Rand: newSeededRand(1), LinkID: modelLinkID}
	for want, invalidate := range map[string]func(*BridgeConfig){
		"Session": func(c *BridgeConfig) { c.Session = "" },
		"Secret":  func(c *BridgeConfig) { c.Secret = "" },
		"Rand":    func(c *BridgeConfig) { c.Rand = nil },
		"LinkID":  func(c *BridgeConfig) { c.LinkID = nil },
		"Silence": func(c *BridgeConfig) { c.Heartbeat, c.Silence = time.Minute, time.Second },
	} {
		cfg := valid
		invalidate(&cfg)
		if _, err := NewBridge(startTime, cfg); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", want, err)
		}
	}
	for want, cfg := range map[string]AgentConfig{"Instance": {Rand: newSeededRand(1)},
		"Rand": {Agent: &linkv1.Agent{Instance: "i"}}} {
		if _, err := NewAgent(cfg); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", want, err)
		}
	}
}

// requireDisconnect returns the agent's Disconnect action, and fails the test if there is none.
func requireDisconnect(t *testing.T, a *Agent) Disconnect {
	t.Helper()
	for _, action := range drainAgentActions(a) {
		if d, ok := action.(Disconnect); ok {
			return d
		}
	}
	t.Fatal("the session did not end")
	return Disconnect{}
}

func TestAgent_DeclaresDuplicateAccountOnce(t *testing.T) {
	a, served := newAgentWithAccounts(t, 1, 0, 1)
	a.SetAccounts(startTime, []Served{served[0], served[0]}, nil)
	a.Connected(startTime)
	if accounts := a.NextSession().GetHello().GetAccounts(); len(accounts) != 1 {
		t.Errorf("declared %v, want one account", accounts)
	}
}

func TestAgent_LimitsPreviousEpochsInHello(t *testing.T) {
	a, err := NewAgent(AgentConfig{Agent: &linkv1.Agent{Instance: "i"}, Format: 1, Rand: newSeededRand(1)})
	if err != nil {
		t.Fatal(err)
	}
	for i := range 3 * maxRemovedAccountEpochs {
		acc := newAgentAccount(nil, &a.cfg)
		acc.name, acc.epoch = fmt.Sprintf("a%d", i), 1
		acc.stopServing(a)
	}
	a.Connected(startTime)
	if n := len(a.NextSession().GetHello().GetResumes()); n != maxRemovedAccountEpochs {
		t.Errorf("its Hello names %d accounts that left", n)
	}
}

func TestAgent_UsesDefaultIntervalForMonitoredTypes(t *testing.T) {
	for _, c := range []struct {
		overseen    []string
		least, most time.Duration
	}{
		{nil, 5 * time.Second, 15 * time.Second},
		{[]string{appType}, 150 * time.Second, 450 * time.Second},
	} {
		a, err := NewAgent(AgentConfig{Agent: &linkv1.Agent{Instance: "i"}, Format: 1, Rand: newSeededRand(1)})
		if err != nil {
			t.Fatal(err)
		}
		a.Connected(startTime)
		a.ReceivedSession(startTime, welcomeFrame(&linkv1.Welcome{OverseenTypes: c.overseen}))
		g := &groupSyncState{key: rowGroupKey{typ: appType}}
		g.markInSync(a)
		if next := g.nextCheckAt.Sub(a.now); next < c.least || next > c.most {
			t.Errorf("with monitored types %q, the next check is after %s", c.overseen, next)
		}
	}
}

func TestAgent_DisconnectsFromIncompatibleBridge(t *testing.T) {
	for _, c := range []struct {
		welcome *linkv1.Welcome
		code    linkv1.Close_Code
		final   bool
		reason  string
	}{
		{&linkv1.Welcome{Capability: 0, CatsFormat: 1}, linkv1.Close_CODE_REFUSED, true, "upgrade the bridge"},
		{&linkv1.Welcome{Capability: uint32(Current), CatsFormat: 2}, linkv1.Close_CODE_REFUSED, true,
			"cache format 2"},
		{nil, linkv1.Close_CODE_PROTOCOL, false, "neither welcome nor close"},
	} {
		a, err := NewAgent(AgentConfig{Agent: &linkv1.Agent{Instance: "i"}, Format: 1, Rand: newSeededRand(1)})
		if err != nil {
			t.Fatal(err)
		}
		a.Connected(startTime)
		frame := &linkv1.SessionDown{}
		if c.welcome != nil {
			frame.Frame = &linkv1.SessionDown_Welcome{Welcome: c.welcome}
		}
		a.ReceivedSession(startTime, frame)
		if d := requireDisconnect(t, a); d.Code != c.code || d.Final != c.final ||
			!strings.Contains(d.Reason, c.reason) {
			t.Errorf("%+v", d)
		}
		if a.NextInventory() != nil || a.NextOperation() != nil {
			t.Error("the agent still sends frames")
		}
	}
}

// TestAgent_SupportsPreviousFormat uses hypothetical future format versions.
func TestAgent_SupportsPreviousFormat(t *testing.T) {
	for _, c := range []struct {
		format, oldest uint32 // the bridge's formats
		agreed         uint32 // 0 if the agent is rejected
	}{
		{format: 1, oldest: 1},
		{format: 2, oldest: 1, agreed: 2},
		{format: 3, oldest: 2, agreed: 3},
		{format: 4, oldest: 3, agreed: 3},
		{format: 5, oldest: 4},
	} {
		a, err := NewAgent(AgentConfig{Agent: &linkv1.Agent{Instance: "i"}, Format: 3, OldestFormat: 2,
			Rand: newSeededRand(1)})
		if err != nil {
			t.Fatal(err)
		}
		b, err := NewBridge(startTime, BridgeConfig{Session: "s", Secret: "x", Format: c.format,
			OldestFormat: c.oldest, Rand: newSeededRand(1), LinkID: modelLinkID})
		if err != nil {
			t.Fatal(err)
		}
		a.Connected(startTime)
		hello := a.NextSession()
		if hello.GetHello().GetCatsFormat() != 2 {
			t.Error("a bridge of 0.1.0, which takes its own format alone, would refuse the agent:", hello)
		}
		b.ReceivedSession(startTime, hello)
		response := b.NextSession()
		a.ReceivedSession(startTime.Add(time.Second), response)
		open := len(actionsOfType[OpenStreams](drainAgentActions(a))) == 1
		if got := response.GetWelcome().GetCatsFormat(); got != c.agreed || open != (c.agreed > 0) {
			t.Errorf("with a bridge of %d to %d it renders %d, want %d; the session is open: %t", c.oldest, c.format,
				got, c.agreed, open)
		}
	}
}

func TestAgent_TimesOutWithoutWelcome(t *testing.T) {
	a, err := NewAgent(AgentConfig{Agent: &linkv1.Agent{Instance: "i"}, Format: 1, Rand: newSeededRand(1)})
	if err != nil {
		t.Fatal(err)
	}
	a.Connected(startTime)
	a.Tick(startTime.Add(9 * time.Second))
	if a.NextAction() != nil {
		t.Fatal("the agent timed out too early")
	}
	a.Tick(startTime.Add(10 * time.Second))
	if d := requireDisconnect(t, a); d.Code != linkv1.Close_CODE_SILENCE {
		t.Fatalf("%+v", d)
	}
}

func TestAgent_PassesCloseDetailsToShell(t *testing.T) {
	a, now := newConnectedAgent(t, LedgerConfig{})
	a.ReceivedSession(now,
		&linkv1.SessionDown{Frame: &linkv1.SessionDown_Close{Close: &linkv1.Close{Code: linkv1.Close_CODE_RETRY,
			Reason: "full", RetryAfterMs: 5_000}}})
	if d := requireDisconnect(t, a); d.RetryAfter != 5*time.Second || d.Final || d.Reason != "full" {
		t.Fatalf("%+v", d)
	}
}

func TestAgent_DisconnectsOnProtocolError(t *testing.T) {
	attached := &linkv1.SessionDown{Frame: &linkv1.SessionDown_Attached{Attached: &linkv1.Attached{Account: "prod",
		Epoch: 1}}}
	keys := make([]string, maxRequestedItems+1)
	for want, feed := range map[string]func(a *Agent, now time.Time){
		"second welcome": func(a *Agent, now time.Time) {
			a.ReceivedSession(now, &linkv1.SessionDown{Frame: &linkv1.SessionDown_Welcome{Welcome: &linkv1.Welcome{}}})
		},
		"epoch 0": func(a *Agent, now time.Time) {
			a.ReceivedSession(now,
				&linkv1.SessionDown{Frame: &linkv1.SessionDown_Attached{Attached: &linkv1.Attached{Account: "prod"}}})
		},
		"acknowledged step 7": func(a *Agent, now time.Time) {
			a.ReceivedInventory(now,
				&linkv1.InventoryDown{Frame: &linkv1.InventoryDown_Ack{Ack: &linkv1.Ack{Account: "prod", Epoch: 1,
					Seq: 7}}})
		},
		"requested more than": func(a *Agent, now time.Time) {
			a.ReceivedInventory(now,
				&linkv1.InventoryDown{Frame: &linkv1.InventoryDown_Want{Want: &linkv1.Want{Account: "prod", Epoch: 1,
					Group: podGroup.toProto(), Keys: keys}}})
		},
		"without an ID": func(a *Agent, now time.Time) { a.ReceivedOperation(now, &linkv1.OperationDown{}) },
	} {
		a, now := newConnectedAgent(t, LedgerConfig{})
		a.ReceivedSession(now, attached)
		feed(a, now)
		if d := requireDisconnect(t, a); d.Code != linkv1.Close_CODE_PROTOCOL || !strings.Contains(d.Reason, want) {
			t.Errorf("%s: %+v", want, d)
		}
	}
}

func TestAgent_FullOutboxDoesNotBlockOtherAccounts(t *testing.T) {
	a, err := NewAgent(AgentConfig{Agent: &linkv1.Agent{Instance: "i"}, Format: 1, Rand: newSeededRand(1),
		TotalBytes: 3_000, ShareBytes: 100})
	if err != nil {
		t.Fatal(err)
	}
	a.SetAccounts(startTime, []Served{{Account: &linkv1.Account{Name: "prod"}, Records: newFakeRecords("prod")},
		{Account: &linkv1.Account{Name: "stage"}, Records: newFakeRecords("stage")}}, nil)
	connectAgent(a, startTime)
	for _, name := range []string{"prod", "stage"} {
		a.ReceivedSession(startTime,
			&linkv1.SessionDown{Frame: &linkv1.SessionDown_Attached{Attached: &linkv1.Attached{Account: name,
				Epoch: 1}}})
		a.Live(startTime, name, podType)
	}
	for i := 0; a.HasOutboxSpace("prod"); i++ {
		a.Put("prod", []*linkv1.Change{putRow(podType, string(rune('a'+i)), make([]byte, 200))})
	}
	if changes, bytes := a.Outbox("prod"); changes == 0 || bytes < 3_000 {
		t.Fatalf("%d changes, %d bytes", changes, bytes)
	}
	if !a.HasOutboxSpace("stage") {
		t.Fatal("an account with an empty outbox is blocked")
	}
	if a.Put("stage", []*linkv1.Change{putRow(podType, "a", make([]byte, 200))}) {
		t.Fatal("Put reported space above the agent's total limit")
	}
	if changes, _ := a.Outbox("unknown"); changes != 0 || !a.HasOutboxSpace("unknown") || !a.Put("unknown", nil) {
		t.Fatal("an unknown account")
	}
}

func TestAgent_DelaysSmallBatchesWhenHalfFull(t *testing.T) {
	a, err := NewAgent(AgentConfig{Agent: &linkv1.Agent{Instance: "i"}, Format: 1, Rand: newSeededRand(1),
		TotalBytes: 8_000, BatchBytes: 1_000})
	if err != nil {
		t.Fatal(err)
	}
	a.SetAccounts(startTime, []Served{{Account: &linkv1.Account{Name: "prod"}, Records: newFakeRecords("prod")}}, nil)
	connectAgent(a, startTime)
	a.ReceivedSession(startTime,
		&linkv1.SessionDown{Frame: &linkv1.SessionDown_Attached{Attached: &linkv1.Attached{Account: "prod", Epoch: 1}}})
	a.Live(startTime, "prod", podType)
	var seq uint64
	batch := func() (changes int) {
		for f := a.NextInventory(); f != nil; f = a.NextInventory() {
			seq = f.GetSeq()
			changes += len(f.GetBatch().GetChanges())
		}
		return changes
	}
	n := 0
	put := func() {
		n++
		a.Put("prod", []*linkv1.Change{putRow(podType, fmt.Sprint("pod-", n), make([]byte, 200))})
	}
	if batch(); seq == 0 {
		t.Fatal("no digest at first")
	}
	a.ReceivedInventory(startTime,
		&linkv1.InventoryDown{Frame: &linkv1.InventoryDown_Verdict{Verdict: &linkv1.Verdict{Account: "prod", Epoch: 1,
			Seq: seq, Equal: true}}})
	a.ReceivedInventory(startTime,
		&linkv1.InventoryDown{Frame: &linkv1.InventoryDown_Ack{Ack: &linkv1.Ack{Account: "prod", Epoch: 1, Seq: seq}}})
	for each, bytes := 0, 0; bytes+each <= 4_000; {
		put()
		if batch() != 1 {
			t.Fatalf("change %d is not sent by itself while there is room", n)
		}
		_, now := a.Outbox("prod")
		each, bytes = now-bytes, now
	}
	first := seq
	put()
	if got := batch(); got != 0 {
		t.Fatalf("%d changes are sent by themselves while the outbox is more than half full", got)
	}
	put()
	put()
	if got := batch(); got != 3 {
		t.Fatalf("of half a batch %d changes are sent, not 3", got)
	}
	put()
	if got := batch(); got != 0 {
		t.Fatalf("%d changes are sent too early", got)
	}
	a.ReceivedInventory(startTime,
		&linkv1.InventoryDown{Frame: &linkv1.InventoryDown_Ack{Ack: &linkv1.Ack{Account: "prod", Epoch: 1,
			Seq: first}}})
	if got := batch(); got != 1 {
		t.Fatalf("%d changes are sent when there is room again, not 1", got)
	}
}

// An account gets new records within a session when its filters or its API server change. The bridge must then reattach
// it and resend the cache policy.
func TestAgent_RedeclaresAccountWithNewRecords(t *testing.T) {
	a, now := newConnectedAgent(t, LedgerConfig{})
	serve := func(prod Records) {
		a.SetAccounts(now, []Served{{Account: &linkv1.Account{Name: "prod"}, Records: prod}}, nil)
	}
	declarations := func() (lists []string) {
		for f := a.NextSession(); f != nil; f = a.NextSession() {
			if list := f.GetAccounts(); list != nil {
				names := "-"
				for _, acc := range list.GetAccounts() {
					names += acc.GetName()
				}
				lists = append(lists, names)
			}
		}
		return lists
	}
	first := newFakeRecords("prod")
	serve(first)
	declarations()
	serve(first)
	if got := strings.Join(declarations(), " "); got != "-prod" {
		t.Errorf("the same records: %s", got)
	}
	serve(newFakeRecords("prod"))
	if got := strings.Join(declarations(), " "); got != "- -prod" {
		t.Errorf("other records: %s", got)
	}

	b := newTestBridge(t, nil)
	attachProd(b)
	for b.NextSession() != nil {
	}
	drainBridgeActions(b)
	declareAccounts(b)
	declareAccounts(b, "prod")
	b.DeclareDone(startTime, nil, nil)
	acceptProd(b)
	verdicts := 0
	for f := b.NextSession(); f != nil; f = b.NextSession() {
		if f.GetVerdict() != nil {
			verdicts++
		}
	}
	if attaches := actionsOfType[Attach](drainBridgeActions(b)); verdicts != 1 || len(attaches) != 1 {
		t.Errorf("%d verdicts, %d attaches", verdicts, len(attaches))
	}
}

func TestAgent_AlternatesQuietAndBusyAccountsWhenFull(t *testing.T) {
	a, err := NewAgent(AgentConfig{Agent: &linkv1.Agent{Instance: "i"}, Format: 1, Rand: newSeededRand(1),
		TotalBytes: 8_000})
	if err != nil {
		t.Fatal(err)
	}
	var served []Served
	for i := range 20 {
		name := fmt.Sprint(i)
		served = append(served, Served{Account: &linkv1.Account{Name: name}, Records: newFakeRecords(name)})
	}
	a.SetAccounts(startTime, served, nil)
	connectAgent(a, startTime)
	for _, s := range served {
		a.ReceivedSession(startTime, &linkv1.SessionDown{Frame: &linkv1.SessionDown_Attached{
			Attached: &linkv1.Attached{Account: s.Account.GetName(), Epoch: 1}}})
		a.Live(startTime, s.Account.GetName(), podType)
	}
	for f := a.NextInventory(); f != nil; f = a.NextInventory() {
		a.ReceivedInventory(startTime, &linkv1.InventoryDown{Frame: &linkv1.InventoryDown_Verdict{
			Verdict: &linkv1.Verdict{Account: f.GetAccount(), Epoch: 1, Seq: f.GetSeq(), Equal: true}}})
	}
	for i, s := range served { // The later an account is queued, the quieter it is.
		a.Put(s.Account.GetName(), []*linkv1.Change{putRow(podType, "pod", make([]byte, 2000-100*i))})
	}
	var order []string
	for range 4 {
		order = append(order, a.NextInventory().GetAccount())
	}
	if got, want := fmt.Sprint(order), "[0 19 1 18]"; got != want {
		t.Errorf("the accounts were served in the order %s, want %s", got, want)
	}
}
