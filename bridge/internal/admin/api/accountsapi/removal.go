package accountsapi

import (
	"context"
	"errors"
	"slices"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/respond"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/decision"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/internal/glob"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// RemovalHandler serves the admin API procedure that previews the removal of accounts.
type RemovalHandler struct {
	Registry        *accounts.Registry
	DynamicAccounts DynamicAccounts
	Groups          *registry.Directory
	LoadTokens      func(context.Context) ([]store.Token, error)
}

// impactsByAccount has an entry for each account that is removed.
type impactsByAccount map[string]*adminv1.RemovalImpact

// PreviewAccountRemoval returns the consequences of removing accounts together. It skips the accounts that do not exist
// or that the caller cannot see.
func (h *RemovalHandler) PreviewAccountRemoval(ctx context.Context,
	r *connect.Request[adminv1.PreviewAccountRemovalRequest],
) (*connect.Response[adminv1.PreviewAccountRemovalResponse], error) {
	visible, isComplete := h.visibleAccounts(ctx)
	if !isComplete {
		return nil, connect.NewError(connect.CodeUnavailable, errors.New("the accounts are not loaded yet; try again"))
	}
	_, hasReport, err := h.Registry.BuiltIn().Replacements(ctx, h.Registry.Declaration)
	if err != nil {
		return nil, respond.Unavailable(err)
	}

	response := &adminv1.PreviewAccountRemovalResponse{}
	impacts := impactsByAccount{}
	for _, name := range r.Msg.GetNames() {
		if !visible[name] || impacts[name] != nil {
			continue
		}
		hasBuiltIn, err := h.hasBuiltIn(ctx, name)
		if err != nil {
			return nil, respond.Unavailable(err)
		}
		effect := builtInEffect(name, hasBuiltIn, hasReport)
		if !hasBuiltIn && decision.HasInheritedLimits(h.Registry.Declaration(name)) {
			effect.Fix += inheritedLimitsAdvice
		}
		impacts[name] = &adminv1.RemovalImpact{Account: name, BuiltIn: effect,
			Rejection: h.Registry.RemovalRejection(name)}
		response.Impacts = append(response.Impacts, impacts[name])
	}

	h.addGroupEffects(ctx, impacts)
	if err := h.addTokenEffects(ctx, impacts, visible); err != nil {
		return nil, respond.Unavailable(err)
	}
	return connect.NewResponse(response), nil
}

// visibleAccounts returns the declared, released and dynamic accounts that the caller can see.
func (h *RemovalHandler) visibleAccounts(ctx context.Context) (visible map[string]bool, isComplete bool) {
	visible = map[string]bool{}
	add := func(name string) {
		if admin.VisibilityFromContext(ctx).Includes(name) {
			visible[name] = true
		}
	}

	declared, hasDeclared := h.Registry.ListWithoutSessions()
	for _, account := range declared {
		add(account.Declaration.GetName())
	}
	rows, hasDynamic := h.DynamicAccounts.List()
	for _, row := range rows {
		add(row.Name)
	}
	for name := range h.Registry.ReturnedAccounts() {
		add(name)
	}
	return visible, hasDeclared && hasDynamic
}

func (h *RemovalHandler) hasBuiltIn(ctx context.Context, name string) (bool, error) {
	if !h.Registry.Has(name) { // The account is inactive or released, so a built-in account already has the name.
		return h.Registry.BuiltIn().IsReported(name), nil
	}
	return h.Registry.ReturnsToBuiltIn(ctx, name)
}

func (h *RemovalHandler) addGroupEffects(ctx context.Context, impacts impactsByAccount) {
	// Read the members first, so that a group cannot have a hidden member that joined after the check.
	all, _ := h.Groups.Accounts.List()
	specs := h.Groups.Specs()
	isVisible := h.Groups.Visibilities(admin.VisibilityFromContext(ctx).Includes)
	isRemoved := func(a call.Account) bool { return impacts[a.Declaration.GetName()] != nil }

	for _, spec := range specs {
		if !isVisible[spec.Name] {
			continue
		}
		members := registry.MembersOf(&spec, all)
		remaining := slices.DeleteFunc(slices.Clone(members), isRemoved)
		_, selectorErr := registry.AssignWaves(&spec, remaining)
		for _, name := range registry.AccountNames(members) {
			if impact := impacts[name]; impact != nil {
				impact.Groups = append(impact.Groups, groupEffect(&spec, name, len(remaining), selectorErr))
			}
		}
	}
}

func (h *RemovalHandler) addTokenEffects(ctx context.Context, impacts impactsByAccount, visible map[string]bool) error {
	tokens, err := h.LoadTokens(ctx)
	if err != nil {
		return err
	}

	for _, token := range tokens {
		if !isUsable(token) || !admin.VisibilityFromContext(ctx).IncludesAll(token.AccountPatterns) {
			continue
		}
		for name, impact := range impacts {
			if isAffected(token, name) {
				impact.Tokens = append(impact.Tokens, tokenEffect(token, coversRemaining(token, impacts, visible)))
			}
		}
	}
	return nil
}

// isUsable reports whether a token can grant access. The TTL of a limited-use token only limits new enrollments.
func isUsable(token store.Token) bool {
	if token.RevokedAt != 0 {
		return false
	}
	isExpired := token.ExpiresAt != 0 && token.RemainingMillis <= 0
	return !isExpired || token.UseCount > 0
}

// isAffected reports whether an agent's token covers an account, or a user's token names it.
func isAffected(token store.Token, account string) bool {
	if token.Role != "" {
		return slices.Contains(token.AccountPatterns, account)
	}
	return glob.MatchAny(token.AccountPatterns, account)
}

func coversRemaining(token store.Token, removed impactsByAccount, visible map[string]bool) bool {
	for name := range visible {
		if removed[name] == nil && glob.MatchAny(token.AccountPatterns, name) {
			return true
		}
	}
	return false
}

// removalError classifies the error of a release or a removal.
func removalError(err error) error {
	if errors.Is(err, accounts.ErrReturnCanceled) || errors.Is(err, accounts.ErrReturnPending) {
		return connect.NewError(connect.CodeFailedPrecondition, err)
	}
	return respond.Unavailable(err)
}
