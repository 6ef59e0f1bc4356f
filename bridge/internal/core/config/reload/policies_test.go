package reload

import (
	"testing"
	"time"

	"k8s.io/utils/ptr"
)

func TestForAccount_LifeCycleComesFromFirstPolicyThatSetsIt(t *testing.T) {
	w, _ := newTestWatcher(t, `
accounts.policies:
- {accounts: ["*"], logLevel: debug}
- {accounts: [edge-kept], removeAfter: 0s}
- {accounts: [edge-unbound], replaceAfter: 0s}
- {accounts: ["edge-*"], replaceAfter: 5m, removeAfter: 24h}
`)
	const unset = -time.Second
	type lifeCycle struct{ replaceAfter, removeAfter time.Duration }
	for name, want := range map[string]lifeCycle{
		"edge-2":       {5 * time.Minute, 24 * time.Hour},
		"edge-*":       {5 * time.Minute, 24 * time.Hour}, // This is how a token's pattern is checked.
		"edge-kept":    {5 * time.Minute, 0},
		"edge-unbound": {0, 24 * time.Hour},
		"prod":         {0, unset},
	} {
		policy := w.policies.ForAccount(name)
		if got := (lifeCycle{policy.ReplaceAfter, ptr.Deref(policy.RemoveAfter, unset)}); got != want {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
}
