package accounts_test

import (
	"context"
	"slices"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/decision"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func testStaleEntryIsReplaced(t *testing.T, d *storetest.DB) {
	r := startRegistry(t, d, "b", nil)
	declare(t, r, prefixScope{""}, "a")
	must.NoError(t, r.SetFacts(t.Context(), &linkv1.Facts{Account: "a", ServerVersion: "now"}))
	must.NoError(t, r.Refresh(t.Context()))
	r.PutStaleFacts("a", &linkv1.Facts{Account: "a", ServerVersion: "before"})
	must.NoError(t, r.Refresh(t.Context()))
	if a, _ := r.Get("a"); a.Facts.GetServerVersion() != "now" {
		t.Errorf("the registry kept the stale facts %s", a.Facts)
	}
}

func testWriteKeepsOtherBridgesChange(t *testing.T, d *storetest.DB) {
	first, second := startRegistry(t, d, "first", nil), startRegistry(t, d, "second", nil)
	for _, name := range []string{"declaration-first", "facts-first"} {
		declare(t, first, prefixScope{""}, name)
		must.NoError(t, second.Refresh(t.Context()))
		writes := []func() error{
			func() error {
				_, err := first.Declare(t.Context(), testAgent, prefixScope{""}, nil,
					[]*linkv1.Account{{Name: name, Kinds: []string{"pod"}, Namespaces: []string{"shop"}}})
				return err
			},
			func() error { return second.SetFacts(t.Context(), &linkv1.Facts{Account: name, ServerVersion: "v1"}) },
		}
		if name == "facts-first" {
			slices.Reverse(writes)
		}
		for _, write := range writes {
			must.NoError(t, write())
		}
		for i, r := range []*accounts.Registry{first, second} {
			must.NoError(t, r.Refresh(t.Context()))
			if a, _ := r.Get(name); a.Facts.GetServerVersion() != "v1" || len(a.Declaration.GetNamespaces()) != 1 {
				t.Errorf("bridge %d: got declaration {%v} and facts {%v}, want both changes", i, a.Declaration, a.Facts)
			}
		}
	}
}

// factsDuringDeclaration accepts every dynamic account, and calls setFacts just before a declaration is stored.
type factsDuringDeclaration struct{ setFacts func() }

func (factsDuringDeclaration) Describe(string) (decision.DynamicAccount, error) {
	return decision.DynamicAccount{}, nil
}

func (factsDuringDeclaration) CheckServable(context.Context, string) (string, error) { return "", nil }

func (f factsDuringDeclaration) Admission() store.AdmissionFunc {
	f.setFacts()
	return nil
}

func testDeclarationKeepsConcurrentFacts(t *testing.T, d *storetest.DB) {
	r := startRegistry(t, d, "b", nil)
	declare(t, r, prefixScope{""}, "a")
	finishOlderWrite := r.DelayWrite("a")
	_, err := r.Declare(t.Context(), testAgent, prefixScope{""}, factsDuringDeclaration{func() {
		must.NoError(t, r.SetFacts(t.Context(), &linkv1.Facts{Account: "a", ServerVersion: "v1"}))
	}}, []*linkv1.Account{{Name: "a", Dynamic: 1}})
	must.NoError(t, err)
	finishOlderWrite()
	if a, _ := r.Get("a"); a.Facts.GetServerVersion() != "v1" || a.Declaration.GetDynamic() != 1 {
		t.Errorf("got declaration {%v} and facts {%v}, want both changes", a.Declaration, a.Facts)
	}
}
