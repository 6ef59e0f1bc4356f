package session

import (
	"time"
	"unique"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file passes what a session knows about its accounts' access and connection to the registry.

// encodedAccessReport is a linkv1.AccessReport that sessions with equal reports share. The zero value means none.
type encodedAccessReport = unique.Handle[string]

// rememberAccessReport keeps the agent's report for restoreAccessReport. The caller holds the session lock.
func (sess *session) rememberAccessReport(facts *linkv1.Facts) {
	if facts.GetAccess() == nil {
		return
	}
	if encoded, err := proto.Marshal(facts.GetAccess()); err == nil {
		sess.accounts.ensure(facts.GetAccount()).accessReport = unique.Make(string(encoded))
	}
}

// restoreAccessReport replaces the report of the previous replica, which may have had other settings or credentials.
// The caller holds the session lock.
func (sess *session) restoreAccessReport(account string) {
	if sess.accounts.get(account).accessReport == (encodedAccessReport{}) {
		return
	}
	sess.service.cfg.Accounts.RestoreAccessReport(account, func() *linkv1.AccessReport {
		return sess.latestAccessReport(account)
	})
}

// latestAccessReport returns nil if the session has no report, or no longer serves the account.
func (sess *session) latestAccessReport(account string) *linkv1.AccessReport {
	sess.mu.Lock()
	state := sess.accounts.get(account)
	sess.mu.Unlock()
	if !state.isAccepted || state.accessReport == (encodedAccessReport{}) {
		return nil
	}

	report := &linkv1.AccessReport{}
	if err := proto.Unmarshal([]byte(state.accessReport.Value()), report); err != nil {
		return nil
	}
	return report
}

// minStableMaximumAge is the lowest agents.maximumAge at which sessions last long enough to disprove a crash loop.
const minStableMaximumAge = 90 * time.Second

// reportEnd reports the end of the session to the registry, unless the bridge asked for it.
func (sess *session) reportEnd(served []string) {
	if age := sess.service.cfg.MaxSessionAge; age > 0 && age < minStableMaximumAge {
		return
	}

	sess.mu.Lock()
	isGraceful := sess.agentStopping
	hasStalled := sess.stateMachine.HasMissedHeartbeat(time.Now())
	isRequested := sess.hangup != nil && isRequestedClose(sess.hangup.Code)
	sess.mu.Unlock()
	if isRequested && !isGraceful {
		return
	}
	sess.service.cfg.Accounts.ObserveSessionEnd(accounts.EndedSession{Accounts: served, StartedAt: sess.startedAt,
		EndedAt: time.Now(), IsGraceful: isGraceful, HasStalled: hasStalled})
}

func isRequestedClose(code linkv1.Close_Code) bool {
	return code == linkv1.Close_CODE_DRAINED || code == linkv1.Close_CODE_RETRY || code == linkv1.Close_CODE_REFUSED
}
