package operations

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/problem"
	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	// blockedChangeTTL is how long a rejected change is reported. A later change can succeed through another bridge.
	blockedChangeTTL = 10 * time.Minute
	// maxBlockedAccounts limits the accounts that are remembered, and maxNamedAccounts those that a finding names.
	maxBlockedAccounts, maxNamedAccounts = 1000, 10
)

// blocker is a condition of a cluster that rejects valid changes while reads keep working.
type blocker struct {
	// pattern matches the API server's message, because its status is the same for an invalid manifest or a policy.
	// Only the match is shown, since the rest can quote a Secret.
	pattern *regexp.Regexp
	code    reasoncode.Code
	fix     string
}

var blockers = []*blocker{
	{regexp.MustCompile(`cannot (create|patch|update|delete) resource "[a-z0-9./-]{1,100}"`), reasoncode.Forbidden,
		"grant the agent the missing RBAC permission (Helm values rbac.level and rbac.extraRules)"},
	{regexp.MustCompile(`failed calling webhook "[a-z0-9.-]{1,253}"`), reasoncode.APIUnavailable,
		"restore the service of that admission webhook, or delete the webhook's configuration"},
	{regexp.MustCompile(`etcdserver: mvcc: database space exceeded`), reasoncode.ServerError,
		"compact and defragment the cluster's etcd, and disarm its NOSPACE alarm"},
	{regexp.MustCompile(`namespaces "(?P<namespace>[a-z0-9-]{1,63})" not found`), reasoncode.Missing,
		"create the namespace, or remove it from the account's namespaces"},
}

type blockedChange struct {
	*blocker

	message string
	at      time.Time
}

// blockedChanges remembers the accounts whose last change met a blocker. The zero value is ready to use.
type blockedChanges struct {
	mu        sync.Mutex
	byAccount map[string]blockedChange
}

// observe records an outcome. A dry run can reveal a blocker, but only a mutation proves that it is gone.
func (c *blockedChanges) observe(account string, isMutation bool, outcome *linkv1.Outcome) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if isMutation && outcome.GetState() == linkv1.Outcome_STATE_DONE && len(outcome.GetFailures()) == 0 {
		delete(c.byAccount, account)
	}
	for _, f := range outcome.GetFailures() {
		for _, b := range blockers {
			if match := b.pattern.FindString(f.GetMessage()); match != "" && len(c.byAccount) < maxBlockedAccounts {
				if c.byAccount == nil {
					c.byAccount = map[string]blockedChange{}
				}
				c.byAccount[account] = blockedChange{b, strings.Clone(match), time.Now()}
			}
		}
	}
}

// current forgets the expired changes, and returns a copy of the others.
func (c *blockedChanges) current() map[string]blockedChange {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.byAccount, func(_ string, b blockedChange) bool { return time.Since(b.at) > blockedChangeTTL })
	return maps.Clone(c.byAccount)
}

// Problems returns a warning for each condition that has recently blocked changes through this bridge. A missing
// namespace counts only if namespacesOf lists it for the account; otherwise the manifest is the likely cause.
func (h *History) Problems(namespacesOf func(account string) []string) (list []problem.Finding) {
	changes, accounts := h.blocked.current(), map[*blocker][]string{}
	for _, name := range slices.Sorted(maps.Keys(changes)) {
		c := changes[name]
		if i := c.pattern.SubexpIndex("namespace"); i < 0 ||
			slices.Contains(namespacesOf(name), c.pattern.FindStringSubmatch(c.message)[i]) {
			accounts[c.blocker] = append(accounts[c.blocker], name)
		}
	}
	for _, b := range blockers {
		names := accounts[b]
		if len(names) == 0 {
			continue
		}
		text := "account " + names[0] + ": the cluster rejected a recent change: " + changes[names[0]].message
		if len(names) > 1 {
			text += " (also affected: " + english.List(names[1:], maxNamedAccounts) + ")"
		}
		list = append(list, problem.Finding{Check: "accounts-writable", Level: problem.Warning, Code: b.code,
			Text: text, Fix: b.fix + "; then deploy again"})
	}
	return list
}
