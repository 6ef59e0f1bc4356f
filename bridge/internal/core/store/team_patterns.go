package store

import (
	"encoding/json"
	"slices"
	"strings"
)

// These prefixes mark Token.IssuerPatterns and Token.ManagerPatterns in the list of the token's own patterns. No
// account name contains a slash, so a bridge that does not know a prefix grants nothing for such an entry.
const (
	issuerPatternPrefix  = "issuer/"
	managerPatternPrefix = "manager/"
)

// encodePatterns returns the patterns column of a token or an agent.
func encodePatterns(accounts, team, manager []string) ([]byte, error) {
	all := append([]string{}, accounts...)
	for _, pattern := range team {
		all = append(all, issuerPatternPrefix+pattern)
	}
	for _, pattern := range manager {
		all = append(all, managerPatternPrefix+pattern)
	}
	return json.Marshal(all)
}

// decodePatterns is the inverse of encodePatterns.
func decodePatterns(column string) (accounts, team, manager []string, err error) {
	var all []string
	err = json.Unmarshal([]byte(column), &all)
	accounts = all[:0]
	for _, entry := range all {
		if pattern, isTeam := strings.CutPrefix(entry, issuerPatternPrefix); isTeam {
			team = append(team, pattern)
		} else if pattern, isManager := strings.CutPrefix(entry, managerPatternPrefix); isManager {
			manager = append(manager, pattern)
		} else {
			accounts = append(accounts, entry)
		}
	}
	return accounts, team, manager, err
}

// ownAccountsOnlyMarker stores Agent.OwnAccountsOnly. As a pattern, it matches no account.
const ownAccountsOnlyMarker = "limit/own-accounts"

// encodePatterns returns the patterns column of an agent.
func (a *Agent) encodePatterns() ([]byte, error) {
	accounts := a.AccountPatterns
	if a.OwnAccountsOnly {
		accounts = append(slices.Clone(accounts), ownAccountsOnlyMarker)
	}
	return encodePatterns(accounts, a.IssuerPatterns, nil)
}

// decodePatterns is the inverse of Agent.encodePatterns.
func (a *Agent) decodePatterns(column string) error {
	accounts, team, _, err := decodePatterns(column)
	a.IssuerPatterns = team
	a.OwnAccountsOnly = slices.Contains(accounts, ownAccountsOnlyMarker)
	a.AccountPatterns = slices.DeleteFunc(accounts, func(p string) bool { return p == ownAccountsOnlyMarker })
	return err
}
