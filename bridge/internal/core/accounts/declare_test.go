package accounts_test

import (
	"context"
	"errors"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/inheritance"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func testFailedLookups(t *testing.T, d *storetest.DB) {
	for name, c := range map[string]struct {
		opts       accounts.Options
		agent      sharedTokenAgent
		definition accounts.DynamicAccounts
	}{
		"shop-groups": {agent: managerAgent, opts: accounts.Options{
			LoadGroups: func(context.Context) ([]groupspec.Spec, error) { return nil, io.EOF }}},
		"group-name": {agent: operatorAgent, opts: accounts.Options{
			FindGroup: func(context.Context, string) (string, error) { return "", io.EOF }}},
		"definition": {agent: agentWithKey("edge"), opts: newReplacementPolicy(time.Hour).options(),
			definition: definedAccounts{describeErr: io.EOF}},
	} {
		r := newIdleRegistry(t, d, "b", c.opts)
		verdicts, err := r.Declare(t.Context(), testAgent, c.agent, c.definition, []*linkv1.Account{{Name: name}})
		if len(verdicts) > 0 || !errors.Is(err, io.EOF) || r.Has(name) {
			t.Errorf("%s: got %v, %v, want only the error", name, verdicts, err)
		}
	}
}

func testVerdictSettings(t *testing.T, d *storetest.DB) {
	for _, isEnabled := range []bool{false, true} {
		r := newIdleRegistry(t, d, "b", accounts.Options{Polling: isEnabled})
		verdicts, err := r.Declare(t.Context(), testAgent, operatorAgent, nil,
			[]*linkv1.Account{{Name: "prod", Cluster: clusterNamed("a")}})
		must.NoError(t, err)
		if bound := verdicts[0].GetSettings().GetBoundCluster(); !slices.Equal(bound, clusterNamed("a")) {
			t.Errorf("the agent is bound to %q", bound)
		}
		policy := verdicts[0].GetCache()
		cachesNothing := len(policy.GetKinds()) > 0 && slices.Equal(policy.GetKinds(), policy.GetOmitKinds())
		if cachesNothing != isEnabled {
			t.Errorf("polling: %t, but the agent caches {%v}", isEnabled, policy)
		}
	}
}

// In testDefinedName, the policy's delay has passed, so only the definition protects the name.
func testDefinedName(t *testing.T, d *storetest.DB) {
	r := newIdleRegistry(t, d, "b", newReplacementPolicy(time.Nanosecond).options())
	r.SkipExpiryWarmup()
	mustDeclare(t, r, agentWithKey("hub"), &linkv1.Account{Name: "prod", Cluster: clusterNamed("a"), Dynamic: 1})
	_, err := r.AllowClusterMove(t.Context(), "prod", "uid:b")
	must.NoError(t, err)
	for _, cluster := range []string{"a", "b", "c"} {
		declaration := &linkv1.Account{Name: "prod", Cluster: clusterNamed(cluster)}
		if isAccepted(t, r, agentWithKey("edge"), definedAccounts{}, declaration) {
			t.Fatalf("an agent in cluster %s took over a dynamic account", cluster)
		}
	}
}

func testArmoryPause(t *testing.T, d *storetest.DB) {
	isPluginActive, ctx, s := false, t.Context(), d.Open(t)
	r := newIdleRegistry(t, d, "b", accounts.Options{IsPluginActive: func() bool { return isPluginActive }})
	d.Exec(t, "CREATE TABLE kubesvc_accounts (name varchar(90))")
	d.Exec(t, "INSERT INTO kubesvc_accounts VALUES ('dropped'), ('served'), ('paused'), ('later')")
	expectPaused := func(want ...string) {
		t.Helper()
		must.NoError(t, r.ResumeArmoryPausedAccounts(ctx))
		for _, name := range accountNames(r) {
			_, _, err := s.Attach(ctx, name, "i", 0)
			isPaused := slices.Contains(want, name)
			if errors.Is(err, store.ErrCachingPaused) != isPaused || (r.PauseReason(name) != "") != isPaused {
				t.Errorf("%s: got %v and %q, want paused: %t", name, err, r.PauseReason(name), isPaused)
			}
		}
	}

	declare(t, r, operatorAgent, "dropped", "served", "paused", "unrelated")
	expectPaused("dropped", "served", "paused")
	_, err := r.Pause(ctx, "paused")
	must.NoError(t, err)
	d.Exec(t, "DELETE FROM kubesvc_accounts WHERE name = 'dropped'")
	expectPaused("served", "paused")

	isPluginActive = true
	expectPaused("paused")
	declare(t, r, operatorAgent, "later")
	if reason := r.PauseReason("later"); reason != "" {
		t.Errorf("an account is paused although the Armory plugin is disabled: %s", reason)
	}
}

func TestRetention_KeepsInheritedLimits(t *testing.T) {
	t.Parallel()
	r := newIdleRegistry(t, storetest.Migrated(t), "b", accounts.Options{DisconnectedRetention: time.Hour})
	for name, c := range map[string]struct {
		inherited *linkv1.Account
		want      time.Duration
	}{
		"roles":       {&linkv1.Account{RequiredGroupMembership: []string{"ops"}}, 0},
		"namespaces":  {&linkv1.Account{Namespaces: []string{"shop"}}, 0},
		"environment": {&linkv1.Account{Environment: "production"}, time.Hour},
		"new":         {nil, time.Hour},
	} {
		mustDeclare(t, r, operatorAgent,
			&linkv1.Account{Name: name, UnsetSettings: inheritance.Names(), Inherited: c.inherited})
		if got := r.Retention(name); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}
