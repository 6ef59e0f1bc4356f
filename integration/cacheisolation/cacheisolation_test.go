// Package cacheisolation makes one account's agent write data that could break Clouddriver's views, and checks that the
// views of another account stay unchanged. Harmful data must be rejected, and the rest must have no effect.
package cacheisolation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/integration/internal/matrix"
	"github.com/fairlead/fairlead/integration/internal/rawagent"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	"github.com/fairlead/fairlead/proto/cats"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/testenv"
)

const (
	app             = "shared"
	poisonedAccount = "poisoned"
)

func TestPoisonedAccount_LeavesOtherViewsIntact(t *testing.T) {
	for _, version := range matrix.Select(t, testenv.AvailableVersions(t)) {
		t.Run(version, func(t *testing.T) {
			runPoisonCases(t, testenv.UpForTest(t, testenv.Options{Clouddriver: version,
				Cluster: testenv.EmbeddedCluster}))
		})
	}
}

// runPoisonCases runs every case on one environment.
func runPoisonCases(t *testing.T, env *testenv.Env) {
	kube, err := env.Kube(0)
	must.NoError(t, err)
	s := &scenario.Application{REST: env.REST(), Kube: kube, Account: env.Clusters[0].Account, App: app,
		Namespace: "shop-" +
			app}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	must.NoError(t, s.EnsureNamespace(ctx))
	_, err = s.Deploy(ctx, s.Manifests(2, "one")...)
	must.NoError(t, err)
	_, _, err = s.AwaitViews(ctx, scenario.Running(2))
	must.NoError(t, err)

	admin, err := env.Bridges[0].AdminClient()
	must.NoError(t, err)
	created, err := admin.CreateToken(ctx,
		connect.NewRequest(&adminv1.CreateTokenRequest{Accounts: []string{poisonedAccount}}))
	must.NoError(t, err)
	a := attachRawAgent(ctx, t, env.Bridges[0], created.Msg.GetToken())
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		names, err := env.REST().Accounts(ctx)
		if err == nil && !slices.Contains(names, poisonedAccount) {
			err = fmt.Errorf("accounts are %v", names)
		}
		return err
	}))
	before := fetchViews(ctx, t, env, s.Account)
	if len(before) < 8 {
		t.Fatalf("only %d views to compare", len(before))
	}
	for _, p := range append(forgedBodyCases(), wrongTypeCases()...) {
		t.Run(p.name, func(t *testing.T) {
			inv := cats.NewInventory(poisonedAccount, cats.Options{})
			var changes []cats.Change
			for _, object := range p.objects {
				created, err := inv.Put(object)
				must.NoError(t, err)
				changes = append(changes, created...)
			}
			if p.forge != nil {
				for i := range changes {
					if changes[i].Kind == cats.PutRow && changes[i].Key.Type != cats.Applications &&
						changes[i].Key.Type != cats.Clusters {
						changes[i].Body = p.forge(changes[i].Body)
					}
				}
			}
			changes = append(changes, p.extraChanges...)
			rejected, err := a.Send(changes)
			must.NoError(t, err)
			t.Logf("%d changes, rejected: %v", len(changes), rejected)
			if p.rejected && len(rejected) == 0 {
				t.Error("nothing was rejected")
			}
			expectSameViews(t, before, fetchViews(ctx, t, env, s.Account))
			// Delete what was stored.
			_, err = a.Send(undoChanges(changes))
			must.NoError(t, err)
		})
	}
}

// attachRawAgent serves the poisoned account with a raw agent.
func attachRawAgent(ctx context.Context, t *testing.T, bridge testenv.Bridge, token string) *rawagent.Inventory {
	t.Helper()
	session, err := rawagent.Open(ctx, bridge, token)
	must.NoError(t, err)
	must.NoError(t, session.SendHello("poisoner", &linkv1.Account{Name: poisonedAccount}))
	must.NoError(t, session.SendFacts(&linkv1.Facts{Account: poisonedAccount, Namespaces: []string{"shop-shared"},
		ServerVersion: "v1.34.0"}))
	inventory, err := session.Attach(poisonedAccount)
	must.NoError(t, err)
	return inventory
}

func undoChanges(changes []cats.Change) (inverse []cats.Change) {
	for _, c := range changes {
		switch c.Kind {
		case cats.PutRow:
			inverse = append(inverse, cats.Change{Kind: cats.DeleteRow, Key: c.Key})
		case cats.PutLink:
			inverse = append(inverse, cats.Change{Kind: cats.DeleteLink, Link: c.Link})
		case cats.DeleteRow, cats.DeleteLink:
		}
	}
	return inverse
}

// fetchViews returns the views that Deck shows for the application, without the poisoned account's data.
func fetchViews(ctx context.Context, t *testing.T, env *testenv.Env, account string) map[string]string {
	t.Helper()
	all := map[string]string{}
	for _, path := range []string{
		"/applications/" + app + "/serverGroups", "/applications/" + app + "/serverGroups?expand=true",
		"/applications/" + app + "/loadBalancers", "/applications/" + app + "/serverGroupManagers",
		"/applications/" + app + "/clusters", "/applications/" + app + "/clusters/" + account, "/applications/" + app,
		"/applications?expand=true", "/applications?expand=false",
		"/applications/" + app + "/rawResources", "/firewalls/kubernetes",
		"/search?q=" + app + "&type=serverGroups&pageSize=500", "/search?q=" + app + "&type=instances&pageSize=500",
		"/search?q=" + app + "&type=applications&pageSize=500",
	} {
		var response any
		err := env.REST().Get(ctx, path, &response)
		var status *testenv.StatusError
		if errors.As(err, &status) && status.Code == 404 {
			continue // this version has no such view
		}
		if err != nil {
			all[path] = "ERROR " + err.Error()
			continue
		}
		text, err := json.Marshal(filterView(response, account))
		must.NoError(t, err)
		all[path] = string(text)
	}
	return all
}

// filterView drops the poisoned account's data and the values that vary between requests.
func filterView(part any, account string) any {
	switch v := part.(type) {
	case map[string]any:
		if owner, ok := v["account"].(string); ok && owner == poisonedAccount {
			return nil
		}
		out := map[string]any{}
		if v["logicalKind"] == "APPLICATIONS" {
			delete(v, "cluster") // an arbitrary cluster of the application, from any account
		}
		for name, value := range v {
			if name != poisonedAccount && name != "clusterNames" && name != "totalMatches" {
				if filtered := filterView(value, account); filtered != nil {
					out[name] = filtered
				}
			}
		}
		if len(out) == 0 {
			return nil
		}
		return out
	case []any:
		var out []string
		for _, item := range v {
			if s, ok := item.(string); ok && s == poisonedAccount {
				continue
			}
			if filtered := filterView(item, account); filtered != nil {
				text, _ := json.Marshal(filtered)
				out = append(out, string(text))
			}
		}
		slices.Sort(out)
		return out
	}
	return part
}

func expectSameViews(t *testing.T, before, after map[string]string) {
	t.Helper()
	for _, path := range slices.Sorted(maps.Keys(before)) {
		if strings.HasPrefix(before[path], "ERROR") {
			t.Fatalf("%s could not be asked before: %s", path, before[path])
		}
		if before[path] != after[path] {
			t.Errorf("%s was\n%.600s\nand is\n%.600s", path, before[path], after[path])
		}
	}
}
