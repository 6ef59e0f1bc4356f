package accountcmd

import (
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/internal/glob"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// accountFilter selects accounts by name, state and labels. An account must match all three.
type accountFilter struct {
	namePatterns, states []string
	selector             labels.Selector
}

func newAccountFilter(patterns, states []string, selector string) (*accountFilter, error) {
	f := &accountFilter{namePatterns: patterns}
	for _, state := range states {
		lower := strings.ToLower(strings.TrimSpace(state))
		if !slices.Contains(StateFilterValues(), lower) {
			return nil, cmdutil.UsageErrorf("--state: unknown state %q; valid states are %s", state, strings.Join(StateFilterValues(), ", "))
		}
		f.states = append(f.states, lower)
	}
	var err error
	if f.selector, err = labels.Parse(selector); err != nil {
		return nil, cmdutil.UsageErrorf("--selector: invalid label selector %q: %v", selector, err)
	}
	return f, nil
}

// StateFilterValues returns the valid values of "account list --state". The health values come first, followed by the
// values of the admin API's state field.
func StateFilterValues() []string {
	var states []string
	for _, state := range slices.Concat(output.Names(accounthealth.All(), accounthealth.Health.String),
		[]string{"connected", "stale", "paused", "released", "refused"}, DynamicAccountStates()) {
		if state = strings.ToLower(state); !slices.Contains(states, state) {
			states = append(states, state)
		}
	}
	return states
}

func DynamicAccountStates() []string {
	return append([]string{"ACTIVE", "INACTIVE", "FAILED", "DELETE_FAILED"}, pendingStates...)
}

func (f *accountFilter) isEmpty() bool {
	return len(f.namePatterns)+len(f.states) == 0 && f.selector.Empty()
}

func (f *accountFilter) matches(a *adminv1.Account) bool {
	hasState := func(state string) bool {
		if state == "frozen" {
			return a.GetFreeze() != nil // A frozen account can have a more severe health than Frozen.
		}
		return state == a.GetState() || state == a.GetHealth()
	}
	return (len(f.namePatterns) == 0 || glob.MatchAny(f.namePatterns, a.GetName())) &&
		(len(f.states) == 0 || slices.ContainsFunc(f.states, hasState)) &&
		f.selector.Matches(labels.Set(a.GetLabels()))
}

// apply returns the accounts that match the filter.
func (f *accountFilter) apply(accounts []*adminv1.Account) []*adminv1.Account {
	return slices.DeleteFunc(slices.Clone(accounts), func(a *adminv1.Account) bool { return !f.matches(a) })
}
