package dynamic

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/decision"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/cloudexec"
	"github.com/fairlead/fairlead/internal/kubeconfig"
)

// This file limits the changes that a team role can make. A team owns the accounts that it has added, until someone
// else supplies a kubeconfig. Replacing a kubeconfig does not make a team the owner, because agents can still use the
// previous revision.

// teamSourcePrefix starts the Source of an account that a team owns.
const teamSourcePrefix = "team/"

// ErrDeniedForTeam means that a change exceeds what a team role may do, or would change a foreign group.
var ErrDeniedForTeam = errors.New("this change requires the operator or account-manager role")

// SourceOf returns how an account was added, whether or not a team owns it.
func SourceOf(row store.DynamicAccount) string {
	return strings.TrimPrefix(row.Source, teamSourcePrefix)
}

func isTeamOwned(row store.DynamicAccount) bool {
	return strings.HasPrefix(row.Source, teamSourcePrefix)
}

// Describe implements accounts.DynamicAccounts.
func (s *Service) Describe(name string) (decision.DynamicAccount, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.loaded {
		return decision.DynamicAccount{}, ErrNotLoaded
	}
	row, exists := s.rows[name]
	return decision.DynamicAccount{Exists: exists, IsTeamOwned: isTeamOwned(row), Labels: row.Labels,
		Definition: row.Definition}, nil
}

func teamDenial(name, reason string) error {
	return fmt.Errorf("account %q: %s; %w", name, reason, ErrDeniedForTeam)
}

// checkTeamCredentials returns an error if a team's kubeconfig would use the cloud identity of an agent. That identity
// can reach clusters and namespaces that the team was never given.
func checkTeamCredentials(req ChangeRequest, d Definition) error {
	if len(req.Team) == 0 || d.KeepKubeconfig {
		return nil
	}
	file, err := kubeconfig.Parse(d.Kubeconfig)
	if err != nil {
		return err
	}
	selected, err := file.Context("")
	if err != nil || selected.User.Exec == nil {
		return err
	}
	if policy, err := cloudexec.CheckDynamicAccount(selected); err != nil || policy.HasOwnCredentials {
		return err
	}
	return teamDenial(d.Name, "the kubeconfig has no credentials of its own, and would use the agent's cloud identity")
}

// checkTeamChange returns an error if a team may not change an account from row to next.
func checkTeamChange(req ChangeRequest, row, next store.DynamicAccount) error {
	if len(req.Team) == 0 {
		return nil
	}
	isRedefined := !isSameJSON(row.Definition, next.Definition)
	// All settings are fixed, because permissions and customResources can also reach beyond the namespaces.
	if isRedefined && !isTeamOwned(row) && limitsNamespaces(row.Definition) {
		return teamDenial(row.Name, "the account is limited to some namespaces and the team did not add it, "+
			"so only its kubeconfig, labels and zone can change")
	}
	return nil
}

// limitsNamespaces reports whether a stored definition excludes any namespace.
func limitsNamespaces(definition string) bool {
	var fields struct{ Namespaces, OmitNamespaces json.RawMessage }
	_ = json.Unmarshal([]byte(definition), &fields) // Only a new account has no definition.
	return slices.ContainsFunc([]json.RawMessage{fields.Namespaces, fields.OmitNamespaces},
		func(value json.RawMessage) bool { return len(value) > 0 && hasNonZeroValue(value) })
}

func isSameJSON(a, b string) bool {
	var first, second any
	return json.Unmarshal([]byte(a), &first) == nil && json.Unmarshal([]byte(b), &second) == nil &&
		reflect.DeepEqual(first, second)
}
