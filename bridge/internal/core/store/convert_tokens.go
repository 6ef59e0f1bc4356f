package store

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/internal/glob"
)

// This file gives enrollment tokens the limits of the roles that created them. Release 0.4.0 recorded a team, and 0.5.0
// a manager, only in the audit log. A token whose entry has expired stays an operator's.

// These are the stored names of roles, and the stored prefixes of identities and owners.
const (
	operatorRole, accountManagerRole, teamManagerRole = "operator", "account-manager", "team-manager"

	tokenSubjectPrefix, teamOwnerPrefix, managerOwnerPrefix = "token ", "team ", "manager "
)

// UnlimitedToken is an enrollment token that lacks the limits of its creator. Its patterns include those limits.
type UnlimitedToken struct {
	ID                                               string
	AccountPatterns, IssuerPatterns, ManagerPatterns []string
	IsRevoked                                        bool

	role, storedPatterns string
}

// tokenHistory is what the audit log shows about the creators of tokens.
type tokenHistory struct {
	// teamLimitsStart is when bridges started to record a team in its tokens, in Unix milliseconds.
	teamLimitsStart int64
	// tokens has every token, and creations has the audit entry of each, both by subject.
	tokens    map[string]UnlimitedToken
	creations map[string]AuditEntry
	// roles has every role with which an actor has created a token.
	roles map[string][]string
	// combinedRoles has the team patterns of each user whose viewer and team-manager roles add up to account-manager.
	// Only a token with a team's limits distinguishes such a user from a real account-manager.
	combinedRoles map[string][]string
}

// UnlimitedTokens returns the tokens that the conversion limits. It needs the schema of 0.4.0 or later.
func (s *Store) UnlimitedTokens(ctx context.Context) (list []UnlimitedToken, err error) {
	h, err := s.readTokenHistory(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot read who created the tokens: %w", err)
	}
	for _, token := range h.tokens {
		if token.role != "" || len(token.ManagerPatterns) > 0 {
			continue
		}
		if limited, hasLimits := h.withLimits(token); hasLimits {
			list = append(list, limited)
		}
	}
	slices.SortFunc(list, func(a, b UnlimitedToken) int { return strings.Compare(a.ID, b.ID) })
	return list, nil
}

func (s *Store) readTokenHistory(ctx context.Context) (h tokenHistory, err error) {
	h = tokenHistory{tokens: map[string]UnlimitedToken{}, creations: map[string]AuditEntry{},
		roles: map[string][]string{}, combinedRoles: map[string][]string{}}
	if h.teamLimitsStart, err = s.migratedAt(ctx, teamLimitsVersion); err != nil {
		return h, err
	}
	managerLimitsStart, err := s.migratedAt(ctx, managerLimitsVersion)
	if err != nil {
		return h, err
	}

	err = s.eachRow(ctx, `SELECT id, role, patterns, revoked <> 0 FROM fairlead_token`, nil,
		func(rows *sql.Rows) (err error) {
			var t UnlimitedToken
			if err := rows.Scan(&t.ID, &t.role, &t.storedPatterns, &t.IsRevoked); err != nil {
				return err
			}
			t.AccountPatterns, t.IssuerPatterns, t.ManagerPatterns, err = decodePatterns(t.storedPatterns)
			h.tokens[tokenSubjectPrefix+t.ID] = t
			return err
		})
	if err != nil {
		return h, err
	}

	// The query uses the index at_idx.
	err = s.eachRow(ctx, `SELECT at, actor, role, detail FROM fairlead_audit WHERE at < ? AND action = 'token.create'`,
		[]any{managerLimitsStart + rollingUpgradePeriod.Milliseconds()}, func(rows *sql.Rows) error {
			var e AuditEntry
			err := rows.Scan(&e.At, &e.Actor, &e.Role, &e.Detail)
			h.add(e)
			return err
		})
	return h, err
}

// add records an entry. The detail of a successful request has the form "id=ID ttl=…".
func (h tokenHistory) add(e AuditEntry) {
	rest, isCreated := strings.CutPrefix(e.Detail, "id=")
	if !isCreated {
		return
	}
	id, _, _ := strings.Cut(rest, " ")
	h.creations[tokenSubjectPrefix+id] = e
	h.roles[e.Actor] = append(h.roles[e.Actor], e.Role)
	if team := h.tokens[tokenSubjectPrefix+id].IssuerPatterns; len(team) > 0 && e.Role == accountManagerRole {
		h.combinedRoles[e.Actor] = team
	}
}

// withLimits returns a token with the limits of its creator, unless that was an operator or is unknown.
func (h tokenHistory) withLimits(t UnlimitedToken) (_ UnlimitedToken, hasLimits bool) {
	if len(t.IssuerPatterns) > 0 {
		t.ManagerPatterns = t.IssuerPatterns
		return t, true
	}
	creation := h.creations[tokenSubjectPrefix+t.ID]
	if creation.Role != teamManagerRole && creation.Role != accountManagerRole {
		return t, false
	}

	t.ManagerPatterns = t.AccountPatterns // The creator's role has covered at least these.
	if creator, isToken := h.tokens[creation.Actor]; isToken {
		t.ManagerPatterns = creator.AccountPatterns
	}
	if creation.Role == teamManagerRole || h.hadCombinedRoles(creation, t) {
		t.IssuerPatterns = t.ManagerPatterns
	}
	return t, true
}

// hadCombinedRoles reports whether a token's creator was an account-manager only as a viewer and a team-manager.
func (h tokenHistory) hadCombinedRoles(creation AuditEntry, t UnlimitedToken) bool {
	if creation.At >= h.teamLimitsStart || slices.Contains(h.roles[creation.Actor], operatorRole) {
		return false
	}
	isForeign := func(pattern string) bool { return !glob.MatchAny(h.combinedRoles[creation.Actor], pattern) }
	return !slices.ContainsFunc(t.AccountPatterns, isForeign)
}

// convertTokens limits each token after its accounts have their owner, so that a repeated conversion misses none.
func (s *Store) convertTokens(ctx context.Context) error {
	tokens, err := s.UnlimitedTokens(ctx)
	if err != nil {
		return err
	}
	for _, t := range tokens {
		if len(t.IssuerPatterns) > 0 {
			if err := s.giveAccountsToTeam(ctx, tokenSubjectPrefix+t.ID); err != nil {
				return err
			}
		}
		patterns, err := encodePatterns(t.AccountPatterns, t.IssuerPatterns, t.ManagerPatterns)
		if err != nil {
			return err
		}
		_, err = s.execLogged(ctx, TokenChanges, []string{t.ID},
			`UPDATE fairlead_token SET patterns = ? WHERE id = ? AND patterns = ?`, string(patterns), t.ID,
			t.storedPatterns)
		if err != nil {
			return err
		}
	}
	return nil
}

// giveAccountsToTeam records that a team owns the accounts that the agents of its token declared first.
func (s *Store) giveAccountsToTeam(ctx context.Context, subject string) error {
	const ownerKey = "@broughtBy"
	names, err := collectStrings(s.db.QueryContext(ctx, `SELECT name FROM fairlead_account WHERE declaration LIKE ?`,
		"%"+subject+"%"))
	if err != nil {
		return err
	}
	for _, name := range names {
		_, err := s.UpdateDeclaration(ctx, name, func(row Account) (string, error) {
			var fields map[string]json.RawMessage
			if err := json.Unmarshal([]byte(row.DeclarationJSON), &fields); err != nil {
				return "", err
			}
			owner := strings.TrimPrefix(strings.Trim(string(fields[ownerKey]), `"`), managerOwnerPrefix)
			if owner != subject {
				return row.DeclarationJSON, nil
			}
			fields[ownerKey] = json.RawMessage(`"` + teamOwnerPrefix + subject + `"`)
			declaration, err := json.Marshal(fields)
			return string(declaration), err
		})
		if err != nil {
			return err
		}
	}
	return nil
}
