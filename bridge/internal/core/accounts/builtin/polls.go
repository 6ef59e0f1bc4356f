package builtin

import (
	"context"
	"maps"
	"slices"
	"strings"
)

// coreCachingAgent is part of the names of the caching agents that fill Spinnaker's views. Users often disable the
// caching agents of custom resources, so nothing waits for those.
const coreCachingAgent = "/KubernetesCoreCachingAgent["

// PollStatus describes the polls of a caching agent or of a built-in account. The values are stored.
type PollStatus string

// The first three statuses are those of a caching agent.
const (
	PollPending   PollStatus = "pending"
	PollFailed    PollStatus = "failed"
	PollSucceeded PollStatus = "succeeded"
	// PollDisabled means that no running replica caches the account.
	PollDisabled PollStatus = "disabled"
	// PollUnknown means that a replica does not report polls.
	PollUnknown PollStatus = "unknown"
)

// PollStatus returns whether the running replicas have polled a returning account.
func (x *Index) PollStatus(ctx context.Context, name string) (PollStatus, error) {
	replicas, err := x.replicas.read(ctx, 0)
	if err != nil {
		return "", err
	}
	return combinePolls(lastRunning(replicas), name), nil
}

func combinePolls(replicas []replica, name string) PollStatus {
	statuses := coreAgentStatuses(replicas, name)
	isPending := slices.Contains(statuses, PollPending)
	hasFailed := slices.Contains(statuses, PollFailed)
	isOld := func(r replica) bool { return !r.ReportsPolls }
	hasNotAnswered := func(r replica) bool {
		account := r.findKubernetesAccount(name)
		return account != nil && !account.hasBuiltInPolls()
	}

	switch {
	case len(statuses) > 0 && !isPending && !hasFailed:
		return PollSucceeded
	case len(replicas) == 0, slices.ContainsFunc(replicas, isOld):
		return PollUnknown
	case isPending, slices.ContainsFunc(replicas, hasNotAnswered):
		return PollPending
	case hasFailed:
		return PollFailed
	}
	return PollDisabled
}

// coreAgentStatuses returns the best status of each core caching agent, because each poll runs in only one replica.
func coreAgentStatuses(replicas []replica, name string) []PollStatus {
	rank := map[PollStatus]int{PollPending: 1, PollFailed: 2, PollSucceeded: 3}
	best := map[string]PollStatus{}
	for _, r := range replicas {
		account := r.findKubernetesAccount(name)
		if account == nil || !account.hasBuiltInPolls() {
			continue
		}
		for agent, status := range account.Polls {
			if strings.Contains(agent, coreCachingAgent) && rank[status] > rank[best[agent]] {
				best[agent] = status
			}
		}
	}
	return slices.Collect(maps.Values(best))
}

// hasBuiltInPolls reports whether Polls describes the built-in account. In polling mode, an agent's account has caching
// agents with the same names.
func (a Account) hasBuiltInPolls() bool { return a.Polls != nil && a.Owner == OwnerBuiltIn }
