package polls

import (
	"maps"
	"slices"
	"time"

	peerv1 "github.com/fairlead/fairlead/proto/gen/fairlead/peer/v1"
)

// maxQuotedAccounts limits the accounts with one outcome whose reasons a report includes, so that a large outage fits
// in a message.
const maxQuotedAccounts = 5

// Report returns this bridge's polls for the other bridges.
func (t *Tracker) Report() *peerv1.PollsResponse {
	t.mu.Lock()
	defer t.mu.Unlock()
	report := &peerv1.PollsResponse{LastPollAgeMs: make(map[string]int64, len(t.polledAt))}
	for account, at := range t.polledAt {
		report.LastPollAgeMs[account] = time.Since(at).Milliseconds()
	}
	accountCounts := map[Outcome]int{}
	for _, account := range slices.Sorted(maps.Keys(t.results)) {
		lists, entry := t.results[account], &peerv1.AccountPolls{Account: account}
		worst := lists.worst().outcome
		accountCounts[worst]++
		for list, r := range lists {
			if accountCounts[worst] > maxQuotedAccounts {
				r.reason = ""
			}
			if r.isLocal {
				entry.Lists = append(entry.Lists, &peerv1.PolledList{Hash: list, Outcome: string(r.outcome),
					AgeMs: time.Since(r.at).Milliseconds(), Reason: r.reason})
			}
		}
		if len(entry.GetLists()) > 0 {
			report.Accounts = append(report.Accounts, entry)
		}
	}
	return report
}

// mergeLocked adds the report of another bridge. Reports have ages instead of times, because clocks can differ.
func (t *Tracker) mergeLocked(report *peerv1.PollsResponse, now time.Time) {
	timeOf := func(ageMs int64) time.Time { return now.Add(-time.Duration(ageMs) * time.Millisecond) }
	for account, age := range report.GetLastPollAgeMs() {
		t.notePollLocked(account, timeOf(age))
	}
	for _, account := range report.GetAccounts() {
		for _, l := range account.GetLists() {
			t.putLocked(account.GetAccount(), l.GetHash(),
				listResult{outcome: Outcome(l.GetOutcome()), reason: l.GetReason(), at: timeOf(l.GetAgeMs())})
		}
	}
}
