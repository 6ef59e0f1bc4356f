package config

import (
	"slices"
	"testing"
)

func TestLoad_DynamicAccountsOnlyIgnoresConfiguredAccounts(t *testing.T) {
	c := newFixture(t).mustLoad("kubernetes: {dynamicAccountsOnly: true, accounts: [{name: a, serviceAccount: true}]}")
	if len(c.Accounts)+len(c.Refused) > 0 {
		t.Errorf("got accounts %v and %v, want none", c.Accounts, c.Refused)
	}
	isWarning := func(n Note) bool { return n.Key == accountsPath && n.Warning }
	if !slices.ContainsFunc(c.Notes, isWarning) {
		t.Errorf("got notes %v, want a warning about the ignored accounts", c.Notes)
	}

	_, err := newFixture(t).load("dynamicAccountsEnabled: false\nkubernetes: {dynamicAccountsOnly: true}")
	if err == nil {
		t.Error("an agent that can serve no account was accepted")
	}
}
