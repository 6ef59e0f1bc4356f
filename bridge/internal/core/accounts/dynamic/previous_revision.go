package dynamic

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file handles changes that no agent accepts. The previous revision is kept, so that agents that restart can still
// serve the account.

// revisionContent is the definition and kubeconfig of one revision of an account.
type revisionContent struct {
	Definition string
	Kubeconfig []byte
}

// encryptCurrentRevision returns the encrypted content of an account that is about to change.
func (s *Service) encryptCurrentRevision(ctx context.Context, row store.DynamicAccount) ([]byte, error) {
	encrypted, _, err := s.opts.Store.EncryptedKubeconfigs(ctx, []string{row.Name})
	if err != nil {
		return nil, err
	}
	kubeconfig, err := s.opts.Keyring.Decrypt(store.KubeconfigSecretPrefix+row.Name, encrypted[row.Name])
	if err != nil {
		return []byte{}, nil //nolint:nilerr // if the key is lost, still allow a new kubeconfig
	}
	content, err := json.Marshal(revisionContent{row.Definition, kubeconfig})
	if err != nil {
		return nil, err
	}
	return s.opts.Keyring.Encrypt(store.PreviousRevisionSecretPrefix+row.Name, content)
}

// assignPreviousRevisions sends agents the previous revision of accounts whose last change was rejected.
func (s *Service) assignPreviousRevisions(ctx context.Context, due map[string][]*sessionState) error {
	names := slices.Collect(maps.Keys(due))
	encrypted, err := s.opts.Store.PreviousDefinitions(ctx, names)
	if err != nil {
		return err
	}
	for name, sessions := range due {
		var previous revisionContent
		content, err := s.opts.Keyring.Decrypt(store.PreviousRevisionSecretPrefix+name, encrypted[name])
		if err == nil {
			err = json.Unmarshal(content, &previous)
		}
		if err != nil {
			s.opts.Log.Warn("cannot load the account's previous revision for agents", "account", name,
				"error", fmt.Errorf("cannot decrypt previous revision: %w", err))
		}
		s.sendPreviousRevision(name, previous, err == nil, sessions)
	}
	return nil
}

func (s *Service) sendPreviousRevision(name string, previous revisionContent, decrypted bool,
	sessions []*sessionState) {
	s.mu.Lock()
	defer s.mu.Unlock()
	row, now := s.rows[name], time.Now()
	for _, sess := range sessions {
		if row.PreviousRevision == 0 || s.sessions[sess.ID] != sess ||
			sess.revisionToSend(row, now) != row.PreviousRevision {
			continue
		}
		sent := sess.sentAssignments[name]
		if sent.revision != row.Revision || sent.attempt != row.Attempt {
			sent = assignment{revision: row.Revision, attempt: row.Attempt}
		}
		sent.previousRevisionSent = true
		if earliestRetry := now.Add(ActivationTimeout); sent.resendAt.Before(earliestRetry) {
			sent.resendAt = earliestRetry // Delay the resend, because an agent handles one revision at a time.
		}
		sess.sentAssignments[name] = sent
		if decrypted {
			sess.SendAssignment(&linkv1.Assign{
				Account:    name,
				Revision:   row.PreviousRevision,
				Definition: []byte(previous.Definition),
				Kubeconfig: previous.Kubeconfig,
			})
		}
	}
}
