package robustness

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
)

type adminClient = adminv1connect.AdminServiceClient

// closure is a period in which an account must not be changed by an operation that started in the period.
type closure struct {
	account, reason string
	from, until     time.Time
}

// keepClosed records that the account is closed for a duration, and waits for that long.
func (h *history) keepClosed(account, reason string, duration time.Duration) {
	h.record("account %s is %s", account, reason)
	from := time.Now()
	time.Sleep(duration)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.closures = append(h.closures, closure{account: account, reason: reason, from: from, until: time.Now()})
}

func freezeAccount(t *testing.T, h *history, f fault) {
	account := accountNames()[f.target.index]
	h.awaitAnyBridge(t, "the freeze", func(ctx context.Context, admin adminClient) error {
		_, err := admin.FreezeAccounts(ctx, connect.NewRequest(&adminv1.FreezeAccountsRequest{
			Patterns: []string{account}, Until: timestamppb.New(time.Now().Add(time.Hour)), Reason: "robustness"}))
		return err
	})
	h.awaitFreeze(t, account, true)
	h.keepClosed(account, "frozen", f.duration)

	h.awaitAnyBridge(t, "the end of the freeze", func(ctx context.Context, admin adminClient) error {
		_, err := admin.UnfreezeAccounts(ctx, connect.NewRequest(&adminv1.UnfreezeAccountsRequest{
			Patterns: []string{account}}))
		return ignoreNotFound(err)
	})
	h.awaitFreeze(t, account, false)
}

func (i *install) awaitFreeze(t *testing.T, account string, wantFrozen bool) {
	t.Helper()
	i.awaitEachBridge(t, "a change of the freeze", func(ctx context.Context, admin adminClient) error {
		response, err := admin.GetAccount(ctx, connect.NewRequest(&adminv1.GetAccountRequest{Name: account}))
		if err != nil {
			return err
		}
		if freeze := response.Msg.GetAccount().GetFreeze(); (freeze != nil) != wantFrozen {
			return fmt.Errorf("account %s has the freeze %v", account, freeze)
		}
		return nil
	})
}

// revokeAndJoin revokes the sole agent's token, removes its account, and joins it again with a new token.
func revokeAndJoin(t *testing.T, h *history, f fault) {
	h.awaitAnyBridge(t, "the revocation", revokeTokens)
	h.awaitEachBridge(t, "the end of the revoked agent's session", checkSoleAgentIsGone)
	h.keepClosed(soleAccount, "revoked", f.duration)

	h.awaitAnyBridge(t, "the removal of the account", func(ctx context.Context, admin adminClient) error {
		_, err := admin.RemoveAccount(ctx, connect.NewRequest(&adminv1.RemoveAccountRequest{Name: soleAccount}))
		return ignoreNotFound(err)
	})
	h.awaitAnyBridge(t, "a new token", func(ctx context.Context, admin adminClient) error {
		response, err := admin.CreateToken(ctx, connect.NewRequest(&adminv1.CreateTokenRequest{
			Accounts: []string{soleAccount}}))
		if err != nil {
			return err
		}
		return os.WriteFile(filepath.Join(h.Dir(), "agent-2", "token"), []byte(response.Msg.GetToken()), 0o600)
	})
	must.NoError(t, h.Stop(t.Context(), agentProcess, soleAgent, false))
	must.NoError(t, h.Start(t.Context(), agentProcess, soleAgent))
}

func revokeTokens(ctx context.Context, admin adminClient) error {
	tokens, err := admin.ListTokens(ctx, connect.NewRequest(&adminv1.ListTokensRequest{}))
	if err != nil {
		return err
	}
	for _, token := range tokens.Msg.GetTokens() {
		if token.GetRevoked() || !slices.Contains(token.GetAccounts(), soleAccount) {
			continue
		}
		request := connect.NewRequest(&adminv1.RevokeTokenRequest{Id: token.GetId()})
		if _, err := admin.RevokeToken(ctx, request); err != nil {
			return err
		}
	}
	return nil
}

func checkSoleAgentIsGone(ctx context.Context, admin adminClient) error {
	status, err := admin.GetStatus(ctx, connect.NewRequest(&adminv1.GetStatusRequest{}))
	if err != nil {
		return err
	}
	for _, session := range status.Msg.GetSessions() {
		if slices.Contains(session.GetAccounts(), soleAccount) {
			return errors.New("the agent is still connected")
		}
	}
	return nil
}

// ignoreNotFound accepts the error of a retry whose first attempt has succeeded.
func ignoreNotFound(err error) error {
	if connect.CodeOf(err) == connect.CodeNotFound {
		return nil
	}
	return err
}
