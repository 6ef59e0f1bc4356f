package session

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// handoverResponseTimeout is the part of a check's timeout that is reserved for sending the result.
const handoverResponseTimeout = 2 * time.Second

var (
	errHandoverSessionEnded = errors.New("the agent disconnected; retry after it has reconnected")
	errHandoverAgentTooOld  = errors.New("the agent is too old for this check; upgrade it to a version later than 0.5.0")
)

// CheckHandover asks an agent of any bridge how it would serve an account. It sends a copy of check with an ID, and
// with a timeout that ends before ctx does. A result either has a problem, or has the account's declaration and one dry
// run for each resource.
func (s *Service) CheckHandover(ctx context.Context, agent store.Agent,
	check *linkv1.HandoverCheck) (result *linkv1.HandoverCheckResult, err error) {
	if agent.BridgeName == s.cfg.BridgeName {
		result, err = s.checkHandoverLocally(ctx, agent.SessionID, check)
	} else {
		result, err = s.checkHandoverOnPeer(ctx, agent, check)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot check account %q through agent %s: %w", check.GetAccount(), agent.Name, err)
	}
	return result, nil
}

func (s *Service) checkHandoverLocally(ctx context.Context, sessionID string,
	check *linkv1.HandoverCheck) (*linkv1.HandoverCheckResult, error) {
	sess := s.findSession(sessionID)
	if sess == nil {
		return nil, errHandoverSessionEnded
	}
	if err := sess.admitHandoverCheck(ctx, check); err != nil {
		return nil, err
	}

	result, err := sess.runHandoverCheck(ctx, check)
	if err != nil {
		return nil, err
	}
	return result, validateHandoverResult(check, result)
}

// findSession returns this bridge's session with the given ID, or nil.
func (s *Service) findSession(id string) *session {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, sess := range s.sessionsBySecret {
		if sess.id == id {
			return sess
		}
	}
	return nil
}

// admitHandoverCheck returns an error if the session's agent must not receive the check, or cannot run it.
func (sess *session) admitHandoverCheck(ctx context.Context, check *linkv1.HandoverCheck) error {
	if reason := sess.identity.DenialReason(check.GetAccount()); reason != "" {
		return errors.New(reason)
	}
	if link.Capability(sess.AgentInfo().GetCapability()) < link.HandoverChecks {
		return errHandoverAgentTooOld
	}

	assign := check.GetAssign()
	if assign == nil {
		return nil
	}
	if assign.GetAccount() != check.GetAccount() {
		return fmt.Errorf("the check has the definition of account %q", assign.GetAccount())
	}
	if !sess.identity.AcceptsDynamicAccounts() {
		return errors.New("the agent " + identity.OwnAccountsOnlyReason)
	}
	if sess.identity.ActsForTeam() {
		return errors.New("a team issued the agent's token, so the agent must not receive the account's kubeconfig")
	}
	return sess.checkForeignGroups(ctx, assign)
}

// checkForeignGroups returns an error if a manager's agent would receive the kubeconfig of a foreign group's member.
func (sess *session) checkForeignGroups(ctx context.Context, assign *linkv1.Assign) error {
	if !sess.identity.ActsForManager() {
		return nil
	}
	labels, err := sess.service.labelsAfterHandover(assign)
	if err != nil {
		return fmt.Errorf("cannot read the account's labels: %w", err)
	}

	candidate := accounts.Candidate{Name: assign.GetAccount(), Zone: sess.AgentInfo().GetZone(), Labels: labels}
	reason, err := sess.service.cfg.Accounts.CheckAssignment(ctx, sess.identity, candidate)
	if reason != "" {
		return errors.New(reason)
	}
	return err
}

// labelsAfterHandover returns the labels of a checked definition. A definition without labels keeps the stored ones.
func (s *Service) labelsAfterHandover(assign *linkv1.Assign) (map[string]string, error) {
	var definition struct{ Labels map[string]string }
	if err := json.Unmarshal(assign.GetDefinition(), &definition); err != nil {
		return nil, err
	}
	if definition.Labels != nil || s.cfg.DynamicAccounts == nil {
		return definition.Labels, nil
	}
	stored, err := s.cfg.DynamicAccounts.Describe(assign.GetAccount())
	return stored.Labels, err
}

func (sess *session) runHandoverCheck(ctx context.Context,
	check *linkv1.HandoverCheck) (*linkv1.HandoverCheckResult, error) {
	ctx, cancel := context.WithTimeout(ctx, link.MaxHandoverCheckTimeout)
	defer cancel()
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	deadline, _ := ctx.Deadline()
	remaining := time.Until(deadline)
	agentTimeout := max(remaining-handoverResponseTimeout, remaining/2, 0)
	check = proto.CloneOf(check)
	check.TimeoutMs = uint32(agentTimeout.Milliseconds())

	results := make(chan *linkv1.HandoverCheckResult, 1)
	isSent := false
	sess.updateStateMachine(func(now time.Time) {
		sess.lastHandoverCheckID++
		check.Id = sess.lastHandoverCheckID
		sess.handoverResults[check.GetId()] = results
		isSent = sess.stateMachine.CheckHandover(now, check)
	})
	defer sess.forgetHandoverCheck(check.GetId())
	if !isSent {
		return nil, errHandoverSessionEnded
	}

	select {
	case result := <-results:
		return result, nil
	case <-sess.ctx.Done():
		return nil, errHandoverSessionEnded
	case <-ctx.Done():
		return nil, fmt.Errorf("the agent did not respond: %w", ctx.Err())
	}
}

func (sess *session) forgetHandoverCheck(id uint64) {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	delete(sess.handoverResults, id)
}

// deliverHandoverResult passes a result to the waiting caller, if there is one. The caller holds the session lock.
func (sess *session) deliverHandoverResult(result *linkv1.HandoverCheckResult) {
	if results := sess.handoverResults[result.GetId()]; results != nil {
		delete(sess.handoverResults, result.GetId())
		results <- result
	}
}

func validateHandoverResult(check *linkv1.HandoverCheck, result *linkv1.HandoverCheckResult) error {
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
