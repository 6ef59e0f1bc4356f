package builtin

import (
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestCombinePolls(t *testing.T) {
	const (
		first  = "prod/KubernetesCoreCachingAgent[1/2]"
		second = "prod/KubernetesCoreCachingAgent[2/2]"
		custom = "prod/KubernetesUnregisteredCustomResourceCachingAgent[1/2]"
	)
	type polls = map[string]PollStatus
	report := func(owner Owner, p polls) Report {
		account := Account{Name: "prod", Provider: kubernetes, Owner: owner, Polls: p}
		return Report{Host: "a", ReportsPolls: true, Accounts: []Account{account}}
	}
	caching := func(one, two PollStatus) Report {
		return report(OwnerBuiltIn, polls{first: one, second: two, custom: PollPending})
	}
	readOnly := report(OwnerBuiltIn, polls{})
	onlyCustom := report(OwnerBuiltIn, polls{first: PollPending, custom: PollSucceeded})
	idle := caching(PollPending, PollPending)
	old := Report{Host: "a"}

	for name, c := range map[string]struct {
		reports []Report
		want    PollStatus
	}{
		"all core agents":   {[]Report{readOnly, caching(PollSucceeded, PollSucceeded)}, PollSucceeded},
		"one lost agent":    {[]Report{readOnly, caching(PollSucceeded, PollPending)}, PollPending},
		"only custom kinds": {[]Report{onlyCustom}, PollPending},
		"two shards": {[]Report{caching(PollSucceeded, PollFailed), caching(PollPending, PollSucceeded)},
			PollSucceeded},
		"a failed poll":         {[]Report{caching(PollSucceeded, PollFailed), idle}, PollFailed},
		"no caching":            {[]Report{readOnly}, PollDisabled},
		"deleted account":       {[]Report{{Host: "a", ReportsPolls: true}}, PollDisabled},
		"no answer yet":         {[]Report{readOnly, report(OwnerBuiltIn, nil)}, PollPending},
		"the agent's polls":     {[]Report{report(OwnerAgent, polls{first: PollSucceeded})}, PollPending},
		"no report":             {nil, PollUnknown},
		"old plugin may poll":   {[]Report{old, idle}, PollUnknown},
		"new plugin has polled": {[]Report{old, caching(PollSucceeded, PollSucceeded)}, PollSucceeded},
	} {
		var replicas []replica
		for _, r := range c.reports {
			text, err := r.encode()
			must.NoError(t, err)
			stored, err := decodeReport(text)
			must.NoError(t, err)
			replicas = append(replicas, replica{Report: stored})
		}
		if got := combinePolls(replicas, "prod"); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
