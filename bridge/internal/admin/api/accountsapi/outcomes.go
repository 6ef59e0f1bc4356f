package accountsapi

import (
	"context"
	"slices"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/respond"
	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// outcomeFindings returns the failed checks of an account. Each finding names one of the doctor's checks.
func outcomeFindings(a accounts.Account, now time.Time) []problem.Finding {
	return slices.Concat(
		a.Findings(now),
		cacheFindings(a),
	)
}

// markFailedOutcome degrades an account with a failed check, unless the account already has another problem.
func markFailedOutcome(a *adminv1.Account, outcomes []problem.Finding) {
	i := slices.IndexFunc(outcomes, accounthealth.IsDegrading)
	if i < 0 || a.GetProblem() != "" || accounthealth.ForAccount(a).NeedsAttention() {
		return
	}
	a.Health = string(accounthealth.Degraded)
	a.Problem = outcomes[i].Text
	a.ProblemCode = string(outcomes[i].Code)
}

// withOutcomes adds failed checks to an account's findings. They replace the general finding for the same problem.
func withOutcomes(list []*adminv1.Finding, outcomes []problem.Finding) []*adminv1.Finding {
	for _, outcome := range outcomes {
		i := slices.IndexFunc(list, func(f *adminv1.Finding) bool {
			return f.GetCheck() == "problem" && f.GetText() == outcome.Text
		})
		if i < 0 {
			list = append(list, outcome.ToProto())
			continue
		}
		list[i] = outcome.ToProto()
	}
	return list
}

// AcknowledgeAccount accepts an account's lost permissions as intended, and clears its blocked change.
func (l *AccountsHandler) AcknowledgeAccount(ctx context.Context, r *connect.Request[adminv1.AcknowledgeAccountRequest],
) (*connect.Response[adminv1.AcknowledgeAccountResponse], error) {
	found, err := l.Registry.Acknowledge(ctx, r.Msg.GetName())
	if err != nil {
		return nil, respond.Unavailable(err)
	}
	if !found {
		return nil, accountNotFoundError(r.Msg.GetName())
	}
	return connect.NewResponse(&adminv1.AcknowledgeAccountResponse{}), nil
}
