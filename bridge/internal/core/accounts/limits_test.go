package accounts_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/decision"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/limits"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestCheckName_LimitsLength(t *testing.T) {
	if problem := decision.CheckName(strings.Repeat("n", limits.AccountNameBytes)); problem != "" {
		t.Error(problem)
	}
	if problem := decision.CheckName(strings.Repeat("n", 10*limits.AccountNameBytes)); !strings.Contains(problem,
		"2530 bytes, maximum 253") {
		t.Errorf("%q", problem)
	}
}

func TestLimits_RejectOnlyAdditionalAccounts(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	metrics := prometheus.NewRegistry()
	limits := decision.Limits{MaxAccounts: 5, MaxAccountsPerIdentity: 3}
	r := startRegistryWithOptions(t, d, "one", accounts.Options{Limits: limits, Metrics: metrics})
	a, b := prefixScope{"a"}, prefixScope{"b"}
	expectRejected := func(reason, key string) {
		t.Helper()
		if !strings.Contains(reason, "raise "+key+" on every bridge") {
			t.Errorf("want a rejection that names %s, got %q", key, reason)
		}
	}
	expectAccepted := func(reasons []string) {
		t.Helper()
		if all := strings.Join(reasons, ""); all != "" {
			t.Error(all)
		}
	}
	verdicts := declare(t, r, a, "a1", "a2", "a3", "a4")
	expectAccepted(verdicts[:3])
	expectRejected(verdicts[3], "accounts.maximumPerIdentity")
	expectAccepted(declare(t, r, b, "b1", "b2"))
	expectRejected(declare(t, r, b, "b3")[0], "accounts.maximum")
	expectAccepted(declare(t, r, a, "a1", "a2", "a3"))

	// The owner of each account is stored, so another or a restarted bridge enforces the same limit.
	other := startRegistryWithOptions(t, d, "two", accounts.Options{Limits: decision.Limits{MaxAccountsPerIdentity: 3}})
	expectRejected(declare(t, other, a, "a4")[0], "accounts.maximumPerIdentity")
	expectAccepted(declare(t, other, b, "b3"))
	if _, _, err := other.Remove(t.Context(), "a1"); err != nil {
		t.Fatal(err)
	}
	expectAccepted(declare(t, other, a, "a4"))

	families, err := metrics.Gather()
	if err != nil {
		t.Fatal(err)
	}
	counted := map[string]float64{}
	for _, f := range families {
		if f.GetName() == "fairlead_bridge_accounts_over_limit_total" {
			for _, m := range f.GetMetric() {
				counted[m.GetLabel()[0].GetValue()] = m.GetCounter().GetValue()
			}
		}
	}
	if counted["accounts.maximumPerIdentity"] != 1 || counted["accounts.maximum"] != 1 ||
		counted["accounts.maximumBytes"] != 0 {
		t.Errorf("counted: %v", counted)
	}
}

func TestLimits_RejectOversizedDeclarations(t *testing.T) {
	t.Parallel()
	r := startRegistryWithOptions(t, storetest.Migrated(t),
		"one", accounts.Options{Limits: decision.Limits{MaxBytes: 5000, MaxBytesPerIdentity: 3000}})
	declareWithKinds := func(s prefixScope, name string, kinds int) string {
		t.Helper()
		d := &linkv1.Account{Name: name}
		for i := range kinds {
			d.Kinds = append(d.Kinds, fmt.Sprintf("%098d", i)) // 100 bytes each
		}
		verdicts, err := r.Declare(t.Context(), testAgent, s, nil, []*linkv1.Account{d})
		if err != nil {
			t.Fatal(err)
		}
		return verdicts[0].GetReason()
	}
	a, b := prefixScope{"a"}, prefixScope{"b"}
	for _, step := range []struct {
		identity prefixScope
		name     string
		kinds    int
		key      string // setting that rejects the step; "" if it is accepted
	}{
		{a, "a1", 20, ""},
		{a, "a2", 20, "accounts.maximumBytesPerIdentity"},
		{b, "b1", 25, ""},
		{b, "b2", 1, ""},
		{a, "a1", 29, "accounts.maximumBytes"},
		{a, "a1", 5, ""},
		{a, "a2", 15, ""},
	} {
		reason := declareWithKinds(step.identity, step.name, step.kinds)
		if step.key == "" && reason != "" || !strings.Contains(reason, step.key) {
			t.Errorf("%s with %d kinds: %q, want %q", step.name, step.kinds, reason, step.key)
		}
	}
}
