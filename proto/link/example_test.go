package link_test

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// singlePodRecords implements Records for an account with one pod.
type singlePodRecords struct{ row *linkv1.Row }

func (p singlePodRecords) Groups() []*linkv1.Group { return []*linkv1.Group{{Type: "pod"}} }

func (p singlePodRecords) Digest(*linkv1.Group) (count, xor uint64) {
	sum := sha256.Sum256(p.row.GetBody())
	return 1, binary.BigEndian.Uint64(sum[:8])
}

func (p singlePodRecords) Page(g *linkv1.Group, after string, _ int) []*linkv1.Entry {
	_, hash := p.Digest(g)
	if key := p.row.GetKey().GetScope() + "/" + p.row.GetKey().GetName(); key > after {
		return []*linkv1.Entry{{Key: key, Hash: hash}}
	}
	return nil
}

func (p singlePodRecords) Change(*linkv1.Group, string) (*linkv1.Change, bool) {
	return &linkv1.Change{Change: &linkv1.Change_PutRow{PutRow: p.row}}, true
}

// An agent connects to a bridge with empty tables, and then lists the only pod in its cluster. Both run in one process
// here: each frame is passed directly to the other side, and each action is performed immediately.
func Example() {
	now := time.Date(2026, 12, 1, 12, 0, 0, 0, time.UTC)
	agent, err := link.NewAgent(link.AgentConfig{
		Agent:  &linkv1.Agent{Name: "agent", Instance: "process-1"},
		Format: 1,
		Rand:   rand.New(rand.NewPCG(1, 1)),
	})
	if err != nil {
		fmt.Println(err)
		return
	}
	bridge, err := link.NewBridge(now, link.BridgeConfig{
		Bridge: "bridge", Session: "session-1", Secret: "secret",
		Format: 1,
		Rand:   rand.New(rand.NewPCG(2, 2)),
		LinkID: func(string, *linkv1.Link) string { return "" }, // a single pod has no links
	})
	if err != nil {
		fmt.Println(err)
		return
	}

	records := singlePodRecords{&linkv1.Row{Key: &linkv1.Key{Type: "pod", Scope: "default", Name: "web"},
		Body: []byte("{}")}}
	agent.SetAccounts(now, []link.Served{{Account: &linkv1.Account{Name: "prod"}, Records: records}}, nil)
	agent.Watches("prod", []string{"pod"})
	agent.Connected(now)
	exchange(now, agent, bridge, records)

	fmt.Println("agent: the pods are listed")
	change, _ := records.Change(nil, "")
	agent.Put("prod", []*linkv1.Change{change})
	agent.Live(now, "prod", "pod")
	exchange(now, agent, bridge, records)
	changes, _ := agent.Outbox("prod")
	fmt.Println("agent:", changes, "changes are still to be acknowledged")
	// Output:
	// agent: open the other streams with secret
	// bridge: may the agent serve prod
	// bridge: move the fence of prod
	// agent: the pods are listed
	// bridge: write 1 change of prod at epoch 1
	// agent: 0 changes are still to be acknowledged
}

// exchange passes frames and performs actions until neither side has any left.
func exchange(now time.Time, agent *link.Agent, bridge *link.Bridge, records singlePodRecords) {
	for moved := true; moved; {
		moved = false
		if frame := agent.NextSession(); frame != nil {
			bridge.ReceivedSession(now, frame)
			moved = true
		}
		if frame := bridge.NextSession(); frame != nil {
			agent.ReceivedSession(now, frame)
			moved = true
		}
		if frame := agent.NextInventory(); frame != nil {
			bridge.ReceivedInventory(now, frame)
			moved = true
		}
		if frame := bridge.NextInventory(); frame != nil {
			agent.ReceivedInventory(now, frame)
			moved = true
		}
		for action := agent.NextAction(); action != nil; action = agent.NextAction() {
			if open, ok := action.(link.OpenStreams); ok {
				fmt.Println("agent: open the other streams with", open.Secret)
			}
			moved = true
		}
		for action := bridge.NextAction(); action != nil; action = bridge.NextAction() {
			switch a := action.(type) {
			case link.Declare:
				fmt.Println("bridge: may the agent serve", a.Accounts[0].GetName())
				bridge.DeclareDone(now, []*linkv1.AccountVerdict{{Account: "prod", Accepted: true}}, nil)
			case link.Attach:
				fmt.Println("bridge: move the fence of", a.Account)
				bridge.AttachDone(now, link.AttachResult{Account: a.Account, Epoch: a.ResumeEpoch + 1})
			case link.ReadGroups:
				bridge.GroupsDone(now, link.GroupsResult{Account: a.Account, Epoch: a.Epoch})
			case link.Write:
				fmt.Println("bridge: write", len(a.Changes), "change of", a.Account, "at epoch", a.Epoch)
				bridge.WriteDone(now, link.WriteResult{Account: a.Account, Epoch: a.Epoch, Seq: a.Seq})
			case link.ReadDigest:
				count, xor := records.Digest(a.Group) // the tables match the records
				bridge.DigestDone(now, link.DigestResult{Account: a.Account, Epoch: a.Epoch, Seq: a.Seq, Count: count,
					Xor: xor})
			}
			moved = true
		}
	}
}

// An operation is routed to the session that serves its account, and its output is returned as events.
func ExampleOperations() {
	now := time.Date(2026, 12, 1, 12, 0, 0, 0, time.UTC)
	operations, err := link.NewOperations(link.OperationsConfig{})
	if err != nil {
		fmt.Println(err)
		return
	}
	operations.Open(now, "session-1", "process-1")
	operations.Serve(now, "session-1", "prod", true)
	if err := operations.Submit(now, link.Request{ID: "op-1", Account: "prod", Operation: &linkv1.Operation{},
		Deadline: now.Add(time.Minute)}); err != nil {
		fmt.Println(err)
		return
	}

	start := operations.Next(now, "session-1") // the next frame for the session's operations stream
	fmt.Println("to the agent: start an operation of", start.GetStart().GetAccount())

	for _, frame := range []*linkv1.OperationUp{
		{Id: start.GetId(), Frame: &linkv1.OperationUp_Output{Output: &linkv1.Output{Data: []byte("hello")}}},
		{Id: start.GetId(), Frame: &linkv1.OperationUp_Outcome{
			Outcome: &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE}}},
	} {
		if err := operations.Received(now, "session-1", frame); err != nil {
			fmt.Println(err)
			return
		}
	}
	for event := operations.NextEvent(); event != nil; event = operations.NextEvent() {
		switch e := event.(type) {
		case link.Output:
			fmt.Printf("to the caller: %s\n", e.Data)
			operations.Consumed(e.ID, len(e.Data))
		case link.Finished:
			fmt.Println("to the caller:", e.Outcome.GetState())
		}
	}
	// Output:
	// to the agent: start an operation of prod
	// to the caller: hello
	// to the caller: STATE_DONE
}
