package config_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/internal/glob"
)

func TestAccountPolicies_FirstMatchApplies(t *testing.T) {
	c, err := parseWithEnv(minimalConfig+`
accounts:
  policies:
  - {accounts: ["prod-*"], logLevel: debug, limits: {requestsPerSecond: 100, requestBurst: 7, maxConcurrentRequests: 20, maxConcurrentOperations: 8, inventoryRequestsPerSecond: 3, inventoryRequestBurst: 4}}
  - {accounts: ["*"], limits: {maxConcurrentOperations: 2}}
`, nil)
	if err != nil {
		t.Fatal(err)
	}
	want := config.AccountPolicy{
		Accounts: []string{"prod-*"},
		LogLevel: "debug",
		Limits: config.AccountLimits{RequestsPerSecond: 100, RequestBurst: 7, MaxConcurrentRequests: 20,
			MaxConcurrentOperations: 8, InventoryRequestsPerSecond: 3, InventoryRequestBurst: 4},
	}
	if got := c.Accounts.Policies.Of("prod-eu", glob.Match); got == nil || !reflect.DeepEqual(*got, want) {
		t.Errorf("%+v", got)
	}
	if got := c.Accounts.Policies.Of(
		"test",
		glob.Match,
	); got == nil || got.Limits.MaxConcurrentOperations != 2 ||
		got.LogLevel != "" {
		t.Errorf("%+v", got)
	}
	c, err = parseWithEnv(
		minimalConfig,
		map[string]string{"FAIRLEAD_ACCOUNTS_POLICIES": `[{"accounts": ["a"], "logLevel": "warn"}]`},
	)
	if err != nil || len(c.Accounts.Policies) != 1 || c.Accounts.Policies[0].LogLevel != "warn" {
		t.Error(c, err)
	}
}

func TestAccountPolicies_RejectsInvalidSettings(t *testing.T) {
	for policy, wants := range map[string][]string{
		`{logLevel: info}`:    {"at least one pattern"},
		`{accounts: ["a/b"]}`: {`pattern "a/b"`},
		`{accounts: ["*"], loglevl: info}`: {
			"fairlead-bridge.yml:12: accounts.policies[0].loglevl: unknown setting", "did you mean logLevel?"},
		`{accounts: ["*"], logLevel: trace}`:                      {`invalid value "trace": must be one of debug, info, warn, error`},
		`{accounts: ["*"], limits: {maxConcurrentOperations: 0}}`: {"maxConcurrentOperations: invalid value 0: must be between 1 and"},
		`{accounts: ["*"], limits: {requestsPerSecond: fast}}`:    {"expected a positive integer"},
		`{accounts: ["*"], limits: {requestPerSecond: 5}}`:        {"did you mean requestsPerSecond?"},
		`{accounts: ["*"], limits: {requestBurst: 5000000}}`:      {"between 1 and 100000"},
		`{accounts: ["*"], replaceAfter: 5s}`:                     {"replaceAfter: invalid value 5s: must be at least 30s"},
		`{accounts: ["*"], replaceAfter: true}`:                   {"policies[0].replaceAfter: "},
		`{accounts: ["*"], replaceAfter: [1h]}`:                   {"policies[0].replaceAfter: "},
		`{accounts: ["*"], removeAfter: -1h}`:                     {"removeAfter: invalid value -1h0m0s: must be at least 1m"},
		`{accounts: ["*"], replaceAfter: 2h, removeAfter: 1h}`:    {"must be at least replaceAfter"},
		`{accounts: ["*"], limits: 5}`:                            {"limits: expected a mapping"},
		`{accounts: ["*"], limits: {}}, {accounts: [], kinds: 1}`: {"policies[1].kinds: unknown setting",
			"policies[1].accounts: at least one"},
		`{accounts: [a], removeAfter: 1h}, {accounts: ["*"], replaceAfter: 2h}`: {"must be at least replaceAfter"},
		`{accounts: [a], replaceAfter: 2h}, {accounts: ["*"], removeAfter: 1h}`: {"must be at least replaceAfter"},
	} {
		_, err := parseWithEnv(minimalConfig+"accounts:\n  policies:\n    [\n     "+policy+"]\n", nil)
		for _, want := range wants {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v, want %s", policy, err, want)
			}
		}
	}
}
