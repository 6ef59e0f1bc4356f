package capacity

import (
	"maps"
	"slices"
	"time"
)

const (
	// maxWaitingAgents limits a Waitlist. One entry is enough for the check, and the other agents keep retrying.
	maxWaitingAgents = 100
	// searchPeriod is how long a returning agent may take to reach the bridge that has kept its room.
	searchPeriod = 30 * time.Second
	// retryTimeout exceeds the default maximum backoff of an agent.
	retryTimeout = 3 * time.Minute
)

// AccountState is the state of a rejected agent's account on all bridges.
type AccountState struct {
	Exists     bool
	SessionIDs []string
}

type waitingAgent struct {
	Agent

	// account is the state at the first rejection.
	account         AccountState
	firstAt, lastAt time.Time
}

// Waitlist holds the agents for which no bridge had room.
type Waitlist map[AgentKey]waitingAgent

// Add records a rejection.
func (l Waitlist) Add(agent Agent, account AccountState, now time.Time) {
	w, isListed := l[agent.Key]
	if !isListed && len(l) >= maxWaitingAgents {
		return
	}
	if !isListed {
		w = waitingAgent{account: account, firstAt: now}
	}
	w.Agent = agent
	w.lastAt = now
	l[agent.Key] = w
}

// Prune drops the agents that have connected, have been removed, or would now be admitted by one of the bridges.
func (l Waitlist) Prune(now time.Time, bridges []Report, stateOf func(account string) AccountState) {
	maps.DeleteFunc(l, func(key AgentKey, w waitingAgent) bool {
		if HasRoom(bridges, w.Load()) {
			return true
		}
		if key.Account == "" { // Its retries are the only evidence that such an agent still waits.
			return now.Sub(w.lastAt) > retryTimeout
		}

		current := stateOf(key.Account)
		if w.account.Exists && !current.Exists {
			return true
		}
		isNew := func(id string) bool { return !slices.Contains(w.account.SessionIDs, id) }
		return slices.ContainsFunc(current.SessionIDs, isNew)
	})
}

// Rejected returns the load of the largest agent that cannot connect, or zero if there is none.
func (l Waitlist) Rejected() (largest Load) {
	for key, w := range l {
		mayBeReturning := w.account.Exists || key.Account == ""
		if mayBeReturning && w.lastAt.Sub(w.firstAt) < searchPeriod {
			continue
		}
		if w.Accounts >= largest.Accounts {
			largest = w.Load()
		}
	}
	return largest
}
