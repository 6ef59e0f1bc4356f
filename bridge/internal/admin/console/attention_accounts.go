package console

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"net/url"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// minFoldedAccounts is the number of accounts with the same cause from which they share one item.
const minFoldedAccounts = 3

// partlyCachedState is the state filter for healthy accounts with a kind or namespace that cannot be cached.
const partlyCachedState = "partly_cached"

// accountAttention returns one section for each state of accounts that needs attention. A section selects its accounts
// with the same filter as the list that it links to.
func accountAttention(all []*adminv1.Account, loadError string) (sections attention) {
	for _, c := range []struct{ state, noun string }{
		{string(accounthealth.Disconnected), "disconnected account"},
		{string(accounthealth.Degraded), "degraded account"},
		{partlyCachedState, "partly cached account"},
		{string(accounthealth.Paused), "paused account"},
		{string(accounthealth.Frozen), "frozen account"},
	} {
		accounts := slices.DeleteFunc(slices.Clone(all),
			func(a *adminv1.Account) bool { return !matchesState(a, c.state) })
		sections = append(sections, attentionSection{ID: c.state + "-accounts", Noun: c.noun, Count: len(accounts),
			ListURL: pagePath("accounts") + "?state=" + c.state, Items: foldAccounts(accounts, c.state)})
	}
	sections[0].Warning = loadWarning("accounts", loadError)
	return sections
}

// foldAccounts returns the items for accounts in one state. Common causes come first, and then the newest problems.
func foldAccounts(accounts []*adminv1.Account, state string) (items []attentionItem) {
	byCause := map[string][]*adminv1.Account{}
	for _, a := range accounts {
		cause := accountCause(a)
		byCause[cause] = append(byCause[cause], a)
	}
	for cause, list := range byCause {
		if len(list) < minFoldedAccounts {
			for _, a := range list {
				items = append(items, accountItem(a))
			}
			continue
		}
		names := make([]string, len(list))
		for i, a := range list {
			names[i] = a.GetName()
		}
		item := accountItem(list[0])
		item.Key, item.Count, item.Since = "cause "+cause, len(list), nil
		item.Title = pluralize(len(list), "account") + " like " + list[0].GetName()
		item.Subtitle = abbreviateList(names)
		item.URL = pagePath("accounts") + "?" + url.Values{"state": {state}, "cause": {cause}}.Encode()
		items = append(items, item)
	}
	slices.SortFunc(items, func(a, b attentionItem) int {
		return cmp.Or(b.Count-a.Count, b.Since.AsTime().Compare(a.Since.AsTime()), strings.Compare(a.Key, b.Key))
	})
	return items
}

func accountItem(a *adminv1.Account) attentionItem {
	status := healthStatus(ownHealth(a)) // Applications have their own section.
	item := attentionItem{Key: a.GetName(), Title: a.GetName(), URL: pagePath("accounts", a.GetName()),
		State: status.Label, CSSClass: status.CSSClass, Since: healthChangedAt(a), Findings: ownFindings(a)}
	item.Findings = item.Findings[:min(len(item.Findings), 2)] // The account's page has the rest.
	return item
}

// accountCause returns a key that is equal for accounts whose first finding has the same cause. The text of a finding
// is no such key, because it can name the agent or the API server.
func accountCause(a *adminv1.Account) string {
	key := a.GetState()
	if accounthealth.ForAccount(a) == accounthealth.Frozen {
		key = a.GetFreeze().GetReason() + a.GetFreeze().GetUntil().AsTime().String()
	} else if findings := ownFindings(a); len(findings) > 0 {
		key += findings[0].GetCheck() + findings[0].GetReasonCode()
	}
	sum := sha256.Sum256([]byte(key))
	return hex.EncodeToString(sum[:4])
}

// statusPill is a state's display text and the CSS class that colors it.
type statusPill struct{ Label, CSSClass string }

// healthStatus returns a value of healthFilters for display.
func healthStatus(state string) statusPill {
	switch state {
	case unhealthyApplicationsState:
		return statusPill{stateLabel(state), "bad"}
	case partlyCachedState:
		return statusPill{stateLabel(state), "fair"}
	}
	health := accounthealth.Health(state)
	return statusPill{health.String(), healthColor(health)}
}

// accountStatuses returns an account's health for display, the most severe first. No health value hides a freeze.
func accountStatuses(a *adminv1.Account) (statuses []statusPill) {
	states := healthStates(a)
	if frozen := string(accounthealth.Frozen); a.GetFreeze() != nil && !slices.Contains(states, frozen) {
		states = append(states, frozen)
	}
	for _, state := range states {
		statuses = append(statuses, healthStatus(state))
	}
	return statuses
}

func isPartlyCached(a *adminv1.Account) bool {
	return accounthealth.ForAccount(a) == accounthealth.Healthy && len(a.GetListFailures()) > 0
}
