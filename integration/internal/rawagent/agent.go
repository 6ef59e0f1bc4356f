// Package rawagent is a low-level client of the agent protocol, for tests that send frames that a real agent would not.
package rawagent

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"

	"github.com/fairlead/fairlead/proto/cats"
	agentv1 "github.com/fairlead/fairlead/proto/gen/fairlead/agent/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
	"github.com/fairlead/fairlead/testenv"
)

// Session is the first stream of a session. The caller sends every frame, including Hello.
type Session struct {
	agentv1.AgentService_SessionClient

	client agentv1.AgentServiceClient
	// ctx ends when the session ends.
	ctx context.Context
}

// Dial connects to a bridge's agent port without verifying the bridge's certificate. The connection closes when ctx
// ends.
func Dial(ctx context.Context, bridge testenv.Bridge, certificates ...tls.Certificate) (agentv1.AgentServiceClient,
	error) {
	config := &tls.Config{InsecureSkipVerify: true, Certificates: certificates}
	conn, err := grpc.NewClient(bridge.Agents, grpc.WithTransportCredentials(credentials.NewTLS(config)))
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	return agentv1.NewAgentServiceClient(conn), nil
}

// Open opens a session with an enrollment token. The session lasts until ctx ends.
func Open(ctx context.Context, bridge testenv.Bridge, token string) (*Session, error) {
	client, err := Dial(ctx, bridge)
	if err != nil {
		return nil, err
	}
	stream, err := client.Session(metadata.AppendToOutgoingContext(ctx, "fairlead-token", token))
	return &Session{AgentService_SessionClient: stream, client: client, ctx: ctx}, err
}

// SendHello sends the agent's instance name and accounts.
func (s *Session) SendHello(instance string, accounts ...*linkv1.Account) error {
	return s.Send(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Hello{Hello: &linkv1.Hello{
		Capability: uint32(link.Current), MinimumCapability: uint32(link.Oldest), CatsFormat: cats.Format,
		Agent: &linkv1.Agent{Instance: instance, Name: "by-hand"}, Accounts: accounts,
	}}})
}

// SendFacts sends the facts about an account's cluster.
func (s *Session) SendFacts(f *linkv1.Facts) error {
	return s.Send(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Facts{Facts: f}})
}

// Inventory is the second stream, for one account that the session has attached.
type Inventory struct {
	stream  agentv1.AgentService_InventoryClient
	account string
	epoch   uint64
	seq     uint64
	// sessionErr receives the error that ended the session.
	sessionErr chan error
}

// Attach waits until the account is attached to the session, and opens the other two streams. Background goroutines
// then send heartbeats and read the session.
func (s *Session) Attach(account string) (*Inventory, error) {
	epoch, secret := uint64(0), ""
	for epoch == 0 || secret == "" {
		frame, err := s.Recv()
		if err != nil {
			return nil, err
		}
		if w := frame.GetWelcome(); w != nil {
			secret = w.GetSessionSecret()
			go s.SendHeartbeats()
		}
		if attached := frame.GetAttached(); attached.GetAccount() == account {
			epoch = attached.GetEpoch()
		}
		if v := frame.GetVerdict(); v != nil && !v.GetAccepted() {
			return nil, errors.New(v.GetReason())
		}
		if c := frame.GetClose(); c != nil {
			return nil, errors.New(c.GetReason())
		}
	}
	sessionErr := make(chan error, 1)
	go func() { sessionErr <- s.WaitForClose() }()
	streamCtx := metadata.AppendToOutgoingContext(s.ctx, "fairlead-session", secret)
	stream, err := s.client.Inventory(streamCtx)
	if err != nil {
		return nil, err
	}
	_, err = s.client.Operations(streamCtx)
	return &Inventory{stream: stream, account: account, epoch: epoch, sessionErr: sessionErr}, err
}

// WaitForClose reads the session until it closes, and returns the reason.
func (s *Session) WaitForClose() error {
	for {
		frame, err := s.Recv()
		if err != nil {
			return err
		}
		if c := frame.GetClose(); c != nil {
			return errors.New(c.GetReason())
		}
	}
}

// SendHeartbeats keeps the session open, and returns when it ends. The caller must not send on the session meanwhile.
func (s *Session) SendHeartbeats() {
	for n := uint64(1); ; n++ {
		select {
		case <-s.ctx.Done():
			return
		case <-time.After(time.Second):
		}
		if s.Send(&linkv1.SessionUp{
			Frame: &linkv1.SessionUp_Heartbeat{Heartbeat: &linkv1.Heartbeat{Number: n}}}) != nil {
			return
		}
	}
}

// Send sends a batch of changes and waits for its acknowledgment. It returns the reason for each rejected change, by
// key.
func (i *Inventory) Send(changes []cats.Change) (rejected map[string]string, err error) {
	i.seq++
	batch := &linkv1.Batch{}
	for _, c := range changes {
		batch.Changes = append(batch.Changes, changeToProto(c))
	}
	step := &linkv1.InventoryUp{
		Account: i.account,
		Epoch:   i.epoch,
		Seq:     i.seq,
		Step:    &linkv1.InventoryUp_Batch{Batch: batch},
	}
	if err := i.stream.Send(step); err != nil {
		return nil, <-i.sessionErr
	}
	rejected = make(map[string]string)
	for {
		frame, err := i.stream.Recv()
		if err != nil {
			return nil, <-i.sessionErr
		}
		if r := frame.GetRejected(); r != nil {
			rejected[r.GetKey()] = r.GetReason()
		}
		if frame.GetAck().GetSeq() == i.seq {
			return rejected, nil
		}
	}
}

func changeToProto(c cats.Change) *linkv1.Change {
	key := func(k cats.Key) *linkv1.Key { return &linkv1.Key{Type: string(k.Type), Scope: k.Scope, Name: k.Name} }
	link := &linkv1.Link{From: key(c.Link.From), To: key(c.Link.To)}
	switch c.Kind {
	case cats.PutRow:
		return &linkv1.Change{Change: &linkv1.Change_PutRow{PutRow: &linkv1.Row{Key: key(c.Key), Body: c.Body}}}
	case cats.DeleteRow:
		return &linkv1.Change{Change: &linkv1.Change_DeleteRow{DeleteRow: key(c.Key)}}
	case cats.PutLink:
		return &linkv1.Change{Change: &linkv1.Change_PutLink{PutLink: link}}
	case cats.DeleteLink:
		return &linkv1.Change{Change: &linkv1.Change_DeleteLink{DeleteLink: link}}
	}
	panic(fmt.Sprint("a change of no kind: ", c.Kind))
}
