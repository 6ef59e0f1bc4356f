package dynamic

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// HasTeamOwner reports whether a team owns an account.
func HasTeamOwner(row store.DynamicAccount) bool { return isTeamOwned(row) }

// HasSuppliedKubeconfig reports whether the user who added an account sent its kubeconfig. Every other source copies
// the credentials from Clouddriver or an agent.
func HasSuppliedKubeconfig(row store.DynamicAccount) bool {
	source := SourceOf(row)
	return row.ImportedFrom == "" && (source == "api" || source == "armory")
}

// TransferToTeam records that a team owns an account, without interrupting it. The caller has verified that the team
// supplied every kubeconfig up to the revision. TransferToTeam returns ErrDeniedForTeam if the team could not add the
// account today, or its credentials cannot be checked.
func (s *Service) TransferToTeam(ctx context.Context, name string, revision uint64) error {
	row, err := s.reloadRow(ctx, name)
	if err != nil || isTeamOwned(row) {
		return err
	}
	concurrentChange := fmt.Errorf("account %q is being modified concurrently; try again", name)
	if row.Revision != revision {
		return concurrentChange
	}
	if err := s.checkStoredCredentials(ctx, row); err != nil {
		return err
	}

	next := row
	next.Source = teamSourcePrefix + row.Source
	isWritten, err := s.writeRow(ctx, row, next, nil, StepResult{TimerDelay: s.timeUntilDue(row)})
	if err != nil {
		return err
	}
	if !isWritten {
		return concurrentChange
	}

	audited := next
	audited.Reason, audited.ReasonCode = "", "" // The account's own problem is not the outcome of the transfer.
	s.auditTransition(ctx, systemActor, "transfer", row, audited)
	s.triggerReconcile()
	return nil
}

// checkStoredCredentials applies checkTeamCredentials to each kubeconfig that an agent can receive for an account.
func (s *Service) checkStoredCredentials(ctx context.Context, row store.DynamicAccount) error {
	current, _, err := s.opts.Store.EncryptedKubeconfigs(ctx, []string{row.Name})
	if err != nil {
		return err
	}
	previous, err := s.opts.Store.PreviousDefinitions(ctx, []string{row.Name})
	if err != nil {
		return err
	}

	kubeconfigs, err := s.decryptKubeconfigs(row.Name, current[row.Name], previous[row.Name])
	if err != nil {
		return teamDenial(row.Name, "the kubeconfig cannot be decrypted")
	}
	asTeam := ChangeRequest{Team: []string{row.Name}}
	for _, content := range kubeconfigs {
		if checkTeamCredentials(asTeam, Definition{Name: row.Name, Kubeconfig: content}) != nil {
			return teamDenial(row.Name, "the kubeconfig has no valid credentials of its own")
		}
	}
	return nil
}

// decryptKubeconfigs returns an account's kubeconfig, and that of its previous revision if there is one.
func (s *Service) decryptKubeconfigs(name string, current, previous []byte) ([][]byte, error) {
	kubeconfig, err := s.opts.Keyring.Decrypt(store.KubeconfigSecretPrefix+name, current)
	if err != nil || len(previous) == 0 {
		return [][]byte{kubeconfig}, err
	}
	content, err := s.opts.Keyring.Decrypt(store.PreviousRevisionSecretPrefix+name, previous)
	if err != nil {
		return nil, err
	}
	var revision revisionContent
	err = json.Unmarshal(content, &revision)
	return [][]byte{kubeconfig, revision.Kubeconfig}, err
}
