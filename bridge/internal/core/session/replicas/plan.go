package replicas

import (
	"cmp"
	"hash/fnv"
	"maps"
	"slices"
	"strings"
)

// Account is one account and the agent processes that serve it.
type Account struct {
	Name string
	// ReplicaInstanceIDs are the instance IDs of the processes that currently serve the account.
	ReplicaInstanceIDs []string
	// HolderInstanceID is the process that attached the account last. It may have disconnected.
	HolderInstanceID string
	// ReservedForHolder is true while the account must not move, because its disconnected holder may still reconnect.
	ReservedForHolder bool
}

// sortedReplicas returns the distinct replicas in sorted order.
func (a Account) sortedReplicas() []string {
	return slices.Compact(slices.Sorted(slices.Values(a.ReplicaInstanceIDs)))
}

// groupKeySeparator joins instance IDs into the key of a replicaGroup.
const groupKeySeparator = "\x00"

// Move assigns the caching of an account to a process.
type Move struct {
	Account string
	// From is the current holder, or empty if the holder has disconnected.
	From, To string
}

// Plan returns the required moves, sorted by account name. canTakeOver reports whether a process has been connected
// long enough to take accounts from other processes.
func Plan(accounts []Account, canTakeOver func(instance string) bool) []Move {
	// A replica of a reserved account may receive that account when the reservation expires. Do not move other accounts
	// to such a replica now, because they might then have to move back.
	mayInherit := map[string]bool{}
	for _, a := range accounts {
		if a.ReservedForHolder {
			for _, r := range a.ReplicaInstanceIDs {
				mayInherit[r] = true
			}
		}
	}
	p := planner{accountCounts: map[string]int{}, groups: map[string]*replicaGroup{},
		canTakeOver: func(instance string) bool { return !mayInherit[instance] && canTakeOver(instance) }}
	vacant := map[string][]Account{}
	previousHolder := map[string]string{}
	for _, a := range accounts {
		if len(a.ReplicaInstanceIDs) == 0 || a.ReservedForHolder {
			continue
		}
		if slices.Contains(a.ReplicaInstanceIDs, a.HolderInstanceID) {
			previousHolder[a.Name] = a.HolderInstanceID
			p.assign(a, a.HolderInstanceID)
		} else {
			key := strings.Join(a.sortedReplicas(), groupKeySeparator)
			vacant[key] = append(vacant[key], a)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(vacant)) {
		p.assignAccountsWithoutHolder(vacant[key])
	}
	p.rebalance()
	var moves []Move
	for _, g := range p.groups {
		for to, held := range g.accountsByHolder {
			for _, name := range held {
				if previousHolder[name] != to {
					moves = append(moves, Move{Account: name, From: previousHolder[name], To: to})
				}
			}
		}
	}
	slices.SortFunc(moves, func(a, b Move) int { return cmp.Compare(a.Account, b.Account) })
	return moves
}

// planner holds the assignment of accounts to processes while Plan computes it.
type planner struct {
	accountCounts map[string]int
	groups        map[string]*replicaGroup
	canTakeOver   func(string) bool
}

// replicaGroup is a set of accounts that have the same replicas.
type replicaGroup struct {
	replicas         []string
	accountsByHolder map[string][]string
}

func (p *planner) assign(a Account, holder string) {
	replicas := a.sortedReplicas()
	key := strings.Join(replicas, groupKeySeparator)
	g := p.groups[key]
	if g == nil {
		g = &replicaGroup{replicas: replicas, accountsByHolder: map[string][]string{}}
		p.groups[key] = g
	}
	g.accountsByHolder[holder] = append(g.accountsByHolder[holder], a.Name)
	p.accountCounts[holder]++
}

// assignAccountsWithoutHolder distributes accounts that have no connected holder among their replicas, least loaded
// first. All accounts must have the same replicas.
//
// It first decides how many accounts each replica gets, and then which accounts. With this order, a plan that is
// computed after some of the moves have been applied contains exactly the remaining moves. Bridges that plan at
// different times therefore cannot overload a replica.
func (p *planner) assignAccountsWithoutHolder(vacant []Account) {
	replicas := vacant[0].sortedReplicas()
	quota := map[string]int{}
	for range vacant {
		leastLoaded := slices.MinFunc(replicas, func(x, y string) int {
			return cmp.Or(cmp.Compare(p.accountCounts[x]+quota[x], p.accountCounts[y]+quota[y]), cmp.Compare(x, y))
		})
		quota[leastLoaded]++
	}
	slices.SortFunc(vacant, func(a, b Account) int { return cmp.Compare(a.Name, b.Name) })
	for _, a := range vacant {
		to := slices.MaxFunc(slices.Sorted(maps.Keys(quota)), func(x, y string) int {
			return cmp.Compare(rendezvousScore(a.Name, x), rendezvousScore(a.Name, y))
		})
		p.assign(a, to)
		if quota[to]--; quota[to] == 0 {
			delete(quota, to)
		}
	}
}

// rebalance moves accounts until every replicaGroup is balanced. It terminates because each move brings the account
// counts of two replicas closer together.
func (p *planner) rebalance() {
	keys := slices.Sorted(maps.Keys(p.groups))
	for moved := true; moved; {
		moved = false
		for _, key := range keys {
			g := p.groups[key]
			if from, to := p.pickTransfer(g, g.countsByHolder()); from == "" ||
				p.accountCounts[from]-p.accountCounts[to] <= p.maxImbalance(g) {
				continue
			}
			p.rebalanceGroup(g)
			moved = true
		}
	}
}

// rebalanceGroup balances the accounts of one replicaGroup. It first decides how many accounts move between each pair
// of replicas, and then picks the accounts.
func (p *planner) rebalanceGroup(g *replicaGroup) {
	flow := map[[2]string]int{}
	counts := g.countsByHolder()
	for {
		from, to := p.pickTransfer(g, counts)
		if from == "" || p.accountCounts[from]-p.accountCounts[to] < 2 {
			break
		}
		flow[[2]string{from, to}]++
		p.accountCounts[from]--
		counts[from]--
		p.accountCounts[to]++
		counts[to]++
	}
	transfers := slices.SortedFunc(maps.Keys(flow), func(a, b [2]string) int { return slices.Compare(a[:], b[:]) })
	for _, transfer := range transfers {
		g.moveAccounts(transfer[0], transfer[1], flow[transfer])
	}
}

// pickTransfer returns the most loaded replica that holds an account of the group, and the least loaded replica that
// may receive one. from is empty if there is no such pair.
func (p *planner) pickTransfer(g *replicaGroup, counts map[string]int) (from, to string) {
	for _, r := range g.replicas {
		if counts[r] > 0 && (from == "" || p.accountCounts[r] > p.accountCounts[from]) {
			from = r
		}
		if p.canTakeOver(r) && (to == "" || p.accountCounts[r] < p.accountCounts[to]) {
			to = r
		}
	}
	if to == "" {
		return "", ""
	}
	return from, to
}

// maxImbalance returns by how many accounts two replicas of g may differ without a rebalance. Without this tolerance,
// every added or removed account and every brief disconnect would cause a move.
func (p *planner) maxImbalance(g *replicaGroup) int {
	sum := 0
	for _, r := range g.replicas {
		sum += p.accountCounts[r]
	}
	return max(1, sum/len(g.replicas)/20)
}

func (g *replicaGroup) countsByHolder() map[string]int {
	counts := map[string]int{}
	for r, held := range g.accountsByHolder {
		counts[r] = len(held)
	}
	return counts
}

// moveAccounts moves n accounts between two replicas. It picks the accounts with the highest rendezvous score for the
// receiver, so that every bridge picks the same accounts.
func (g *replicaGroup) moveAccounts(from, to string, n int) {
	held := g.accountsByHolder[from]
	weights := make(map[string]uint64, len(held))
	for _, name := range held {
		weights[name] = rendezvousScore(name, to)
	}
	slices.SortFunc(held, func(a, b string) int {
		return cmp.Or(cmp.Compare(weights[b], weights[a]), cmp.Compare(a, b))
	})
	g.accountsByHolder[to] = append(g.accountsByHolder[to], held[:n]...)
	g.accountsByHolder[from] = slices.Clone(held[n:])
}

// rendezvousScore returns the rendezvous hashing score of an account for a process.
func rendezvousScore(account, instance string) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(account + "\x00" + instance)) // Writing to a hash never fails.
	// The last input bytes barely affect FNV's high bits, so mix the hash.
	x := h.Sum64()
	x ^= x >> 33
	x *= 0xff51afd7ed558ccd
	return x ^ x>>33
}
