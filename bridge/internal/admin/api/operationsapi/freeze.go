package operationsapi

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/respond"
	"github.com/fairlead/fairlead/bridge/internal/admin/apierror"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/glob"
	"github.com/fairlead/fairlead/internal/reasoncode"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

const (
	// maxFreezeDuration limits how long a freeze can last, so that an end time with a mistyped year is rejected.
	maxFreezeDuration = 366 * 24 * time.Hour
	// maxReasonLength keeps the reason short enough for the page that Spinnaker shows for a failed stage.
	maxReasonLength = 500
	maxPatterns     = 100
)

// FreezeStore stores the freezes that block changes to accounts.
type FreezeStore interface {
	Lookup(account string) (freeze store.Freeze, ok bool)
	List(ctx context.Context) ([]store.Freeze, error)
	Put(ctx context.Context, list []store.Freeze) error
	Delete(ctx context.Context, patterns []string) error
}

// FreezeHandler serves the admin API procedures that freeze and unfreeze accounts.
type FreezeHandler struct {
	Freezes FreezeStore
	// RegisteredAccounts returns all accounts in the registry.
	RegisteredAccounts func() (all []accounts.Account, revision string, complete bool)
	// AuthorizeGroup returns an error if a pattern names a group that the caller may not manage. It may be nil.
	AuthorizeGroup func(ctx context.Context, pattern string) error
}

func (f *FreezeHandler) authorizeGroups(ctx context.Context, patterns []string) error {
	if f.AuthorizeGroup == nil {
		return nil
	}
	for _, pattern := range patterns {
		if err := f.AuthorizeGroup(ctx, pattern); err != nil {
			return err
		}
	}
	return nil
}

// authorizeReplacement returns an error if a manager tries to lift or replace a freeze that an operator has set.
func authorizeReplacement(caller admin.Caller, active []store.Freeze, patterns []string) error {
	for _, freeze := range active {
		if caller.Role != identity.RoleOperator && slices.Contains(patterns, freeze.Pattern) &&
			!freeze.IsSetByManager && freeze.Actor != caller.Actor() {
			return caller.PermissionError(fmt.Sprintf("pattern %q: lifting or changing the freeze by %s requires the "+
				"operator role", freeze.Pattern, freeze.Actor))
		}
	}
	return nil
}

// ListFreezes returns the freezes, each with the number of accounts that it matches.
func (f *FreezeHandler) ListFreezes(ctx context.Context,
	_ *connect.Request[adminv1.ListFreezesRequest]) (*connect.Response[adminv1.ListFreezesResponse], error) {
	list, err := f.Freezes.List(ctx)
	if err != nil {
		return nil, respond.Unavailable(err)
	}
	all, _, _ := f.RegisteredAccounts()
	response, visibility := &adminv1.ListFreezesResponse{}, admin.VisibilityFromContext(ctx)
	for _, freeze := range list {
		if !visibility.Overlaps(freeze.Pattern) {
			continue
		}
		msg := freezeToProto(freeze)
		for _, a := range all {
			if name := a.Declaration.GetName(); glob.Match(freeze.Pattern, name) && visibility.Includes(name) {
				msg.Accounts++
			}
		}
		response.Freezes = append(response.Freezes, msg)
	}
	return connect.NewResponse(response), nil
}

// ActiveFreeze returns the freeze that applies to an account, or nil if there is none.
func (f *FreezeHandler) ActiveFreeze(account string) *adminv1.Freeze {
	if freeze, ok := f.Freezes.Lookup(account); ok {
		return freezeToProto(freeze)
	}
	return nil
}

func freezeToProto(f store.Freeze) *adminv1.Freeze {
	return &adminv1.Freeze{
		Pattern: f.Pattern,
		Until:   respond.TimestampFromMillis(f.ExpiresAt),
		Reason:  f.Reason,
		Actor:   f.Actor,
		Since:   respond.TimestampFromMillis(f.CreatedAt),
	}
}

// FreezeAccounts blocks changes to the matching accounts until the requested time.
func (f *FreezeHandler) FreezeAccounts(ctx context.Context,
	r *connect.Request[adminv1.FreezeAccountsRequest]) (*connect.Response[adminv1.FreezeAccountsResponse], error) {
	reason, until := strings.TrimSpace(r.Msg.GetReason()), r.Msg.GetUntil()
	if err := errors.Join(validatePatterns(r.Msg.GetPatterns()), validateReason(reason)); err != nil {
		return nil, connect.NewError(connect.CodeInvalidArgument, err)
	}
	if remaining := time.Until(until.AsTime()); until == nil || remaining <= 0 || remaining > maxFreezeDuration {
		return nil, connect.NewError(connect.CodeInvalidArgument,
			fmt.Errorf("until: invalid value %s: must be within the next 366 days",
				until.AsTime().Format(time.RFC3339)))
	}
	if err := f.authorizeGroups(ctx, r.Msg.GetPatterns()); err != nil {
		return nil, err
	}
	active, err := f.Freezes.List(ctx)
	if err != nil {
		return nil, respond.Unavailable(err)
	}
	caller := admin.CallerFromContext(ctx)
	if err := authorizeReplacement(caller, active, r.Msg.GetPatterns()); err != nil {
		return nil, err
	}
	var list []store.Freeze
	for _, pattern := range r.Msg.GetPatterns() {
		list = append(list, store.Freeze{
			Pattern:        pattern,
			ExpiresAt:      until.AsTime().UnixMilli(),
			Reason:         reason,
			Actor:          caller.Actor(),
			IsSetByManager: caller.Role != identity.RoleOperator,
		})
	}
	if err := f.Freezes.Put(ctx, list); err != nil {
		return nil, respond.Unavailable(err)
	}
	return connect.NewResponse(&adminv1.FreezeAccountsResponse{}), nil
}

// UnfreezeAccounts lifts freezes. It changes nothing if any of the patterns has no freeze.
func (f *FreezeHandler) UnfreezeAccounts(ctx context.Context,
	r *connect.Request[adminv1.UnfreezeAccountsRequest]) (*connect.Response[adminv1.UnfreezeAccountsResponse], error) {
	patterns := r.Msg.GetPatterns()
	if err := validatePatterns(patterns); err != nil {
		return nil, connect.NewError(connect.CodeInvalidArgument, err)
	}
	if err := f.authorizeGroups(ctx, patterns); err != nil {
		return nil, err
	}
	list, err := f.Freezes.List(ctx)
	if err != nil {
		return nil, respond.Unavailable(err)
	}
	if err := authorizeReplacement(admin.CallerFromContext(ctx), list, patterns); err != nil {
		return nil, err
	}
	for _, pattern := range patterns {
		if !slices.ContainsFunc(list, func(existing store.Freeze) bool { return existing.Pattern == pattern }) {
			return nil, apierror.NotFound(reasoncode.FreezeNotFound,
				fmt.Errorf("pattern %q is not frozen; nothing was changed%s", pattern, coveringFreezesHint(list, pattern)))
		}
	}
	if err := f.Freezes.Delete(ctx, patterns); err != nil {
		return nil, respond.Unavailable(err)
	}
	return connect.NewResponse(&adminv1.UnfreezeAccountsResponse{}), nil
}

// coveringFreezesHint returns a suffix for an error message that lists the freezes whose patterns match account.
func coveringFreezesHint(list []store.Freeze, account string) string {
	var patterns []string
	for _, freeze := range list {
		if glob.Match(freeze.Pattern, account) {
			patterns = append(patterns, fmt.Sprintf("%q", freeze.Pattern))
		}
	}
	if len(patterns) == 0 {
		return ". Run \"fairlead freeze list\" to see active freezes"
	}
	return ". The pattern is covered by the freeze on " + strings.Join(patterns, ", ")
}

func validatePatterns(patterns []string) error {
	if err := glob.ValidateAccountPatterns(patterns); err != nil {
		return err
	}
	if len(patterns) > maxPatterns {
		return fmt.Errorf("too many patterns (%d, limit %d); use * as a wildcard", len(patterns),
			maxPatterns)
	}
	return nil
}

// validateReason requires a short, single line of printable characters.
func validateReason(reason string) error {
	switch n := utf8.RuneCountInString(reason); {
	case reason == "":
		return errors.New("reason is required; the reason is shown to users whose changes are rejected")
	case n > maxReasonLength:
		return fmt.Errorf("reason is too long (%d characters, limit %d)", n, maxReasonLength)
	case strings.ContainsFunc(reason, func(r rune) bool { return !unicode.IsPrint(r) }):
		return errors.New("reason must be a single line of printable characters")
	}
	return nil
}
