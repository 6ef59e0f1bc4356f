package scan_test

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/migrate/scan"
)

func TestPlan_ComparesListingWithExistingAccounts(t *testing.T) {
	rules := scan.Rules{StoredPatterns: []string{"prod-*", "x"}, ConfiguredPatterns: []string{"*"},
		ExcludePatterns: []string{"prod-old-*"}}
	rows := func(list ...store.DynamicAccount) map[string]store.DynamicAccount {
		m := map[string]store.DynamicAccount{}
		for _, row := range list {
			if row.State == "" {
				row.State = "ACTIVE"
			}
			m[row.Name] = row
		}
		return m
	}
	listing := func(text string) (list []scan.ListedAccount) {
		for _, item := range strings.Fields(text) {
			name, origin, _ := strings.Cut(item, "@")
			list = append(list, scan.ListedAccount{Name: name, Origin: origin})
		}
		return list
	}
	for name, c := range map[string]struct {
		source   scan.Source
		listing  string
		existing map[string]store.DynamicAccount
		rejected map[string]string
		adopted  string
		batch    int
		want     scan.SyncPlan
	}{
		"imports only matching accounts": {
			listing: "prod-a@stored:1 other@stored:1 prod-old-b@stored:1 x@stored:2 PROD-c@stored:1",
			want:    scan.SyncPlan{MatchingCount: 2, AccountsToImport: listing("prod-a@stored:1 x@stored:2")},
		},
		"skips an unchanged account": {
			listing: "prod-a@stored:1", existing: rows(store.DynamicAccount{Name: "prod-a", ImportedFrom: "stored:1"}),
			want: scan.SyncPlan{MatchingCount: 1},
		},
		"reimports a changed account, even an older version": {
			listing: "prod-a@stored:1", existing: rows(store.DynamicAccount{Name: "prod-a", ImportedFrom: "stored:2"}),
			want: scan.SyncPlan{MatchingCount: 1, AccountsToImport: listing("prod-a@stored:1")},
		},
		"syncs an adopted account without a pattern": {
			listing: "other@stored:2", existing: rows(store.DynamicAccount{Name: "other", ImportedFrom: "stored:1",
				Source: scan.SourceAdoption}), adopted: "other",
			want: scan.SyncPlan{MatchingCount: 1, AccountsToImport: listing("other@stored:2")},
		},
		"compares credentials only if reported": {
			listing: "prod-a@stored:1+new prod-b@stored:1 prod-c@stored:1+same x@stored:1+first",
			existing: rows(store.DynamicAccount{Name: "prod-a", ImportedFrom: "stored:1+old"},
				store.DynamicAccount{Name: "prod-b", ImportedFrom: "stored:1+old"},
				store.DynamicAccount{Name: "prod-c", ImportedFrom: "stored:1+same"}, store.DynamicAccount{Name: "x",
					ImportedFrom: "stored:1"}),
			want: scan.SyncPlan{MatchingCount: 4, AccountsToImport: listing("prod-a@stored:1+new x@stored:1+first")},
		},
		"ignores accounts created through the API": {
			listing: "prod-a@stored:1", existing: rows(store.DynamicAccount{Name: "prod-a", Source: "api"},
				store.DynamicAccount{Name: "prod-b", Source: "api"}), want: scan.SyncPlan{MatchingCount: 1},
		},
		"ignores accounts from another source": {
			source: scan.ConfiguredSource, listing: "prod-a@configured:77",
			existing: rows(store.DynamicAccount{Name: "prod-a", ImportedFrom: "stored:1"},
				store.DynamicAccount{Name: "prod-b", ImportedFrom: "stored:1"}),
			want: scan.SyncPlan{MatchingCount: 1},
		},
		"skips a rejected account until it changes": {
			listing: "prod-a@stored:1 prod-b@stored:2", rejected: map[string]string{"prod-a": "stored:1",
				"prod-b": "stored:1"},
			want: scan.SyncPlan{MatchingCount: 2, AccountsToImport: listing("prod-b@stored:2")},
		},
		"retries transient failures outside the batch limit": {
			listing: "prod-a@stored:1 prod-b@stored:1 prod-c@stored:1", rejected: map[string]string{"prod-a": "",
				"prod-b": ""}, batch: 1,
			want: scan.SyncPlan{MatchingCount: 3, AccountsToImport: listing("prod-a@stored:1 prod-b@stored:1 prod-c@stored:1")},
		},
		"applies the batch limit only to new accounts": {
			listing:  "prod-a@stored:1 prod-b@stored:1 prod-c@stored:1 prod-d@stored:2",
			existing: rows(store.DynamicAccount{Name: "prod-d", ImportedFrom: "stored:1"}), batch: 1,
			want: scan.SyncPlan{MatchingCount: 4, AccountsToImport: listing("prod-a@stored:1 prod-d@stored:2"),
				DeferredCount: 2},
		},
		"reports missing accounts unless deleting or unmatched": {
			listing: "other@stored:1", existing: rows(store.DynamicAccount{Name: "prod-b", ImportedFrom: "stored:1"},
				store.DynamicAccount{Name: "prod-a", ImportedFrom: "stored:1", State: "INACTIVE"},
				store.DynamicAccount{Name: "prod-c", ImportedFrom: "stored:1", State: "DELETING"},
				store.DynamicAccount{Name: "former", ImportedFrom: "stored:1"},
				store.DynamicAccount{Name: "prod-d", ImportedFrom: "configured:1"}),
			want: scan.SyncPlan{MissingAccounts: []string{"prod-a", "prod-b"}},
		},
		"skips an account that is being deleted": {
			listing:  "prod-a@stored:2",
			existing: rows(store.DynamicAccount{Name: "prod-a", ImportedFrom: "stored:1", State: "DELETE_FAILED"}),
			want:     scan.SyncPlan{MatchingCount: 1},
		},
	} {
		t.Run(name, func(t *testing.T) {
			if c.source == "" {
				c.source = scan.StoredSource
			}
			if c.batch == 0 {
				c.batch = 100
			}
			rules := rules
			rules.AdoptedAccounts = map[string]scan.Source{c.adopted: c.source}
			if diff := cmp.Diff(c.want, scan.Plan(c.source, rules, listing(c.listing), c.existing, c.rejected,
				c.batch)); diff != "" {
				t.Error(diff)
			}
		})
	}
}

func TestShouldDelete_RequiresHistoryOrGracePeriod(t *testing.T) {
	for _, c := range []struct {
		deleted bool
		listed  int
		missing time.Duration
		want    bool
	}{
		{deleted: true, listed: 0, missing: 0, want: true},
		{deleted: false, listed: 0, missing: 24 * time.Hour, want: false},
		{deleted: false, listed: 5, missing: time.Minute, want: false},
		{deleted: false, listed: 5, missing: 10 * time.Minute, want: true},
	} {
		if got := scan.ShouldDelete(c.deleted, c.listed, c.missing); got != c.want {
			t.Errorf("%+v: %t", c, got)
		}
	}
}
