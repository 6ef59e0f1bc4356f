package ownership

import (
	"context"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/glob"
)

// Report lists what teams created before bridges recorded that.
type Report struct {
	// TeamTokens are the usable enrollment tokens that lack the limits of the teams that created them.
	TeamTokens []store.TokenGrant
	// UnknownTokens are the usable enrollment tokens for which the audit log does not show whether a team created them.
	UnknownTokens []store.TokenGrant

	// subjects has the identities of TeamTokens, and of such tokens that are no longer usable.
	subjects map[string]bool
	// transfers has the revision of each dynamic account that is a team's, but does not record that yet.
	transfers map[string]uint64
	// isProtected reports for each account whether an agent with a team's limits is unable to serve it.
	isProtected map[string]bool
}

// Load reads the report from a database with the schema of 0.4.0 or later. It writes nothing.
func Load(ctx context.Context, s *store.Store) (*Report, error) {
	limitsStart, hasEarlierEntries, err := s.TeamLimitsStart(ctx)
	if err != nil {
		return nil, err
	}
	tokens, err := s.TokenGrants(ctx)
	if err != nil {
		return nil, err
	}
	if !hasEarlierEntries {
		return newReport(newHistory(limitsStart, nil, tokens), tokens), nil
	}

	roles, err := s.AuditedRoles(ctx)
	if err != nil {
		return nil, err
	}
	h := newHistory(limitsStart, roles, tokens)
	if err := s.EachCredentialEntry(ctx, h.add); err != nil {
		return nil, err
	}

	r := newReport(h, tokens)
	if err := r.addDeclaredAccounts(ctx, s); err != nil {
		return nil, err
	}
	return r, r.addDynamicAccounts(ctx, s, h)
}

func newReport(h *history, tokens []store.TokenGrant) *Report {
	r := &Report{subjects: map[string]bool{}, transfers: map[string]uint64{}, isProtected: map[string]bool{}}
	for subject := range h.creations {
		if h.isOlderTeamToken(subject) {
			r.subjects[subject] = true
		}
	}
	for _, token := range tokens {
		if !token.IsUsable || token.Role != "" {
			continue
		}
		if r.isOlderTeamToken(tokenSubject(token.ID)) {
			r.TeamTokens = append(r.TeamTokens, token)
		} else if h.hasUnknownCreator(token) {
			r.UnknownTokens = append(r.UnknownTokens, token)
		}
	}
	return r
}

func (r *Report) isOlderTeamToken(subject string) bool { return r.subjects[subject] }

func (r *Report) addDeclaredAccounts(ctx context.Context, s *store.Store) error {
	if len(r.TeamTokens) == 0 {
		return nil
	}
	revisions, err := s.AccountRevisions(ctx)
	if err != nil {
		return err
	}
	const batchSize = 200 // A row includes the account's facts, which can be large.
	for names := range slices.Chunk(slices.Collect(maps.Keys(revisions)), batchSize) {
		rows, err := s.Accounts(ctx, names)
		if err != nil {
			return err
		}
		for _, row := range rows {
			if !row.RemovalInProgress {
				r.isProtected[row.Name] = accounts.IsProtectedFromTeams(row, r.isOlderTeamToken)
			}
		}
	}
	return nil
}

func (r *Report) addDynamicAccounts(ctx context.Context, s *store.Store, h *history) error {
	versions, _, err := s.DynamicAccountVersions(ctx)
	if err != nil {
		return err
	}
	rows, err := s.DynamicAccounts(ctx, slices.Collect(maps.Keys(versions)))
	for _, row := range rows {
		r.isProtected[row.Name] = false
		if dynamic.HasTeamOwner(row) {
			continue
		}
		if h.isSuppliedByTeam(row) {
			r.transfers[row.Name] = row.Revision
		} else {
			r.isProtected[row.Name] = true
		}
	}
	return err
}

// AccountsOf returns the sorted accounts that one of TeamTokens covers. A new token of the team can serve the kept
// accounts, but not the protected ones.
func (r *Report) AccountsOf(token store.TokenGrant) (kept, protected []string) {
	for name, isProtected := range r.isProtected {
		if !glob.MatchAny(token.AccountPatterns, name) {
			continue
		}
		if isProtected {
			protected = append(protected, name)
		} else {
			kept = append(kept, name)
		}
	}
	slices.Sort(kept)
	slices.Sort(protected)
	return kept, protected
}
