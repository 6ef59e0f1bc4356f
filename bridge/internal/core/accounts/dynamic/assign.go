package dynamic

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/session/directory"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/truncate"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Session is an agent's session on this bridge. Its functions must not block.
type Session struct {
	ID              string
	Agent           *linkv1.Agent
	Identity        identity.Identity
	SendAssignment  func(*linkv1.Assign)
	WithdrawAccount func(account string)
}

// sessionState is a Session with the state of its dynamic accounts.
type sessionState struct {
	Session

	placement string
	// declaredRevisions maps the dynamic accounts that the agent declared to their revisions. sentAssignments holds the
	// last assignment that was sent for each account.
	declaredRevisions map[string]uint64
	sentAssignments   map[string]assignment
}

type assignment struct {
	revision uint64
	attempt  int
	// rejectionCount counts consecutive rejections by the agent. resendAt is when the assignment is sent again. An
	// account in the Activating state ignores resendAt, and moves to another placement instead.
	rejectionCount int
	resendAt       time.Time
	// previousRevisionSent is true if the previous revision was sent after this assignment.
	previousRevisionSent bool
}

// OnAccountsDeclared records the accounts that an agent declares. The first call for a session registers the session.
func (s *Service) OnAccountsDeclared(info Session, declared []*linkv1.Account) {
	s.mu.Lock()
	sess := s.sessions[info.ID]
	if sess == nil {
		sess = &sessionState{Session: info, placement: directory.PlacementKey(info.Agent, info.Identity),
			sentAssignments: map[string]assignment{}}
		s.sessions[info.ID] = sess
	}
	sess.declaredRevisions = map[string]uint64{}
	for _, d := range declared {
		if d.GetDynamic() == 0 {
			continue
		}
		sess.declaredRevisions[d.GetName()] = d.GetDynamic()
		if result, ok := s.assignmentResults[d.GetName()][info.ID]; ok && result.ErrorMessage != "" &&
			result.Revision == d.GetDynamic() {
			// The agent now serves the account, so clear its rejection.
			s.recordAssignmentResult(sess, s.rows[d.GetName()], "", "")
		}
	}
	isAffected := len(s.rows) > 0 || len(sess.declaredRevisions) > 0
	s.mu.Unlock()
	if isAffected {
		s.triggerReconcile()
	}
}

// OnSessionClosed removes a session that has ended.
func (s *Service) OnSessionClosed(session string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	sess := s.sessions[session]
	delete(s.sessions, session)
	if sess != nil && len(sess.declaredRevisions)+len(sess.sentAssignments) > 0 {
		s.triggerReconcile()
	}
}

// OnAssignmentFailed records an agent's report that it cannot serve an assigned account.
func (s *Service) OnAssignmentFailed(session string, result *linkv1.Assigned) {
	s.recordRejection(session, result.GetAccount(), result.GetRevision(),
		reasoncode.OfMessage(result.GetProblemCode(), result.GetProblem()), result.GetProblem())
}

// OnAccountRejected records that the registry rejected an agent's declaration of an account.
func (s *Service) OnAccountRejected(session, account, reason string) {
	s.mu.Lock()
	sess := s.sessions[session]
	var revision uint64
	if sess != nil {
		revision = sess.declaredRevisions[account]
	}
	s.mu.Unlock()
	if revision != 0 {
		s.recordRejection(session, account, revision, reasoncode.AssignmentRejected, reason)
	}
}

const (
	// maxProblemLength is the number of characters that are kept of an agent's error message.
	maxProblemLength = 500
	// maxResendDelay is the maximum delay before an account is sent again to an agent that rejected it.
	maxResendDelay = time.Minute
)

func (s *Service) recordRejection(session, name string, revision uint64, code reasoncode.Code, problem string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	sess, row := s.sessions[session], s.rows[name]
	if sess == nil || row.Name == "" || row.Revision != revision || row.Placement != sess.placement {
		return
	}
	if sent := sess.sentAssignments[name]; sent.revision == revision {
		sent.rejectionCount++
		sent.resendAt = time.Now().Add(min(retryDelay(sent.rejectionCount), maxResendDelay))
		sess.sentAssignments[name] = sent
	}
	s.recordAssignmentResult(sess, row, code, truncate.Message(problem, maxProblemLength))
	s.triggerReconcile()
}

// recordAssignmentResult records an agent's result for the current attempt, and queues it for the other bridges. An
// empty problem clears an earlier rejection. The caller must hold s.mu.
func (s *Service) recordAssignmentResult(sess *sessionState, row store.DynamicAccount, code reasoncode.Code,
	problem string) {
	previous := s.assignmentResults[row.Name][sess.ID]
	result := store.AssignmentResult{
		Account:      row.Name,
		SessionID:    sess.ID,
		Revision:     row.Revision,
		Attempt:      row.Attempt,
		ErrorMessage: problem,
		ErrorCode:    code,
	}
	if result == previous {
		return
	}
	if problem != "" {
		s.opts.Log.Warn("agent cannot serve dynamic account", "account", row.Name, "revision", row.Revision,
			"agent", sess.Agent.GetName(), "reason", problem)
	}
	s.cacheAssignmentResult(result)
	s.unsavedResults = append(slices.DeleteFunc(s.unsavedResults, func(a store.AssignmentResult) bool {
		return a.Account == result.Account && a.SessionID == result.SessionID
	}), result)
}

// cacheAssignmentResult stores an assignment result in memory. The caller must hold s.mu.
func (s *Service) cacheAssignmentResult(result store.AssignmentResult) {
	if s.assignmentResults[result.Account] == nil {
		s.assignmentResults[result.Account] = map[string]store.AssignmentResult{}
	}
	s.assignmentResults[result.Account][result.SessionID] = result
}

// flushAssignmentResults writes the assignment results of this bridge's agents to the database, for the other bridges.
func (s *Service) flushAssignmentResults(ctx context.Context) error {
	s.mu.Lock()
	unsaved := s.unsavedResults
	s.unsavedResults = nil
	s.mu.Unlock()
	err := s.opts.Store.PutAssignmentResults(ctx, unsaved)
	if err != nil {
		s.mu.Lock()
		for _, result := range s.unsavedResults { // Newer results take precedence.
			unsaved = slices.DeleteFunc(unsaved, func(a store.AssignmentResult) bool {
				return a.Account == result.Account && a.SessionID == result.SessionID
			})
		}
		s.unsavedResults = append(unsaved, s.unsavedResults...)
		s.mu.Unlock()
	}
	return err
}

// syncAssignments sends each agent on this bridge its assigned accounts, and withdraws all others.
func (s *Service) syncAssignments(ctx context.Context) error {
	now := time.Now()
	s.mu.Lock()
	due, duePrevious := map[string][]*sessionState{}, map[string][]*sessionState{}
	byPlacement := s.accountsByPlacement()
	for _, sess := range s.sessions {
		for _, name := range byPlacement[sess.placement] {
			row := s.rows[name]
			switch sess.revisionToSend(row, now) {
			case 0:
			case row.Revision:
				due[name] = append(due[name], sess)
			default:
				duePrevious[name] = append(duePrevious[name], sess)
			}
		}
		for name, revision := range sess.declaredRevisions {
			row := s.rows[name]
			if s.isDraining(row) {
				// The session forgets the declaration of a removed account, which must still be withdrawn.
				sess.sentAssignments[name] = assignment{revision: revision}
			} else if !sess.isAssigned(row) {
				sess.WithdrawAccount(name)
			}
		}
		for name := range sess.sentAssignments {
			if row := s.rows[name]; !sess.isAssigned(row) && !s.isDraining(row) {
				delete(sess.sentAssignments, name)
				sess.WithdrawAccount(name)
			}
		}
	}
	s.mu.Unlock()
	if err := errors.Join(s.withholdForeignMembers(ctx, due), s.withholdForeignMembers(ctx, duePrevious)); err != nil {
		return err
	}
	if len(duePrevious) > 0 {
		if err := s.assignPreviousRevisions(ctx, duePrevious); err != nil {
			return err
		}
	}
	if len(due) == 0 {
		return nil
	}
	names := slices.Collect(maps.Keys(due))
	encrypted, revisions, err := s.opts.Store.EncryptedKubeconfigs(ctx, names)
	if err != nil {
		return err
	}
	for name, sessions := range due {
		plaintext, err := s.opts.Keyring.Decrypt(store.KubeconfigSecretPrefix+name, encrypted[name])
		if err != nil && len(encrypted[name]) > 0 {
			s.opts.Log.Error("failed to decrypt kubeconfig", "account", name, "error", err)
		}
		s.sendAssignment(name, revisions[name], plaintext, err, sessions)
	}
	return nil
}

// accountsByPlacement indexes the account names by placement, so that thousands of sessions do not each scan thousands
// of accounts. The caller must hold s.mu.
func (s *Service) accountsByPlacement() map[string][]string {
	names := map[string][]string{}
	for name, row := range s.rows {
		names[row.Placement] = append(names[row.Placement], name)
	}
	return names
}

// isDraining reports whether agents must keep an account that is being removed, because it is still in the registry.
func (s *Service) isDraining(row store.DynamicAccount) bool {
	if !State(row.State).IsBeingRemoved() {
		return false
	}
	if !s.opts.Registry.IsComplete() {
		return true
	}
	registered, _ := s.opts.Registry.Get(row.Name)
	return registered.Declaration.GetDynamic() != 0
}

// isAssigned reports whether an account is assigned to the session's agent.
func (sess *sessionState) isAssigned(row store.DynamicAccount) bool {
	if !sess.Identity.AcceptsDynamicAccounts() {
		return false
	}
	return State(row.State).isAssigned() && row.Placement == sess.placement &&
		(row.Zone == "" || row.Zone == sess.Agent.GetZone()) && sess.Identity.Allows(row.Name) &&
		(isTeamOwned(row) || !sess.Identity.ActsForTeam())
}

// revisionToSend returns the revision of an account to send to the session's agent now, or 0 if there is none.
//   - An active or orphaned account is resent repeatedly, because no other agent may be available.
//   - An activating account is sent only once per attempt.
//   - If the last change was rejected, an agent that does not serve the account gets the previous revision.
func (sess *sessionState) revisionToSend(row store.DynamicAccount, now time.Time) (revision uint64) {
	if !sess.isAssigned(row) || sess.declaredRevisions[row.Name] == row.Revision {
		return 0
	}
	sent := sess.sentAssignments[row.Name]
	isNewAttempt := sent.revision != row.Revision || sent.attempt != row.Attempt
	rejected := !isNewAttempt && sent.rejectionCount > 0 && !sent.previousRevisionSent || isNewAttempt &&
		State(row.State) == Active && row.Reason != ""
	switch {
	case State(row.State) != Activating && row.PreviousRevision != 0 && sess.declaredRevisions[row.Name] == 0 &&
		rejected:
		return row.PreviousRevision
	case isNewAttempt, State(row.State) != Activating && !now.Before(sent.resendAt):
		return row.Revision
	}
	return 0
}

// sendAssignment sends an account to sessions, unless the account has changed since revision was read.
func (s *Service) sendAssignment(name string, revision uint64, kubeconfig []byte, decryptErr error,
	sessions []*sessionState) {
	s.mu.Lock()
	defer s.mu.Unlock()
	row, now := s.rows[name], time.Now()
	for _, sess := range sessions {
		if row.Revision != revision || s.sessions[sess.ID] != sess || sess.revisionToSend(row, now) != revision {
			continue
		}
		next := assignment{
			revision: row.Revision,
			attempt:  row.Attempt,
			resendAt: now.Add(maxRetryDelay),
		} // Resend eventually even without a rejection, because an agent can lose an assignment silently.
		if previous := sess.sentAssignments[name]; previous.revision == next.revision &&
			previous.attempt == next.attempt {
			next.rejectionCount = previous.rejectionCount
		}
		sess.sentAssignments[name] = next
		var reason string
		switch {
		case errors.Is(decryptErr, identity.ErrWrongKey):
			reason = "the kubeconfig was encrypted with a key that is not in the bridge's keyFile"
		case decryptErr != nil:
			reason = "cannot decrypt the kubeconfig"
		}
		if reason != "" {
			s.recordAssignmentResult(sess, row, reasoncode.AssignmentRejected, reason)
			s.triggerReconcile()
			continue
		}
		assign := &linkv1.Assign{
			Account:    name,
			Revision:   revision,
			Definition: []byte(row.Definition),
			Kubeconfig: kubeconfig,
		}
		if s.opts.EnforcedBinding != nil {
			assign.BoundCluster, assign.ApprovedCluster = s.opts.EnforcedBinding(name)
		}
		sess.SendAssignment(assign)
	}
}
