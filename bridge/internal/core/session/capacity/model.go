package capacity

import "math"

// These constants are the memory model. Calibrate them with the hub benchmark.
const (
	// livePercent is the share of the container's limit for live data. Garbage may fill the container up to Go's soft
	// limit of 80%. The rest is for the kernel's sockets and the program's code.
	livePercent = 72
	// workingBytes is set aside for queues, connecting agents, scrapes and rollouts. A small bridge sets aside half of
	// its live data instead.
	workingBytes = 64 << 20
	// sessionBytes is the size of a session without accounts: stacks, transport and metrics.
	sessionBytes = 68 << 10
	// servedAccountBytes is what an account adds to its session.
	servedAccountBytes = 15 << 10
	// fleetAccountBytes is what every bridge holds for an account, wherever its agent is connected.
	fleetAccountBytes = 6 << 10
	// minSessionPercent is the share of live data that sessions get even if the bridge is too small for its fleet.
	minSessionPercent = 10
	// surgePercent is how far the replacements of connected agents may exceed the memory for sessions.
	surgePercent = 2
	// memoryStepBytes is the granularity of a recommended memory limit.
	memoryStepBytes = 64 << 20
)

// Unlimited is the room of a bridge without limits.
const Unlimited = math.MaxInt32

// Load is a number of sessions, and the total of the accounts that they declare.
type Load struct {
	Sessions int `json:"sessions"`
	Accounts int `json:"accounts"`
}

// Add returns the sum of two loads.
func (l Load) Add(other Load) Load {
	return Load{Sessions: l.Sessions + other.Sessions, Accounts: l.Accounts + other.Accounts}
}

func (l Load) subtract(other Load) Load {
	return Load{Sessions: l.Sessions - other.Sessions, Accounts: l.Accounts - other.Accounts}
}

// divide returns one of n equal parts, rounded up.
func (l Load) divide(n int) Load {
	return Load{Sessions: (l.Sessions + n - 1) / n, Accounts: (l.Accounts + n - 1) / n}
}

// average returns the load of an average session. Without sessions, it assumes one account.
func (l Load) average() Load {
	if l.Sessions <= 0 {
		return Load{Sessions: 1, Accounts: 1}
	}
	return Load{Sessions: 1, Accounts: (l.Accounts + l.Sessions/2) / l.Sessions}
}

func (l Load) bytes() int64 {
	return int64(l.Sessions)*sessionBytes + int64(l.Accounts)*servedAccountBytes
}

// Limits holds what determines the capacity of one bridge.
type Limits struct {
	// MemoryBytes is the container's memory limit, and MaxSessions is agents.maximumSessions. Zero means no limit.
	MemoryBytes int64 `json:"memoryBytes"`
	MaxSessions int   `json:"maxSessions"`
	// FleetAccounts is the number of accounts in the installation.
	FleetAccounts int `json:"fleetAccounts"`
}

// sessionBudget returns the bytes that sessions may use.
func (l Limits) sessionBudget() int64 {
	if l.MemoryBytes == 0 {
		return math.MaxInt64 / 2
	}
	live := l.MemoryBytes / 100 * livePercent
	remaining := live - min(workingBytes, live/2) - int64(l.FleetAccounts)*fleetAccountBytes
	return max(remaining, live/100*minSessionPercent)
}

// ExceedsMaxSessions reports whether agents.maximumSessions forbids a number of sessions.
func (l Limits) ExceedsMaxSessions(sessions int) bool {
	return l.MaxSessions > 0 && sessions > l.MaxSessions
}

// fits reports whether a bridge can hold a load. A single agent always fits, because a bridge that rejects every agent
// is of no use.
func (l Limits) fits(load Load) bool {
	if l.ExceedsMaxSessions(load.Sessions) {
		return false
	}
	return load.Sessions <= 1 || load.bytes() <= l.sessionBudget()
}

// allowsSurge reports whether a bridge with a load can also hold the replacement of a connected agent. The last
// replacement may cross the bound, because an agent that is larger than the surge could otherwise never be replaced.
func (l Limits) allowsSurge(load Load) bool {
	if l.ExceedsMaxSessions(load.Sessions + 1) {
		return false
	}
	return load.Sessions <= 1 || load.bytes() <= l.sessionBudget()/100*(100+surgePercent)
}

// room returns how many more agents of one size a bridge with a load can hold.
func (l Limits) room(load, agent Load) int {
	room := int(min((l.sessionBudget()-load.bytes())/agent.bytes(), Unlimited))
	if l.MaxSessions > 0 {
		room = min(room, l.MaxSessions-load.Sessions)
	}
	return max(room, 0)
}

// requiredMemory returns the smallest memory limit with which a bridge holds a load.
func requiredMemory(load Load, fleetAccounts int) int64 {
	limits := Limits{MemoryBytes: memoryStepBytes, FleetAccounts: fleetAccounts}
	for load.bytes() > limits.sessionBudget() {
		limits.MemoryBytes += memoryStepBytes
	}
	return limits.MemoryBytes
}
