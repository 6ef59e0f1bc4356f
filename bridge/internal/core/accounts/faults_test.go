package accounts_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// failEachStatement fails each statement of call in turn, and expects an error. Each call has a new account name, which
// prepare receives first. A call that has failed must succeed when it is repeated.
func failEachStatement(t *testing.T, proxy *storetest.FaultProxy, prefix string, prepare func(name string),
	call func(name string) error) {
	t.Helper()
	const unsupportedStatement = 1235 // The store does not retry this MySQL error.
	for position := 1; ; position++ {
		name := fmt.Sprint(prefix, position)
		prepare(name)
		proxy.InjectFault(position, storetest.Fault{ErrorNumber: unsupportedStatement})
		err := call(name)
		statements := proxy.Statements()
		proxy.InjectFault(0, storetest.Fault{})
		if position > len(statements) {
			must.NoError(t, err)
			return
		}

		failed := statements[position-1]
		hasFallback := strings.Contains(failed, "FROM fairlead_change") // A digest replaces an unreadable log.
		if err == nil && !hasFallback {
			t.Errorf("%s: the call succeeded although %.100q failed", name, failed)
		}
		must.NoError(t, call(name))
	}
}

func testDeclarationFailures(t *testing.T, d *storetest.DB) {
	ctx, proxy, owner := t.Context(), d.NewFaultProxy(t), agentWithKey("owner")
	r := newIdleRegistry(t, proxy.DB, "b", newReplacementPolicy(time.Nanosecond).options())
	r.SkipExpiryWarmup()
	d.Exec(t, "CREATE TABLE kubesvc_accounts (name varchar(90))")
	account := func(name string) *linkv1.Account { return &linkv1.Account{Name: name, Cluster: clusterNamed("a")} }
	declareAsOwner := func(name string) error {
		verdicts, err := r.Declare(ctx, testAgent, owner, nil, []*linkv1.Account{account(name)})
		if err != nil && len(verdicts) > 0 {
			t.Errorf("%s: got the verdict {%v} despite %v", name, verdicts[0], err)
		}
		return err
	}

	for prefix, prepare := range map[string]func(name string){
		"armory-":   func(name string) { d.Exec(t, "INSERT INTO kubesvc_accounts VALUES (?)", name) },
		"replaced-": func(name string) { mustDeclare(t, r, agentWithKey("previous"), account(name)) },
		"restored-": func(name string) {
			mustDeclare(t, r, owner, account(name))
			d.ExecAndLog(t, "UPDATE fairlead_account SET revision = 1 WHERE name = ?", name)
			must.NoError(t, r.Refresh(ctx))
		},
	} {
		failEachStatement(t, proxy, prefix, prepare, declareAsOwner)
	}
}

func testArmoryResumeFailures(t *testing.T, d *storetest.DB) {
	proxy := d.NewFaultProxy(t)
	r := newIdleRegistry(t, proxy.DB, "b", accounts.Options{})
	d.Exec(t, "CREATE TABLE kubesvc_accounts (name varchar(90))")
	failEachStatement(t, proxy, "served-", func(name string) {
		d.Exec(t, "INSERT INTO kubesvc_accounts VALUES (?)", name)
		declare(t, r, operatorAgent, name)
	}, func(name string) error {
		err := r.ResumeArmoryPausedAccounts(t.Context())
		if r.PauseReason(name) == "" {
			t.Errorf("%s was resumed although the Armory Scale Agent serves it", name)
		}
		return err
	})
}

// declareContested declares an account, and then reports a built-in account with the same name.
func declareContested(t *testing.T, r *accounts.Registry, name string) {
	t.Helper()
	declare(t, r, operatorAgent, name)
	report := builtin.Report{Accounts: []builtin.Account{{Name: name, Provider: "kubernetes"}}}
	_, err := r.BuiltIn().Record(t.Context(), "clouddriver", report, nil)
	must.NoError(t, err)
}

func testContestedRemovalFailures(t *testing.T, d *storetest.DB) {
	proxy := d.NewFaultProxy(t)
	r := newIdleRegistry(t, proxy.DB, "b", accounts.Options{GroupNames: func() []string { return nil }})
	failEachStatement(t, proxy, "contested-", func(name string) { declareContested(t, r, name) },
		func(string) error { return r.RemoveContested(t.Context()) })
}
