// Package handovercheck asks an agent how it would serve an account, before the account moves to that agent.
//
// Invariants:
//   - An agent receives a check, and above all a kubeconfig, only if its identity could be assigned the account.
//   - Only the bridge that has the agent's session decides that. Other bridges forward the check in one hop.
package handovercheck

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/decision"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// responseTimeout is the part of a check's timeout that is reserved for sending the result.
const responseTimeout = 2 * time.Second

var errSessionEnded = errors.New("the agent disconnected; retry after it has reconnected")

// Session is a session of this bridge.
type Session interface {
	Identity() identity.Identity
	AgentInfo() *linkv1.Agent
	// Context ends with the session.
	Context() context.Context
	// Update calls update with the session's state machine, and then runs the resulting actions.
	Update(update func(now time.Time, machine *link.Bridge))
	// PendingHandoverChecks returns where the session delivers the agent's results.
	PendingHandoverChecks() *Pending
}

// PeerConnector connects to other bridges.
type PeerConnector interface {
	// Connect returns the connection to a bridge without blocking. The caller must call release once.
	Connect(bridge store.Bridge) (connection *grpc.ClientConn, release func(), err error)
}

// Checker runs handover checks.
type Checker struct {
	BridgeName string
	// FindSession returns this bridge's session with the given ID, or nil.
	FindSession  func(id string) Session
	OtherBridges func() []store.Bridge
	Peers        PeerConnector
	// CheckAssignment is accounts.Registry.CheckAssignment.
	CheckAssignment func(context.Context, accounts.Scope, decision.Candidate) (reason string, err error)
	// DynamicAccounts may be nil.
	DynamicAccounts accounts.DynamicAccounts
}

// Check asks an agent of any bridge how it would serve an account. It sends a copy of check with an ID, and
// with a timeout that ends before ctx does. A result either has a problem, or has the account's declaration and one dry
// run for each resource.
func (c *Checker) Check(ctx context.Context, agent store.Agent,
	check *linkv1.HandoverCheck) (result *linkv1.HandoverCheckResult, err error) {
	if agent.BridgeName == c.BridgeName {
		result, err = c.checkLocally(ctx, agent.SessionID, check)
	} else {
		result, err = c.checkOnPeer(ctx, agent, check)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot check account %q through agent %s: %w", check.GetAccount(), agent.Name, err)
	}
	return result, nil
}

func (c *Checker) checkLocally(ctx context.Context, sessionID string,
	check *linkv1.HandoverCheck) (*linkv1.HandoverCheckResult, error) {
	sess := c.FindSession(sessionID)
	if sess == nil {
		return nil, errSessionEnded
	}
	if err := c.authorize(ctx, sess, check); err != nil {
		return nil, err
	}

	result, err := run(ctx, sess, check)
	if err != nil {
		return nil, err
	}
	return result, validateResult(check, result)
}

// authorize returns an error if the session's agent must not receive the check.
func (c *Checker) authorize(ctx context.Context, sess Session, check *linkv1.HandoverCheck) error {
	if reason := sess.Identity().DenialReason(check.GetAccount()); reason != "" {
		return errors.New(reason)
	}

	assign := check.GetAssign()
	if assign == nil {
		return nil
	}
	if assign.GetAccount() != check.GetAccount() {
		return fmt.Errorf("the check has the definition of account %q", assign.GetAccount())
	}
	if !sess.Identity().AcceptsDynamicAccounts() {
		return errors.New("the agent " + identity.OwnAccountsOnlyReason)
	}
	if sess.Identity().ActsForTeam() {
		return errors.New("a team issued the agent's token, so the agent must not receive the account's kubeconfig")
	}
	return c.checkForeignGroups(ctx, sess, assign)
}

// checkForeignGroups returns an error if a manager's agent would receive the kubeconfig of a foreign group's member.
func (c *Checker) checkForeignGroups(ctx context.Context, sess Session, assign *linkv1.Assign) error {
	if !sess.Identity().ActsForManager() {
		return nil
	}
	labels, err := c.labelsAfterHandover(assign)
	if err != nil {
		return fmt.Errorf("cannot read the account's labels: %w", err)
	}

	candidate := decision.Candidate{Name: assign.GetAccount(), Zone: sess.AgentInfo().GetZone(), Labels: labels}
	reason, err := c.CheckAssignment(ctx, sess.Identity(), candidate)
	if reason != "" {
		return errors.New(reason)
	}
	return err
}

// labelsAfterHandover returns the labels of a checked definition. A definition without labels keeps the stored ones.
func (c *Checker) labelsAfterHandover(assign *linkv1.Assign) (map[string]string, error) {
	var definition struct{ Labels map[string]string }
	if err := json.Unmarshal(assign.GetDefinition(), &definition); err != nil {
		return nil, err
	}
	if definition.Labels != nil || c.DynamicAccounts == nil {
		return definition.Labels, nil
	}
	stored, err := c.DynamicAccounts.Describe(assign.GetAccount())
	return stored.Labels, err
}

func run(ctx context.Context, sess Session, check *linkv1.HandoverCheck) (*linkv1.HandoverCheckResult, error) {
	ctx, cancel := context.WithTimeout(ctx, link.MaxHandoverCheckTimeout)
	defer cancel()
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	deadline, _ := ctx.Deadline()
	remaining := time.Until(deadline)
	agentTimeout := max(remaining-responseTimeout, remaining/2, 0)
	check = proto.CloneOf(check)
	check.TimeoutMs = uint32(agentTimeout.Milliseconds())

	pending := sess.PendingHandoverChecks()
	id, results := pending.add()
	defer pending.remove(id)
	check.Id = id
	isSent := false
	sess.Update(func(now time.Time, machine *link.Bridge) { isSent = machine.CheckHandover(now, check) })
	if !isSent {
		return nil, errSessionEnded
	}

	select {
	case result := <-results:
		return result, nil
	case <-sess.Context().Done():
		return nil, errSessionEnded
	case <-ctx.Done():
		return nil, fmt.Errorf("the agent did not respond: %w", ctx.Err())
	}
}

func validateResult(check *linkv1.HandoverCheck, result *linkv1.HandoverCheckResult) error {
	if result.GetProblem() != "" {
		return nil
	}
	if result.GetDeclaration().GetName() != check.GetAccount() {
		return errors.New("the agent's result lacks the account's declaration")
	}
	if len(result.GetDryRuns()) != len(check.GetResources()) {
		return fmt.Errorf("the agent's result has %d dry runs instead of %d", len(result.GetDryRuns()),
			len(check.GetResources()))
	}
	return nil
}
