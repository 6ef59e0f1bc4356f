package accounts

import (
	"context"
	"log/slog"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

type allowAllScope struct{}

func (allowAllScope) AgentKey() identity.AgentKey { return identity.AgentKey{} }
func (allowAllScope) ManagerPatterns() []string   { return nil }
func (allowAllScope) TeamPatterns() []string      { return nil }
func (allowAllScope) DenialReason(string) string  { return "" }

func (allowAllScope) Subject() string { return "everyone" }

// The registry already has the declarations, so the test needs no database.
func TestDeclare_ReturnsPolicyOnlyIfAccepted(t *testing.T) {
	policy := Policy{Cache: &linkv1.CachePolicy{Kinds: []string{"configMap"}}}
	r := New(Options{Log: slog.New(slog.DiscardHandler), PolicyFor: func(account string) Policy {
		if account == "prod" {
			return policy
		}
		return Policy{}
	}})
	agent := &linkv1.Agent{Name: "agent"}
	for _, name := range []string{"prod", "test"} {
		r.accounts[name] = &accountEntry{Account: Account{Declaration: &linkv1.Account{Name: name},
			DeclaringAgent: "agent"}}
	}
	verdicts, err := r.Declare(context.Background(), agent, allowAllScope{}, nil,
		[]*linkv1.Account{{Name: "prod"}, {Name: "test"}, {Name: "a/b"}})
	if err != nil || len(verdicts) != 3 {
		t.Fatal(verdicts, err)
	}
	if v := verdicts[0]; !v.GetAccepted() || !proto.Equal(v.GetCache(), policy.Cache) {
		t.Error(v)
	}
	if v := verdicts[1]; !v.GetAccepted() || v.GetCache() != nil {
		t.Error(v)
	}
	if v := verdicts[2]; v.GetAccepted() || v.GetCache() != nil {
		t.Error(v)
	}
}

func TestCoversOnlyReplaceableAccounts_RequiresEveryPattern(t *testing.T) {
	r := New(Options{PolicyFor: func(name string) Policy {
		return map[string]Policy{"edge-*": {ReplaceAfter: 1}}[name]
	}})
	if !r.CoversOnlyReplaceableAccounts([]string{"edge-*"}) {
		t.Error("the pattern of the policy does not count")
	}
	for _, patterns := range [][]string{nil, {"*"}, {"edge-*", "prod"}} {
		if r.CoversOnlyReplaceableAccounts(patterns) {
			t.Errorf("the patterns %q count", patterns)
		}
	}
}
