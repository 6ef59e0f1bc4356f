package bridgetest

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"

	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/proto/cats"
	agentv1 "github.com/fairlead/fairlead/proto/gen/fairlead/agent/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// Agent is a fake agent that exchanges raw frames with a bridge. It sends no resources to the cache. It handles
// operations only after a call to SucceedOperations or HandleOperations.
//
// Use Agent to send frames that a real agent never sends. Prefer a real agent in all other tests.
type Agent struct {
	client agentv1.AgentServiceClient
	stream agentv1.AgentService_SessionClient
	frames chan *linkv1.SessionDown
	t      testing.TB
	cancel context.CancelFunc
	// sendMu serializes sends on stream.
	sendMu sync.Mutex
}

// heartbeatInterval is how often the fake agent sends a heartbeat, so that the bridge keeps the session open.
const heartbeatInterval = 5 * time.Second

// NewHello returns a valid Hello message that uses the current protocol version and declares the given accounts.
func NewHello(name string, accounts ...string) *linkv1.Hello {
	h := &linkv1.Hello{
		Capability:        uint32(link.Current),
		MinimumCapability: uint32(link.Oldest),
		CatsFormat:        cats.Format,
		Agent:             &linkv1.Agent{Instance: name + "-1", Name: name, Version: "v1.0.0"},
	}
	for _, a := range accounts {
		h.Accounts = append(h.Accounts, &linkv1.Account{Name: a})
	}
	return h
}

// ConnectAgent connects a fake agent with a token for all accounts. The agent disconnects when the test ends.
func (b *Bridge) ConnectAgent(hello *linkv1.Hello) *Agent {
	b.t.Helper()
	return b.ConnectAgentWithToken(b.Token("*"), hello)
}

// Token creates and returns an agent token for the accounts that match a pattern.
func (b *Bridge) Token(accounts string) string {
	b.t.Helper()
	_, body := b.Post("/fairlead.admin.v1.AdminService/CreateToken", fmt.Sprintf(`{"accounts":[%q]}`, accounts))
	var token struct{ Token string }
	if err := json.Unmarshal([]byte(body), &token); err != nil || token.Token == "" {
		b.t.Fatalf("token: %v %s", err, body)
	}
	return token.Token
}

// ConnectAgentWithToken connects a fake agent with token, which may come from another bridge on the same database.
func (b *Bridge) ConnectAgentWithToken(token string, hello *linkv1.Hello) *Agent {
	b.t.Helper()
	conn, err := grpc.NewClient(b.Config.Agents.Address,
		grpc.WithTransportCredentials(credentials.NewTLS(&tls.Config{InsecureSkipVerify: true})))
	if err != nil {
		b.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(b.t.Context()))
	a := &Agent{t: b.t, client: agentv1.NewAgentServiceClient(conn), frames: make(chan *linkv1.SessionDown, 100)}
	a.cancel = cancel
	done := make(chan struct{})
	var heartbeats sync.WaitGroup
	b.t.Cleanup(func() {
		cancel()
		<-done
		heartbeats.Wait()
		_ = conn.Close()
	})
	a.stream, err = a.client.Session(metadata.AppendToOutgoingContext(ctx, "fairlead-token",
		token), grpc.WaitForReady(true))
	if err != nil {
		close(done)
		b.t.Fatal(err)
	}
	go func() {
		defer close(done)
		defer close(a.frames)
		for {
			frame, err := a.stream.Recv()
			if err != nil {
				return
			}
			if attached := frame.GetAttached(); attached != nil {
				a.reportSynced(attached)
			}
			select {
			case a.frames <- frame:
			case <-ctx.Done():
				return
			}
		}
	}()
	a.Send(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Hello{Hello: hello}})
	heartbeats.Go(func() {
		for backoff.Sleep(ctx, heartbeatInterval) == nil {
			if a.send(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Heartbeat{Heartbeat: &linkv1.Heartbeat{}}}) != nil {
				return // The session has ended.
			}
		}
	})
	return a
}

// reportSynced reports that an account has no pending kinds.
func (a *Agent) reportSynced(attached *linkv1.Attached) {
	progress := &linkv1.SyncProgress{Account: attached.GetAccount(), Epoch: attached.GetEpoch()}
	// After an error, the session has ended, which the next Recv reports.
	_ = a.send(&linkv1.SessionUp{Frame: &linkv1.SessionUp_SyncProgress{SyncProgress: progress}})
}

// Disconnect ends the agent's session.
func (a *Agent) Disconnect() { a.cancel() }

// DisconnectOnDrain discards frames until the bridge drains the session, and then disconnects. Otherwise, a stopping
// bridge waits for the agent until a timeout. It may run in its own goroutine.
func (a *Agent) DisconnectOnDrain() {
	for frame := range a.frames {
		if frame.GetDrain() != nil {
			a.Disconnect()
		}
	}
}

// Send sends a frame on the session stream.
func (a *Agent) Send(frame *linkv1.SessionUp) {
	a.t.Helper()
	if err := a.send(frame); err != nil {
		a.t.Fatal(err)
	}
}

func (a *Agent) send(frame *linkv1.SessionUp) error {
	a.sendMu.Lock()
	defer a.sendMu.Unlock()
	return a.stream.Send(frame)
}

// WaitForFrame returns the first frame that matches, and discards the frames before it.
func (a *Agent) WaitForFrame(what string, matches func(*linkv1.SessionDown) bool) *linkv1.SessionDown {
	a.t.Helper()
	timeout := time.NewTimer(time.Minute)
	defer timeout.Stop()
	for {
		select {
		case frame, open := <-a.frames:
			if !open {
				a.t.Fatalf("the session ended before %s came", what)
			}
			if matches(frame) {
				return frame
			}
		case <-timeout.C:
			a.t.Fatalf("%s did not come", what)
		}
	}
}

// HandleFrames calls handle for each frame and sends its non-nil replies, until the session ends. It may run in its own
// goroutine.
func (a *Agent) HandleFrames(handle func(*linkv1.SessionDown) *linkv1.SessionUp) {
	for frame := range a.frames {
		if reply := handle(frame); reply != nil {
			if err := a.send(reply); err != nil {
				return // The session has ended.
			}
		}
	}
}

// SucceedOperations makes every operation succeed with the given output until the session ends. Call it before
// WaitForFrame or HandleFrames, because it must read the Welcome frame.
func (a *Agent) SucceedOperations(output string) {
	a.t.Helper()
	a.HandleOperations(func(*linkv1.Start) (string, *linkv1.Failure) { return output, nil })
}

// HandleOperations is like SucceedOperations, but calls handle for each operation, one at a time. A nil failure means
// success.
func (a *Agent) HandleOperations(handle func(*linkv1.Start) (output string, failure *linkv1.Failure)) {
	a.t.Helper()
	secret := a.WaitForFrame("the welcome", func(f *linkv1.SessionDown) bool {
		return f.GetWelcome() != nil
	}).GetWelcome().GetSessionSecret()
	ctx, cancel := context.WithCancel(a.stream.Context())
	done := make(chan struct{})
	a.t.Cleanup(func() { cancel(); <-done })
	stream, err := a.client.Operations(metadata.AppendToOutgoingContext(ctx, "fairlead-session", secret))
	if err != nil {
		close(done)
		a.t.Fatal(err)
	}
	go func() {
		defer close(done)
		for {
			frame, err := stream.Recv()
			if err != nil {
				return
			}
			if frame.GetStart() == nil {
				continue
			}
			output, failure := handle(frame.GetStart())
			outcome := &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE}
			if failure != nil {
				outcome.Failures = []*linkv1.Failure{failure}
			}
			for _, reply := range []*linkv1.OperationUp{
				{Id: frame.GetId(), Frame: &linkv1.OperationUp_Output{Output: &linkv1.Output{Data: []byte(output)}}},
				{Id: frame.GetId(), Frame: &linkv1.OperationUp_Outcome{Outcome: outcome}},
			} {
				if stream.Send(reply) != nil {
					return
				}
			}
		}
	}()
}
