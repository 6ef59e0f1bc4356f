package dispatch

import (
	"context"
	"errors"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/namespaces"
	"github.com/fairlead/fairlead/internal/testing/must"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// fakeTarget records the names of the commands and status reads that it receives.
type fakeTarget struct{ received []string }

func (f *fakeTarget) Run(_ context.Context, name string, _ *linkv1.Operation, _ call.Options,
	_ io.Writer) (*linkv1.Outcome, error) {
	f.received = append(f.received, name)
	return &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE}, nil
}

func (f *fakeTarget) CheckHealth(ctx context.Context, name string, op *linkv1.Operation, _ time.Duration,
	output io.Writer) (*linkv1.Outcome, *clouddriverv1.Health, error) {
	outcome, err := f.Run(ctx, name, op, call.Options{}, output)
	return outcome, nil, err
}

// fakeGroups has the group "all" and the hidden group "empty". Its list also has the names of both accounts, as it can
// while accounts change.
type fakeGroups struct{ fakeTarget }

func (*fakeGroups) IsGroup(name string) bool { return name == "all" }

func (g *fakeGroups) FindGroup(name string) (call.Account, bool) {
	return groupAccount(name), g.IsGroup(name)
}

func (*fakeGroups) ListGroups() (visible []call.Account, hidden []string) {
	return []call.Account{groupAccount("all"), groupAccount("prod")}, []string{"empty", "test"}
}

func (*fakeGroups) PlanningRead(context.Context, string, *clouddriverv1.Planning, *linkv1.Operation,
	io.Writer) (*linkv1.Outcome, call.ReadScope, error) {
	return nil, call.ReadScopeMerged, nil
}

func groupAccount(name string) call.Account {
	return call.Account{Declaration: &linkv1.Account{Name: name}, IsGroup: true}
}

// fakeAccounts has the accounts "prod" and "test", which are limited to the namespace "shop".
type fakeAccounts struct{ call.Accounts }

func (f fakeAccounts) Find(_ context.Context, name string) (call.Account, bool) {
	declaration := &linkv1.Account{Name: name, Namespaces: []string{"shop"}}
	return call.Account{Declaration: declaration}, name == "prod" || name == "test"
}

func (f fakeAccounts) List() ([]call.Account, bool) {
	return []call.Account{{Declaration: &linkv1.Account{Name: "prod"}}, {Declaration: &linkv1.Account{Name: "test"}}}, true
}

func (f fakeAccounts) ListChanges(uint64) call.AccountChanges {
	all, _ := f.List()
	return call.AccountChanges{Accounts: all}
}

func newDispatcher(frozen ...string) (*Dispatcher, *fakeTarget, *fakeGroups) {
	router := &fakeTarget{}
	groups := &fakeGroups{}
	checkFreeze := func(name string) error {
		if slices.Contains(frozen, name) {
			return errors.New("frozen")
		}
		return nil
	}
	d := &Dispatcher{Accounts: fakeAccounts{}, Router: router, Checker: router, CheckFreeze: checkFreeze,
		Groups: groups}
	return d, router, groups
}

func newApply(namespace string) *linkv1.Operation {
	manifest := `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"a","namespace":"` + namespace + `"}}`
	return &linkv1.Operation{Operation: &linkv1.Operation_Apply{Apply: &linkv1.Apply{Manifests: []byte(manifest)}}}
}

func namesOf(accounts []call.Account) (names []string) {
	for _, a := range accounts {
		names = append(names, a.Declaration.GetName())
	}
	return names
}

func TestDispatcher_PassesOnlyGroupNamesToGroups(t *testing.T) {
	d, router, groups := newDispatcher()
	for _, name := range []string{"prod", "all"} {
		_, err := d.Run(t.Context(), name, newApply("shop"), call.Options{IsMutation: true}, io.Discard)
		must.NoError(t, err)
		_, _, err = d.CheckHealth(t.Context(), name, &linkv1.Operation{}, 0, io.Discard)
		must.NoError(t, err)
	}
	if !slices.Equal(router.received, []string{"prod", "prod"}) {
		t.Errorf("the router received %v", router.received)
	}
	if !slices.Equal(groups.received, []string{"all", "all"}) {
		t.Errorf("groups received %v", groups.received)
	}
}

func TestDispatcher_KeepsChangesFromFrozenGroup(t *testing.T) {
	d, router, groups := newDispatcher("all")
	_, err := d.Run(t.Context(), "all", newApply("shop"), call.Options{IsMutation: true}, io.Discard)
	must.NoError(t, err)
	if len(groups.received) != 0 || len(router.received) != 1 {
		t.Errorf("groups received %v and the router %v, want only the router", groups.received, router.received)
	}

	_, err = d.Run(t.Context(), "all", &linkv1.Operation{}, call.Options{}, io.Discard)
	must.NoError(t, err)
	if len(groups.received) != 1 {
		t.Error("a read did not reach the frozen group")
	}
}

func TestDispatcher_LimitsTeamsToNamespacesOfAccount(t *testing.T) {
	d, router, _ := newDispatcher()
	ctx := call.WithCaller(t.Context(), call.Caller{IsTeam: true})
	for _, runner := range []call.Runner{d, d.WithoutGroups()} {
		_, err := runner.Run(ctx, "prod", newApply("kube-system"), call.Options{IsMutation: true}, io.Discard)
		if !errors.Is(err, namespaces.ErrDenied) || len(router.received) > 0 {
			t.Errorf("got %v, and the router received %v", err, router.received)
		}
	}
}

func TestDispatcher_ListsGroupsButNeverHidesAccounts(t *testing.T) {
	d, _, _ := newDispatcher()
	all, _ := d.List()
	if got := namesOf(all); !slices.Equal(got, []string{"all", "prod", "test"}) || all[1].IsGroup {
		t.Errorf("got %+v", all)
	}

	changes := d.ListChanges(1)
	if got := namesOf(changes.Accounts); !slices.Equal(got, []string{"prod", "test", "all"}) {
		t.Errorf("got the accounts %v", got)
	}
	if !slices.Equal(changes.Removed, []string{"empty"}) {
		t.Errorf("got the removed names %v", changes.Removed)
	}

	for name, isGroup := range map[string]bool{"all": true, "prod": false} {
		if account, found := d.Find(t.Context(), name); !found || account.IsGroup != isGroup {
			t.Errorf("%s: got %+v, %v", name, account, found)
		}
	}
}

func TestDispatcher_WorksWithoutGroups(t *testing.T) {
	d, router, _ := newDispatcher()
	d.Groups = nil
	_, err := d.Run(t.Context(), "prod", newApply("shop"), call.Options{IsMutation: true}, io.Discard)
	must.NoError(t, err)
	if len(router.received) != 1 {
		t.Errorf("the router received %v", router.received)
	}
	if all, _ := d.List(); len(all) != 2 {
		t.Errorf("got the accounts %v", namesOf(all))
	}
	if _, _, err := d.PlanningRead(t.Context(), "all", nil, &linkv1.Operation{}, io.Discard); err == nil {
		t.Error("a planning read succeeded without groups")
	}
}
