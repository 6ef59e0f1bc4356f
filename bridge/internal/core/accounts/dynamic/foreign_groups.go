package dynamic

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/decision"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/kubeconfig"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file keeps a manager's clusters and agents out of the groups that it cannot manage.

// checkForeignGroups returns an error if a manager may not change an account from row to next. For a new account, row
// is the zero value. newKubeconfig is encrypted, and nil unless it replaces a kubeconfig.
func (s *Service) checkForeignGroups(ctx context.Context, req ChangeRequest, row, next store.DynamicAccount,
	newKubeconfig []byte) error {
	if len(req.Manager) == 0 {
		return nil
	}
	if !changesMember(row, next) {
		if isMoved, err := s.changesDestination(ctx, row.Name, newKubeconfig); !isMoved || err != nil {
			return err
		}
	}

	candidates := []decision.Candidate{candidateOf(next)}
	if !isNewOrInactive(row) {
		candidates = append(candidates, candidateOf(row))
	}
	if isSelected, err := s.opts.Registry.HasForeignGroup(ctx, req.Manager, candidates...); !isSelected || err != nil {
		return err
	}

	reason := decision.ForeignGroupReason
	if next.Zone == "" {
		reason += " (an account without a zone matches every zone)"
	}
	// The %.0w verb wraps the error without printing its message.
	return fmt.Errorf("account %q: %s; ask an operator%.0w", next.Name, reason, ErrDeniedForTeam)
}

func isNewOrInactive(row store.DynamicAccount) bool {
	return row.Name == "" || State(row.State) == Inactive
}

// changesMember reports whether a change, apart from its kubeconfig, can affect a group that selects the account.
func changesMember(row, next store.DynamicAccount) bool {
	isActivated := isNewOrInactive(row) && State(next.State) == ToMigrate
	isRedefined := !isSameJSON(row.Definition, next.Definition)
	return isActivated || isRedefined || row.Zone != next.Zone || !maps.Equal(row.Labels, next.Labels)
}

func candidateOf(row store.DynamicAccount) decision.Candidate {
	return decision.Candidate{Name: row.Name, Zone: row.Zone, Labels: row.Labels, MayHaveAnyZone: row.Zone == ""}
}

// changesDestination reports whether a new kubeconfig may differ from the stored one in more than its credentials.
func (s *Service) changesDestination(ctx context.Context, name string, newKubeconfig []byte) (bool, error) {
	if newKubeconfig == nil {
		return false, nil
	}
	stored, _, err := s.opts.Store.EncryptedKubeconfigs(ctx, []string{name})
	if err != nil {
		return false, err
	}

	before := s.decryptContext(name, stored[name])
	after := s.decryptContext(name, newKubeconfig)
	if before == nil || after == nil {
		return true, nil
	}
	return before.Namespace != after.Namespace || !reflect.DeepEqual(before.Cluster, after.Cluster), nil
}

// decryptContext returns the context of an account's kubeconfig, or nil if it cannot be read.
func (s *Service) decryptContext(name string, encrypted []byte) *kubeconfig.Context {
	content, err := s.opts.Keyring.Decrypt(store.KubeconfigSecretPrefix+name, encrypted)
	if err != nil {
		return nil
	}
	file, err := kubeconfig.Parse(content)
	if err != nil {
		return nil
	}
	selected, err := file.Context("")
	if err != nil {
		return nil
	}
	return selected
}

// withholdForeignMembers removes the sessions that must not receive an account's kubeconfig from the due assignments.
func (s *Service) withholdForeignMembers(ctx context.Context, due map[string][]*sessionState) error {
	for name, sessions := range due {
		row, _ := s.Get(name)
		var allowed []*sessionState
		for _, sess := range sessions {
			candidate := decision.Candidate{Name: name, Zone: sess.Agent.GetZone(), Labels: row.Labels}
			reason, err := s.opts.Registry.CheckAssignment(ctx, sess.Identity, candidate)
			if err != nil {
				return err
			}
			if reason == "" {
				allowed = append(allowed, sess)
			} else {
				s.rejectAssignment(sess, row, reason)
			}
		}
		due[name] = allowed
	}
	return nil
}

// rejectAssignment records a rejection on behalf of an agent, so that the account tries another placement.
func (s *Service) rejectAssignment(sess *sessionState, row store.DynamicAccount, reason string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if row.Name == "" || s.sessions[sess.ID] != sess {
		return
	}
	sess.sentAssignments[row.Name] = assignment{
		revision: row.Revision,
		attempt:  row.Attempt,
		resendAt: time.Now().Add(maxRetryDelay),
	}
	s.recordAssignmentResult(sess, row, reasoncode.AssignmentRejected, reason)
	s.triggerReconcile()
}
