package console

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// tokensPage is the template data for the token list.
type tokensPage struct {
	table

	Tokens []tokenRow
	// HasActions is true if the user has a role that can revoke tokens.
	HasActions bool
}

// tokenRow is the metadata of a token. The bridge does not know the token itself.
type tokenRow struct {
	*adminv1.Token

	// Status is an identity.TokenState.
	Status string
	// IsOwn is true for the token that the user logged in with.
	IsOwn, CanRevoke bool
}

// Expiry returns when the token expires.
func (t tokenRow) Expiry() string {
	if t.GetExpires() == nil || t.Status == string(identity.TokenBound) {
		return "Never"
	}
	return t.GetExpires().AsTime().Format("2006-01-02 15:04 UTC")
}

// IsValid reports whether the token still grants access.
func (t tokenRow) IsValid() bool { return !t.GetRevoked() && t.Status != string(identity.TokenExpired) }

// Type returns the role of a user token, "plugin" or "agent".
func (t tokenRow) Type() string {
	return cmp.Or(t.GetRole(), "agent")
}

func (c *Console) listTokens(req *pageRequest) (rows []tokenRow, err error) {
	r, err := c.api.ListTokens(req.Context(), &adminv1.ListTokensRequest{})
	if err != nil {
		return nil, err
	}
	for _, t := range r.GetTokens() {
		row := tokenRow{Token: t, Status: string(identity.StateOfToken(t, time.Now())),
			IsOwn: t.GetId() == req.user.TokenID}
		row.CanRevoke = req.user.Role == identity.RoleOperator ||
			t.GetRole() == "" && req.user.CanGrant(t.GetAccounts())
		rows = append(rows, row)
	}
	return rows, nil
}

func (c *Console) handleTokens(req *pageRequest) error {
	rows, err := c.listTokens(req)
	if err != nil {
		return err
	}
	p, total := tokensPage{table: req.newTable(), HasActions: isOperatorOrManager(req.user)}, len(rows)
	words := strings.Fields(strings.ToLower(p.QueryParam("q")))
	rows = slices.DeleteFunc(rows, func(t tokenRow) bool {
		return !t.IsValid() && p.QueryParam("all") == "" ||
			!containsAllWords(words, append([]string{t.GetId(), t.GetDescription(), t.Type()}, t.GetAccounts()...))
	})
	slices.SortStableFunc(rows,
		func(a, b tokenRow) int { return b.GetCreated().AsTime().Compare(a.GetCreated().AsTime()) })
	p.Tokens = limitRows(&p.table, rows, total)
	message := map[string]string{"revoke": "The token was revoked."}[p.QueryParam("done")]
	return c.render(req, http.StatusOK, "tokens", page{Title: "Tokens", ActiveTab: "tokens", SuccessMessage: message,
		Body: p})
}

func (c *Console) handleConfirmRevoke(req *pageRequest) error {
	rows, err := c.listTokens(req)
	if err != nil {
		return err
	}
	id := req.PathValue("id")
	i := slices.IndexFunc(rows, func(t tokenRow) bool { return t.GetId() == id })
	switch {
	case i < 0:
		return connect.NewError(connect.CodeNotFound, fmt.Errorf("token %q not found", id))
	case !rows[i].CanRevoke:
		return permissionError(req, admin.TokenPermissionMessage)
	}
	return c.render(req, http.StatusOK, "token_revoke", page{Title: "Revoke " + id, ActiveTab: "tokens",
		DisableAutoRefresh: true, Body: rows[i]})
}

func (c *Console) handleRevoke(req *pageRequest) error {
	id := req.PathValue("id")
	_, err := c.api.RevokeToken(req.Context(), &adminv1.RevokeTokenRequest{Id: id})
	// Revoking the user's own token cancels this request. The redirect then leads to the login page.
	if err != nil && (id != req.user.TokenID || req.Context().Err() == nil) {
		return err
	}
	http.Redirect(req.w, req.Request, pagePath("tokens")+"?done=revoke", http.StatusSeeOther)
	return nil
}
