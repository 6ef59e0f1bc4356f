package agent_test

import (
	"strings"
	"sync"

	"github.com/fairlead/fairlead/proto/cats"
	agentv1 "github.com/fairlead/fairlead/proto/gen/fairlead/agent/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// fakeBridge is a scripted bridge with an empty cache, which requests every object that the agent offers.
type fakeBridge struct {
	agentv1.UnimplementedAgentServiceServer

	policy *linkv1.CachePolicy
	// maxBodyBytes is the largest row body that the bridge accepts.
	maxBodyBytes uint32
	// sendsSurvey makes the bridge report its empty cache, as a real bridge does. acceptsDigests makes it report every
	// digest as equal.
	sendsSurvey, acceptsDigests bool
	// mu guards counts, which counts the received rows and digests by key.
	mu     sync.Mutex
	counts map[string]int
}

func (b *fakeBridge) Session(stream agentv1.AgentService_SessionServer) error {
	send := func(f *linkv1.SessionDown) { _ = stream.Send(f) }
	for {
		frame, err := stream.Recv()
		if err != nil {
			return nil //nolint:nilerr // the agent has gone
		}
		switch f := frame.GetFrame().(type) {
		case *linkv1.SessionUp_Hello:
			send(&linkv1.SessionDown{
				Frame: &linkv1.SessionDown_Welcome{Welcome: &linkv1.Welcome{Capability: uint32(link.Current),
					MaximumFrameBytes: link.MaxFrameBytes,
					CatsFormat:        cats.Format, Bridge: "greedy",
					SessionSecret: "secret", HeartbeatIntervalMs: 15_000, SilenceMs: 60_000, InventoryCredit: 1 << 30,
					MaximumBodyBytes: b.maxBodyBytes}}})
			for _, a := range f.Hello.GetAccounts() {
				send(&linkv1.SessionDown{
					Frame: &linkv1.SessionDown_Verdict{Verdict: &linkv1.AccountVerdict{Account: a.GetName(),
						Accepted: true, Cache: b.policy}}})
				send(&linkv1.SessionDown{
					Frame: &linkv1.SessionDown_Attached{Attached: &linkv1.Attached{Account: a.GetName(), Epoch: 1}}})
				if b.sendsSurvey {
					send(&linkv1.SessionDown{
						Frame: &linkv1.SessionDown_Survey{Survey: &linkv1.Survey{Account: a.GetName(), Epoch: 1}}})
				}
			}
		case *linkv1.SessionUp_Heartbeat:
			send(&linkv1.SessionDown{Frame: &linkv1.SessionDown_Heartbeat{Heartbeat: f.Heartbeat}})
		case *linkv1.SessionUp_Goodbye:
			return nil
		}
	}
}

func (b *fakeBridge) Inventory(stream agentv1.AgentService_InventoryServer) error {
	for {
		f, err := stream.Recv()
		if err != nil {
			return nil //nolint:nilerr // the agent has gone
		}
		account, epoch := f.GetAccount(), f.GetEpoch()
		var responses []*linkv1.InventoryDown
		if page := f.GetPage(); page != nil && len(page.GetEntries()) > 0 {
			want := &linkv1.Want{Account: account, Epoch: epoch, Group: page.GetGroup()}
			for _, e := range page.GetEntries() {
				want.Keys = append(want.Keys, e.GetKey())
			}
			responses = append(responses, &linkv1.InventoryDown{Frame: &linkv1.InventoryDown_Want{Want: want}})
		}
		if d := f.GetDigest(); d != nil {
			// Only the first digest of a row group differs, so that the resync is not repeated.
			b.mu.Lock()
			name := account + " " + d.GetGroup().String()
			b.counts[name]++
			repeated := b.counts[name] > 1
			b.mu.Unlock()
			responses = append(responses,
				&linkv1.InventoryDown{Frame: &linkv1.InventoryDown_Verdict{Verdict: &linkv1.Verdict{Account: account,
					Epoch: epoch, Seq: f.GetSeq(),
					Group: d.GetGroup(), Equal: repeated || b.acceptsDigests}}})
		}
		for _, c := range f.GetBatch().GetChanges() {
			if row := c.GetPutRow(); row != nil {
				b.mu.Lock()
				b.counts[account+" "+row.GetKey().GetType()+" "+row.GetKey().GetScope()+"/"+row.GetKey().GetName()]++
				b.mu.Unlock()
			}
		}
		responses = append(responses,
			&linkv1.InventoryDown{Frame: &linkv1.InventoryDown_Ack{Ack: &linkv1.Ack{Account: account, Epoch: epoch,
				Seq: f.GetSeq()}}})
		for _, a := range responses {
			if err := stream.Send(a); err != nil {
				return err
			}
		}
	}
}

func (b *fakeBridge) Operations(stream agentv1.AgentService_OperationsServer) error {
	<-stream.Context().Done()
	return nil
}

// hasObject reports whether the bridge has received an account's object.
func (b *fakeBridge) hasObject(account string, typ cats.Type, path string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.counts[account+" "+string(typ)+" "+path] > 0
}

// objectCount returns the number of objects of a kind that the bridge has received.
func (b *fakeBridge) objectCount(account string, typ cats.Type) (n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for name := range b.counts {
		if strings.HasPrefix(name, account+" "+string(typ)+" ") {
			n++
		}
	}
	return n
}

func (b *fakeBridge) digestCount(account, typ string) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.counts[account+" "+(&linkv1.Group{Type: typ}).String()]
}
