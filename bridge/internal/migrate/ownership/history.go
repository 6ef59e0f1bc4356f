// Package ownership finds the tokens and accounts that teams created with release 0.4.0, which recorded that only in
// the audit log. It returns those accounts to their teams, so that a team can replace its token without losing them.
//
// A team's agent receives the kubeconfigs of the team's dynamic accounts. Whatever the audit log does not prove to be a
// team's therefore stays an operator's. Tokens never change, so an upgrade disconnects no agent.
package ownership

import (
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/legacy"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/glob"
)

// history is what the audit log says about credentials.
type history struct {
	// limitsStart is when bridges started to record what teams create, in Unix milliseconds.
	limitsStart int64
	// roles has every known role of each actor.
	roles map[string][]string
	// tokens has the tokens that still exist, and creations has the audit entry of each token, both by subject.
	tokens    map[string]store.TokenGrant
	creations map[string]store.AuditEntry
	// combinedRoles has the team patterns of each user whose viewer and team-manager roles add up to account-manager.
	// Only a token with a team's limits distinguishes such a user from a real account-manager.
	combinedRoles map[string][]string
	accounts      map[string]*accountHistory
}

// accountHistory lists who may have supplied a kubeconfig since a dynamic account was last added.
type accountHistory struct {
	addedAt  int64
	actors   map[string]bool
	revision uint64
}

func tokenSubject(id string) string { return identity.Identity{TokenID: id}.Subject() }

func newHistory(limitsStart int64, roles map[string][]string, tokens []store.TokenGrant) *history {
	h := &history{
		limitsStart:   limitsStart,
		roles:         roles,
		tokens:        map[string]store.TokenGrant{},
		creations:     map[string]store.AuditEntry{},
		combinedRoles: map[string][]string{},
		accounts:      map[string]*accountHistory{},
	}
	for _, token := range tokens {
		h.tokens[tokenSubject(token.ID)] = token
	}
	return h
}

// add records the next audit entry.
func (h *history) add(e store.AuditEntry) {
	if e.Action == store.ActionCreateToken {
		h.addToken(e)
		return
	}
	revision := legacy.StoredRevision(e.Detail)
	if revision == 0 {
		return
	}
	if e.Action == store.ActionAddAccount {
		h.accounts[e.Target] = &accountHistory{addedAt: e.At, actors: map[string]bool{}}
	}
	if account := h.accounts[e.Target]; account != nil {
		account.actors[e.Actor] = true
		account.revision = revision
	}
}

func (h *history) addToken(e store.AuditEntry) {
	id := legacy.CreatedTokenID(e.Detail)
	if id == "" {
		return
	}
	subject := tokenSubject(id)
	h.creations[subject] = e
	team := h.tokens[subject].IssuerPatterns
	if len(team) > 0 && identity.Role(e.Role) == identity.RoleAccountManager {
		h.combinedRoles[e.Actor] = team
	}
}

// isOlderTeamToken reports whether a team created a token that does not have the team's limits.
func (h *history) isOlderTeamToken(subject string) bool {
	e, isAudited := h.creations[subject]
	if !isAudited || len(h.tokens[subject].IssuerPatterns) > 0 {
		return false
	}
	if identity.Role(e.Role) == identity.RoleTeamManager {
		return true
	}
	for pattern := range strings.SplitSeq(e.Target, ",") {
		if !h.actedForTeam(e.Actor, pattern, e.At) {
			return false
		}
	}
	return true
}

// hasUnknownCreator reports whether a team may have created a token, although isOlderTeamToken is false.
func (h *history) hasUnknownCreator(token store.TokenGrant) bool {
	if token.CreatedAt >= h.limitsStart {
		return false
	}
	e, isAudited := h.creations[tokenSubject(token.ID)]
	if !isAudited {
		return true
	}
	_, hasSingleRole := h.tokens[e.Actor]
	return identity.Role(e.Role) == identity.RoleAccountManager && !hasSingleRole
}

// isSuppliedByTeam reports whether teams supplied every kubeconfig that a dynamic account has had.
func (h *history) isSuppliedByTeam(row store.DynamicAccount) bool {
	account := h.accounts[row.Name]
	if account == nil || !dynamic.HasSuppliedKubeconfig(row) {
		return false
	}
	if account.revision != row.Revision {
		return false // The audit log lacks the last change.
	}
	for actor := range account.actors {
		if !h.actedForTeam(actor, row.Name, account.addedAt) {
			return false
		}
	}
	return true
}

// actedForTeam reports whether an actor is known to have managed an account, since a time, only as a team.
func (h *history) actedForTeam(actor, account string, since int64) bool {
	if token, isToken := h.tokens[actor]; isToken {
		return identity.Role(token.Role) == identity.RoleTeamManager
	}
	if since >= h.limitsStart {
		return false // The bridge would have recorded a team, so the user had another role then.
	}
	hadRole := func(role identity.Role) bool { return slices.Contains(h.roles[actor], string(role)) }
	if hadRole(identity.RoleOperator) {
		return false
	}
	if hadRole(identity.RoleAccountManager) {
		return glob.MatchAny(h.combinedRoles[actor], account)
	}
	return hadRole(identity.RoleTeamManager)
}
