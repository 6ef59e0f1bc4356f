package group

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestPreview_NamesMembersOfOneCluster(t *testing.T) {
	account := func(ids ...string) *linkv1.Account { return &linkv1.Account{Cluster: ids} }
	for name, c := range map[string]struct {
		first, second *linkv1.Account
		want          string
	}{
		"same UID":         {account("ca:1", "uid:a"), account("ca:2", "uid:a"), "are the same cluster"},
		"same CA and UID":  {account("ca:1", "uid:a"), account("ca:1", "uid:a"), "are the same cluster"},
		"only the same CA": {account("ca:1", "uid:a"), account("ca:1", "uid:b"), ""},
		"one lacks a UID":  {account("ca:1", "ca:2", "uid:a"), account("ca:1", "ca:2"), "may be the same cluster"},
		"unknown clusters": {account(), account(), ""},
		"disjoint namespaces": {&linkv1.Account{Cluster: []string{"uid:a"}, Namespaces: []string{"a"}},
			&linkv1.Account{Cluster: []string{"uid:a"}, Namespaces: []string{"b"}}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			w := newFixture(2)
			c.first.Name = "shop-00"
			c.second.Name = "shop-01"
			w.accounts[0].Declaration = c.first
			w.accounts[1].Declaration = c.second

			preview, err := w.groups().Directory.Preview(allVisible, &w.specs[0])
			must.NoError(t, err)
			got := strings.Join(preview.GetWarnings(), "\n")
			expectText(t, got, c.want)
			if c.want != "" && (len(preview.GetWarnings()) != 1 || !strings.Contains(got, "shop-00, shop-01")) {
				t.Errorf("got %q, want one warning that names both accounts", got)
			}
		})
	}
}

func TestPreflight_AcceptsJobOnClonesWithOneUID(t *testing.T) {
	runWithFixture(t, "clones", func(t *testing.T, w *fixture) {
		for _, account := range w.accounts {
			account.Declaration.Cluster = []string{"ca:1", "uid:a"}
		}
		w.mustRollOut(t, newStage("RunJob", recreate("Job", "migrate", "1")...))
	})
}
