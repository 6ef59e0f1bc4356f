package capacity

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// CheckName is the name of the check in "fairlead status" and "fairlead doctor".
const CheckName = "bridges-capacity"

const (
	// maxAgentsWithoutLimit is the load, in agents with one account, above which a bridge should have a memory limit.
	maxAgentsWithoutLimit = 1000
	// nearLimitPercent is the use from which the only bridge with agents is reported.
	nearLimitPercent = 90
)

// Check returns the most severe finding about the capacity of the live bridges, if there is one.
func Check(bridges []Report) []problem.Finding {
	emptyBridge := FindEmpty(bridges)
	bridges = Serving(bridges)
	slices.SortFunc(bridges, func(a, b Report) int { return strings.Compare(a.Bridge, b.Bridge) })

	for _, b := range bridges {
		if b.Rejected.Sessions > 0 && !HasRoom(bridges, b.Rejected) {
			return exhaustedFinding(bridges, b, emptyBridge)
		}
	}

	if i := slices.IndexFunc(bridges, func(b Report) bool { return b.IsUnknown }); i >= 0 {
		text := fmt.Sprintf("bridge %s has not reported its capacity", bridges[i].Bridge)
		return finding(problem.Skipped, reasoncode.Skipped, text, "")
	}

	failed, shortfall := worstFailure(bridges)
	if findings := checkMissingLimits(bridges); shortfall == 0 && len(findings) > 0 {
		return findings
	}
	if shortfall > 0 {
		text := fmt.Sprintf("if bridge %s fails, the other bridges have no room for %d of its %d agents",
			failed.Bridge, shortfall, failed.Open.Sessions)
		return finding(problem.Warning, reasoncode.NearLimit, text, recommend(bridges, totalLoad(bridges)))
	}
	if len(bridges) == 1 {
		return checkOnlyBridge(bridges[0])
	}
	return nil
}

func exhaustedFinding(bridges []Report, rejecting Report, emptyBridge string) []problem.Finding {
	total := totalLoad(bridges)
	for _, b := range bridges {
		total = total.Add(b.Reserved)
	}
	text := fmt.Sprintf("agents are being rejected because every bridge is full (%d admitted)", total.Sessions)

	// The number of rejected agents is unknown, so assume that every account without an agent is waiting.
	agentAccounts := max(rejecting.Rejected.Accounts, 1)
	waitingAccounts := max(rejecting.Limits.FleetAccounts-total.Accounts, agentAccounts)
	waiting := Load{Sessions: waitingAccounts / agentAccounts, Accounts: waitingAccounts}
	fix := recommend(bridges, total.Add(waiting))
	if emptyBridge != "" {
		text += fmt.Sprintf(", apart from bridge %s, which no agent has reached", emptyBridge)
		fix = fmt.Sprintf("add bridge %s to the agents' load balancer, or %s", emptyBridge, fix)
	}
	return finding(problem.Fault, reasoncode.CapacityExceeded, text, fix)
}

// checkMissingLimits warns about a bridge without a memory limit that has a large load, or would get one if another
// bridge failed. Such a bridge assumes no limit, because a guess could reject agents that its node has memory for.
func checkMissingLimits(bridges []Report) []problem.Finding {
	share := totalLoad(bridges).divide(max(len(bridges)-1, 1))
	threshold := Load{Sessions: maxAgentsWithoutLimit, Accounts: maxAgentsWithoutLimit}
	for _, b := range bridges {
		hasNoLimit := b.Limits.MemoryBytes == 0
		load := Load{Sessions: max(b.Open.Sessions, share.Sessions), Accounts: max(b.Open.Accounts, share.Accounts)}
		if !hasNoLimit || load.bytes() <= threshold.bytes() {
			continue
		}

		withGrowth := load.Add(load.divide(4))
		mebibytes := requiredMemory(withGrowth, b.Limits.FleetAccounts) >> 20
		text := fmt.Sprintf("bridge %s has no memory limit, so it accepts agents even if its node runs out of memory",
			b.Bridge)
		fix := fmt.Sprintf("give each bridge a memory limit of at least %d MiB, or set GOMEMLIMIT=%dMiB", mebibytes,
			mebibytes*8/10)
		return finding(problem.Warning, reasoncode.NearLimit, text, fix)
	}
	return nil
}

func checkOnlyBridge(b Report) []problem.Finding {
	limit := b.SessionLimit()
	if limit == 0 || b.Open.Sessions*100 < limit*nearLimitPercent {
		return nil
	}
	text := fmt.Sprintf("bridge %s has %d of at most %d agents, and no other bridge has any", b.Bridge,
		b.Open.Sessions, limit)
	withGrowth := b.Open.Add(b.Open.divide(4))
	return finding(problem.Warning, reasoncode.NearLimit, text, recommend([]Report{b}, withGrowth))
}

// worstFailure returns the bridge whose failure leaves the most agents without room, and the number of those agents.
func worstFailure(bridges []Report) (worst Report, shortfall int) {
	if len(bridges) < 2 {
		return Report{}, 0 // A single bridge is a choice about availability, which no amount of memory changes.
	}
	for _, failed := range bridges {
		remaining := failed.Open.Sessions
		for _, b := range bridges {
			if b.Bridge != failed.Bridge {
				remaining -= min(remaining, b.Limits.room(b.Open, failed.Open.average()))
			}
		}
		if remaining > shortfall {
			worst = failed
			shortfall = remaining
		}
	}
	return worst, shortfall
}

// recommend returns the limits, and the number of bridges, with which a load survives the failure of one bridge.
func recommend(bridges []Report, total Load) string {
	share := total.divide(max(len(bridges)-1, 1))
	var memoryBytes int64
	exceedsMaxSessions := false
	smallestLimit := Unlimited
	for _, b := range bridges {
		if share.bytes() > b.Limits.sessionBudget() {
			memoryBytes = requiredMemory(share, b.Limits.FleetAccounts)
		}
		if b.Limits.ExceedsMaxSessions(share.Sessions) {
			exceedsMaxSessions = true
		}
		smallestLimit = min(smallestLimit, b.Limits.room(Load{}, total.average()))
	}

	var changes []string
	if memoryBytes > 0 {
		changes = append(changes, fmt.Sprintf("the memory limit of each bridge to at least %d MiB", memoryBytes>>20))
	}
	if exceedsMaxSessions {
		changes = append(changes, fmt.Sprintf("agents.maximumSessions to at least %d", share.Sessions))
	}
	survivors := max(total.divide(max(smallestLimit, 1)).Sessions, len(bridges))
	addBridges := fmt.Sprintf("run %d bridges", survivors+1)
	if len(changes) == 0 {
		return addBridges
	}
	return "raise " + strings.Join(changes, " and ") + ", or " + addBridges
}

func totalLoad(bridges []Report) (total Load) {
	for _, b := range bridges {
		total = total.Add(b.Open)
	}
	return total
}

func finding(level problem.Level, code reasoncode.Code, text, fix string) []problem.Finding {
	return []problem.Finding{{Check: CheckName, Level: level, Code: code, Text: text, Fix: fix}}
}
