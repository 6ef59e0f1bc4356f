package doctor

import (
	"context"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/humantime"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/truncate"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// RejectionReportPeriod is how long a failed enrollment is reported. An agent that still has a previous identity
// presents its token only when it renews its certificate, which it does once in this period.
const RejectionReportPeriod = 24 * time.Hour

// enrollmentRetryPeriod is how long a failed enrollment is a problem. An agent without an identity retries sooner.
const enrollmentRetryPeriod = 3 * time.Minute

// restoreReportPeriod is how long a restore is reported.
const restoreReportPeriod = 24 * time.Hour

// TokensStatus holds the tokens, or the error from listing them. Problems needs only the tokens that were rejected
// within RejectionReportPeriod, because the others cause only notes.
type TokensStatus struct {
	List []*adminv1.Token
	// Shared lists the join tokens with which too many agents have enrolled, or may have.
	Shared []identity.SharedToken
	// IsFleetToken has the IDs of the tokens whose patterns are all under replaceAfter. They are meant to be permanent.
	IsFleetToken map[string]bool
	// LastRestore is when a restore of the database was last detected, or zero.
	LastRestore time.Time
	Err         error
}

func tokenChecks() []check {
	return []check{{
		name: "agents-tokens",
		successMessage: "only shared tokens under replaceAfter are permanent, " +
			"and no agent has presented an expired or used join token",
		skipReason: func(env *checkInput) string {
			switch {
			case env.Tokens == nil:
				return requiresBridge
			case env.Tokens.Err != nil && len(env.Tokens.Shared) == 0:
				return "the tokens cannot be read from the database"
			}
			return ""
		},
		run: checkTokens,
	}}
}

func checkTokens(_ context.Context, env *checkInput) (findings []Finding) {
	findings = sharedTokenFindings(env.Tokens.Shared, env.Now)
	if at := env.Tokens.LastRestore; env.Now.Sub(at) < restoreReportPeriod {
		findings = append(findings, warningFinding(reasoncode.Unauthorized, "a restore of the database was detected "+
			humantime.FormatAgo(at, env.Now)+", so tokens that were revoked after the backup can be valid again, "+
			"and agents with newer tokens are rejected",
			`run "fairlead token list", repeat the revocations and joins, and complete the steps in `+
				"docs/reference/recovery.md#restore-a-backup")...)
	}
	byState, isRetrying := map[identity.TokenState][]string{}, map[identity.TokenState]bool{}
	for _, t := range env.Tokens.List {
		state, name := identity.StateOfToken(t, env.Now), t.GetId()+" for "+english.List(t.GetAccounts(), 1)
		if state == identity.TokenPermanent && env.Tokens.IsFleetToken[t.GetId()] {
			continue
		}
		if state == identity.TokenPermanent {
			byState[state] = append(byState[state], name)
		} else if at := t.GetLastRejected().AsTime(); env.Now.Sub(at) < RejectionReportPeriod {
			isRetrying[state] = isRetrying[state] || env.Now.Sub(at) < enrollmentRetryPeriod
			byState[state] = append(byState[state], fmt.Sprintf("%s (agent %q, %s)", name,
				truncate.Text(t.GetRejectedAgent(), 63), humantime.FormatAgo(at, env.Now)))
		}
	}
	report := func(state identity.TokenState, code reasoncode.Code, text, fix string) {
		if names := byState[state]; len(names) > 0 {
			findings = append(findings, Finding{Level: Warning, Code: code, Text: text + ": " + summarizeNames(names),
				Fix: fix, Command: identity.JoinCommand, IsNote: !isRetrying[state]})
		}
	}
	const rejoin = `join the agent again with the account's previous flags, and when the new token is bound, ` +
		`run "fairlead token revoke ID" for the old token`
	report(identity.TokenExpired, reasoncode.Expired, "agents tried to enroll with expired tokens", rejoin)
	report(identity.TokenBound, reasoncode.Unauthorized, "agents tried to enroll with tokens that were already used",
		"if the rejected agent is your own pod, its key Secret was lost, so "+rejoin)
	report(identity.TokenPermanent, reasoncode.NeverExpires,
		"anyone who has a copy of these permanent tokens can connect an agent",
		rejoin+` (for several accounts, see docs/guides/security.md#rotate-a-token)`)
	return findings
}

// sharedTokenFindings returns a finding for each of the first shared tokens. It stays until the token is revoked,
// because the wrong agents may have had access to its accounts.
func sharedTokenFindings(tokens []identity.SharedToken, now time.Time) (findings []Finding) {
	describe := func(keys []store.TokenKey) string {
		var agents []string
		for _, key := range keys {
			agents = append(agents, fmt.Sprintf("agent %q (key %.4x, enrolled %s)", truncate.Text(key.Agent, 63),
				key.Hash, humantime.FormatAgo(time.UnixMilli(key.EnrolledAt), now)))
		}
		return summarizeNames(agents)
	}
	for _, t := range tokens[:min(len(tokens), maxListedNames)] {
		token := "the join token " + t.ID + " for " + english.List(t.AccountPatterns, 1)
		text := fmt.Sprintf("too many agents enrolled with %s after a database restore (accepted: %s, now refused: %s)",
			token, describe(t.Accepted), describe(t.Refused))
		if len(t.Refused) == 0 {
			text = fmt.Sprintf("%s was used before a database restore was detected, and the restore may have lost "+
				"an earlier enrollment (accepted: %s)", token, describe(t.Accepted))
		}
		findings = append(findings, Finding{Level: Fault, Code: reasoncode.Unauthorized, Text: text,
			Command: identity.JoinCommand,
			Fix: fmt.Sprintf(`join the correct cluster again with the account's previous flags, `+
				`run "fairlead token revoke %s", and replace any Secret that was deployed since the restore `+
				`(if the name then belongs to another cluster, run "fairlead account remove NAME --yes")`, t.ID)})
	}
	return findings
}
