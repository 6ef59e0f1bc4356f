package accounts_test

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/decision"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestRegistry_RepairsRestoredRow(t *testing.T) {
	t.Parallel()
	d, ctx := storetest.Migrated(t), t.Context()
	serving, other := startRegistry(t, d, "serving", nil), startRegistry(t, d, "other", nil)
	setVersion := func(name, version string) {
		must.NoError(t, serving.SetFacts(ctx, &linkv1.Facts{Account: name, ServerVersion: version}))
	}
	expectVersion := func(r *accounts.Registry, name, version string) {
		must.NoError(t, r.Refresh(ctx))
		if a, _ := r.Get(name); a.Facts.GetServerVersion() != version || len(a.Declaration.GetKinds()) != 1 {
			t.Errorf("got declaration {%v} and facts {%v}, want one kind and %s", a.Declaration, a.Facts, version)
		}
	}

	for name, repeat := range map[string]func(string){
		"declaration": func(name string) { declare(t, serving, prefixScope{""}, name) },
		"facts":       func(name string) { setVersion(name, "v1") },
	} {
		declare(t, serving, prefixScope{""}, name)
		// The clock of the original database is ahead.
		d.Exec(t, "UPDATE fairlead_account SET revision = revision + ? WHERE name = ?", time.Hour.Milliseconds(), name)
		setVersion(name, "v1")
		expectVersion(other, name, "v1")
		serving.TakeChangedNames()

		d.Exec(t, "UPDATE fairlead_account SET revision = 1, declaration = '{}', facts = '{}' WHERE name = ?", name)
		d.Exec(t, `INSERT INTO fairlead_change (nonce, created, changed) VALUES (1, 1, '{"account":["*"]}')`)
		expectVersion(serving, name, "v1")
		if !slices.Contains(serving.TakeChangedNames(), name) {
			t.Errorf("the session of %q is not checked again", name)
		}

		repeat(name)
		if serving.NeedsRepair(name) {
			t.Errorf("the session of %q would declare it forever", name)
		}
		expectVersion(startRegistry(t, d, "after-"+name, nil), name, "v1")
		setVersion(name, "v2")
		expectVersion(other, name, "v2")
	}
}

func TestRegistry_RepairsRestoredRowBeforePoll(t *testing.T) {
	t.Parallel()
	d, ctx := storetest.Migrated(t), t.Context()
	serving := startRegistry(t, d, "serving", nil)
	restricted := func(name, environment string) []*linkv1.Account {
		return []*linkv1.Account{{Name: name, Environment: environment, RequiredGroupMembership: []string{"admins"}}}
	}

	for name, write := range map[string]func(name string) error{
		"facts": func(name string) error {
			return serving.SetFacts(ctx, &linkv1.Facts{Account: name, ServerVersion: "v1", Namespaces: []string{"new"}})
		},
		"declaration": func(name string) error {
			_, err := serving.Declare(ctx, testAgent, prefixScope{""}, nil, restricted(name, "new"))
			return err
		},
		"approval": func(name string) error {
			_, err := serving.AllowClusterMove(ctx, name, "new")
			return err
		},
	} {
		_, err := serving.Declare(ctx, testAgent, prefixScope{""}, nil, restricted(name, ""))
		must.NoError(t, err)
		must.NoError(t, serving.SetFacts(ctx, &linkv1.Facts{Account: name, ServerVersion: "v1"}))
		must.NoError(t, serving.Refresh(ctx))

		// Without an entry in the change log, no poll notices the restore.
		d.Exec(t, "UPDATE fairlead_account SET revision = 1, declaration = '{}', facts = '{}' WHERE name = ?", name)
		must.NoError(t, write(name))

		for _, r := range []*accounts.Registry{serving, startRegistry(t, d, "after-"+name, nil)} {
			a, _ := r.Get(name)
			if len(a.Declaration.GetRequiredGroupMembership()) != 1 || a.Facts.GetServerVersion() != "v1" {
				t.Errorf("%s: got the restored declaration {%v} or facts {%v}", name, a.Declaration, a.Facts)
			}
		}
		if d.CountRows(t, "fairlead_account", "name = '"+name+"' AND CONCAT(declaration, facts) LIKE '%new%'") != 1 {
			t.Errorf("%s: the write was not stored", name)
		}
	}
}

// hookedDefinitions has no dynamic accounts, and calls onDescribe when the checks of a declaration begin.
type hookedDefinitions struct {
	definedAccounts

	onDescribe func()
}

func (h hookedDefinitions) Describe(string) (decision.DynamicAccount, error) {
	h.onDescribe()
	return decision.DynamicAccount{}, nil
}

// testRestoredFacts reverts only the facts during a declaration, so that only the revision reveals the restore.
func testRestoredFacts(t *testing.T, d *storetest.DB) {
	ctx, owner := t.Context(), agentWithKey("owner")
	r := newIdleRegistry(t, d, "b", newReplacementPolicy(time.Hour).options())
	for name, isPolled := range map[string]bool{"polled": true, "unnoticed": false} {
		declare(t, r, owner, name)
		must.NoError(t, r.SetFacts(ctx, &linkv1.Facts{Account: name, ServerVersion: "v1"}))
		restore := sync.OnceFunc(func() {
			d.ExecAndLog(t, "UPDATE fairlead_account SET revision = 1, facts = '{}' WHERE name = ?", name)
			if isPolled {
				must.NoError(t, r.Refresh(ctx))
			}
		})

		changed := &linkv1.Account{Name: name, Environment: "new"}
		if !isAccepted(t, r, owner, hookedDefinitions{onDescribe: restore}, changed) {
			t.Errorf("%s: the declaration was rejected", name)
		}
		const isCurrent = "name = ? AND facts LIKE '%v1%' AND declaration LIKE '%new%'"
		if d.CountRows(t, "fairlead_account", isCurrent, name) != 1 {
			t.Errorf("%s: the row lacks the latest facts or declaration", name)
		}
	}
}
