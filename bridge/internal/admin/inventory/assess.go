package inventory

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/readiness"
	"github.com/fairlead/fairlead/internal/health"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Health is the health of a resource or an application. The worst value is the lowest.
type Health uint8

const (
	// Failed means that Kubernetes reported a failure, or that a fail-after limit has expired.
	Failed Health = iota
	// Degraded means that a resource is not healthy, and that waiting is unlikely to help.
	Degraded
	// Progressing means that a resource is not healthy yet.
	Progressing
	// Stale means that the cached data may be outdated.
	Stale
	// Unknown applies only to applications that have no workloads or are not completely indexed, and to the CronJobs of
	// a partial account.
	Unknown
	// Healthy means that a resource has reached the state that its spec describes.
	Healthy
)

// String returns the name that the admin API uses.
func (h Health) String() string {
	return [...]string{"failed", "degraded", "progressing", "stale", "unknown", "healthy"}[h]
}

// IsUnhealthy reports whether h needs attention.
func (h Health) IsUnhealthy() bool { return h <= Degraded }

// Counts holds a count for each Health.
type Counts [Healthy + 1]int

const (
	// progressTimeout is how long a resource can be Progressing without a change before it is Degraded. It equals
	// the default progress deadline of a Deployment.
	progressTimeout = 10 * time.Minute
	// accountTTL is how long an indexed account is trusted without a comparison with the cache.
	accountTTL = 10 * time.Minute
)

const outdatedReason = "the bridge has not refreshed its index of the account"

// Staleness says which of an account's cached rows may be outdated. The zero value means none.
type Staleness struct {
	// Reason applies to all rows, such as "the account is disconnected".
	Reason       string
	ListFailures []*linkv1.ListFailure
}

// Assessor decides the health of resources. The result depends on the time and on the state of accounts, so the index
// does not store it.
type Assessor struct {
	Now time.Time
	// Staleness may be nil.
	Staleness func(account string) Staleness
	Policy    readiness.PolicyFunc
}

// Account holds the resources of one account.
type Account struct {
	Name string
	// CheckedAt is when the resources were last compared with the cache.
	CheckedAt time.Time
	// IsPartial is true if some of the cached resources are missing. The index has no partial accounts.
	IsPartial bool
	table     *table
}

// NewAccount returns an account with resources that were just read from the cache.
func NewAccount(name string, resources []Resource) Account {
	return Account{Name: name, CheckedAt: time.Now(), table: newTable(slices.Clone(resources))}
}

// With returns a copy of the account that has a newer state of one resource.
func (a Account) With(r Resource) Account {
	resources := append(make([]Resource, 0, 1+len(a.table.records)), r)
	for i := range a.table.records {
		resources = append(resources, a.table.resource(int32(i)))
	}
	a.table = newTable(resources)
	return a
}

// Item is a resource with its health. Its Application is that of its topmost owner, and empty for a standalone pod
// whose application has no workloads in the account.
type Item struct {
	Resource
	Account string
	Health  Health
	Reason  string
}

// AssessedAccount is an account with the state that decides the health of its resources.
type AssessedAccount struct {
	Account
	now       time.Time
	staleness Staleness
	policy    readiness.PolicyFunc
}

// Assess returns the account with its current state.
func (s Assessor) Assess(a Account) *AssessedAccount {
	assessed := &AssessedAccount{Account: a, now: s.Now, policy: s.Policy}
	if s.Staleness != nil {
		assessed.staleness = s.Staleness(a.Name)
	}
	if assessed.staleness.Reason == "" && s.isExpired(a) {
		assessed.staleness.Reason = outdatedReason
	}
	return assessed
}

func (s Assessor) isExpired(a Account) bool { return s.Now.Sub(a.CheckedAt) > accountTTL }

// CountOutdated counts the accounts that are stale only because the index has not refreshed them. Nothing else reports
// a problem with such an account, unlike a disconnected one, so a result that includes it is incomplete.
func (s Assessor) CountOutdated(accounts []Account) (n int) {
	for _, a := range accounts {
		if s.isExpired(a) && s.Assess(a).staleness.Reason == outdatedReason {
			n++
		}
	}
	return n
}

// Find returns a resource, and reports whether the account has it.
func (a *AssessedAccount) Find(key cats.Key) (Item, bool) {
	i := a.table.find(key)
	if i == none {
		return Item{}, false
	}
	return a.item(i), true
}

// Dependents returns the resources that a resource controls directly or indirectly, the least healthy first. It omits
// ReplicaSets that were scaled down.
func (a *AssessedAccount) Dependents(key cats.Key, limit int) Matches {
	found, target := newRanking(limit), a.table.find(key)
	for i := range a.table.records {
		r := &a.table.records[i]
		for owner := r.owner; owner != none && !r.has(flagScaledDown); owner = a.table.records[owner].owner {
			if owner == target {
				found.add(a, int32(i))
			}
		}
	}
	return found.matches()
}

func (a *AssessedAccount) item(i int32) Item {
	item := Item{Resource: a.table.resource(i), Account: a.Name, Health: a.health(i), Reason: a.cachedReason(i)}
	item.Application = a.table.text(a.table.records[a.table.root(i)].application)
	if a.table.isStandalonePod(&a.table.records[i]) && len(a.table.workloadsOf(item.Application)) == 0 {
		item.Application = ""
	}
	if item.Health == Stale {
		reason := a.staleReason(i) + "; last known state: " + a.cachedHealth(i).String()
		if item.Reason != "" {
			reason += ", " + item.Reason
		}
		item.Reason = reason
	}
	if item.Health == Unknown {
		item.Reason = "the Jobs of this CronJob are not loaded"
	}
	return item
}

func (a *AssessedAccount) health(i int32) Health {
	if a.staleReason(i) != "" {
		return Stale
	}
	h := a.cachedHealth(i)
	if h == Healthy && a.IsPartial && a.table.records[i].kind() == kindCronJob {
		return Unknown
	}
	return h
}

func (a *AssessedAccount) staleReason(i int32) string {
	if a.staleness.Reason != "" {
		return a.staleness.Reason
	}
	r := &a.table.records[i]
	switch {
	case a.cannotList(r.kind(), r.namespace):
		return "the agent cannot list this kind in this namespace"
	case r.kind() != kindCronJob: // Other workloads have a status that summarizes their pods.
	case a.cannotList(kindJob, r.namespace):
		return "the agent cannot list Jobs in this namespace"
	case a.cannotList(kindPod, r.namespace) && a.cachedHealth(i) != Failed:
		return "the agent cannot list pods in this namespace"
	}
	return ""
}

func (a *AssessedAccount) cannotList(kind cats.Type, namespace textID) bool {
	return slices.ContainsFunc(a.staleness.ListFailures, func(f *linkv1.ListFailure) bool {
		return (f.GetType() == "" || f.GetType() == string(kind)) &&
			(f.GetNamespace() == "" || f.GetNamespace() == a.table.text(namespace))
	})
}

// unhealthyJob returns the Job that makes a CronJob unhealthy, or none. It considers the newest finished Job and all
// unfinished Jobs, so a running Job does not hide a failure, and a success does not hide a Job that is stuck.
func (a *AssessedAccount) unhealthyJob(r *record) int32 {
	if r.kind() != kindCronJob {
		return none
	}
	worst := r.cause
	for job := r.nextJob; job != none; job = a.table.records[job].nextJob {
		if worst == none || a.cachedHealth(job) < a.cachedHealth(worst) {
			worst = job
		}
	}
	if worst == none || !a.cachedHealth(worst).IsUnhealthy() {
		return none
	}
	return worst
}

// cachedHealth returns the health according to the cached rows.
func (a *AssessedAccount) cachedHealth(i int32) Health {
	r := &a.table.records[i]
	if job := a.unhealthyJob(r); job != none {
		return a.cachedHealth(job)
	}
	switch {
	case r.is(health.Failed) || a.failAfterSuffix(i) != "":
		return Failed
	case r.cause != none && a.isDegraded(&a.table.records[r.cause]), a.isDegraded(r):
		return Degraded
	case r.is(health.Healthy):
		return Healthy
	}
	return Progressing
}

// isDegraded reports whether a resource is blocked or overdue. A pause is intentional.
func (a *AssessedAccount) isDegraded(r *record) bool {
	return r.is(health.Progressing) &&
		(r.has(flagBlocked) || a.age(r) > progressTimeout && !r.isActiveJob() && !r.has(flagPaused))
}

// isActiveJob reports whether r is a Job that may take any time. Only its pods can be overdue.
func (r *record) isActiveJob() bool { return r.kind() == kindJob && !r.has(flagInactive) }

// age returns how long a resource has been in its state. The clock stops for a stale account, because its resources
// may have recovered.
func (a *AssessedAccount) age(r *record) time.Duration {
	if a.staleness.Reason != "" {
		return 0
	}
	return a.now.Sub(time.Unix(int64(r.since), 0))
}

// failAfterSuffix returns the end of the reason if a blocked pod has exceeded the fail-after limit, and otherwise "".
func (a *AssessedAccount) failAfterSuffix(i int32) string {
	r := &a.table.records[i]
	blocked := r
	if r.cause != none {
		blocked = &a.table.records[r.cause]
	}
	if !r.is(health.Progressing) || !blocked.has(flagBlocked) {
		return ""
	}
	annotation := cmp.Or(a.table.text(r.failAfter), a.table.text(a.table.records[a.table.root(i)].failAfter))
	isWaiting := blocked.kind() != kindPod // A workload that cannot create pods may be waiting for its quota.
	suffix, _ := a.policy.For(a.Name).CheckFailAfter(annotation, a.age(blocked), isWaiting)
	return suffix
}

// cachedReason explains the result of cachedHealth.
func (a *AssessedAccount) cachedReason(i int32) string {
	t, h := a.table, a.cachedHealth(i)
	if h == Healthy {
		return ""
	}
	r := &t.records[i]
	if job := a.unhealthyJob(r); job != none {
		return fmt.Sprintf("%s %q: %s", t.records[job].kind(), t.text(t.records[job].name), a.cachedReason(job))
	}
	reason := t.text(r.reason)
	if r.cause != none && r.kind() != kindCronJob {
		cause := &t.records[r.cause]
		if reason != "" {
			reason += "; "
		}
		reason += fmt.Sprintf("%s %q: %s", cause.kind(), t.text(cause.name), t.text(cause.reason))
		r = cause
	}
	if h == Degraded && !r.has(flagBlocked) {
		reason += fmt.Sprintf("; no progress for more than %.0f minutes", progressTimeout.Minutes())
	}
	return reason + a.failAfterSuffix(i)
}
