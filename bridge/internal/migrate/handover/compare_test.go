package handover

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/migrate/inspect"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// fakeSide is a fake of either owner.
type fakeSide struct {
	account *linkv1.Account
	// lacks lists the resources to which all access is denied.
	lacks []string
	// allows, if set, decides the other access.
	allows       func(access) bool
	contents     *inspect.Contents
	reviewCalls  int
	dryRun       *linkv1.DryRunResult
	err, listErr error
	gotResources int
	gotInherited *linkv1.Account
}

func newFakeSide() *fakeSide {
	return &fakeSide{
		account: &linkv1.Account{Name: "prod", Namespaces: []string{"shop"}, DefaultNamespace: "shop",
			Cluster: []string{"ca:1", "uid:a"}},
		dryRun: &linkv1.DryRunResult{State: linkv1.DryRunResult_STATE_PASSED, Uid: "r"},
	}
}

func (*fakeSide) String() string { return "the fake" }

func (f *fakeSide) Describe(context.Context, string) (*linkv1.Account, []string, error) {
	return f.account, nil, f.err
}

func (f *fakeSide) Contents(context.Context, *linkv1.Account) (inspect.Contents, error) {
	if f.contents != nil {
		return *f.contents, f.listErr
	}
	role := &linkv1.DeployedResource{Group: rbacGroup, Resource: "roles", Kind: "Role", Namespace: "shop", Uid: "r"}
	deployed := slices.Repeat([]*linkv1.DeployedResource{role}, link.MaxHandoverResources+1)
	return inspect.Contents{Deployed: deployed}, f.listErr
}

func (f *fakeSide) Denied(_ context.Context, _ string, list []*linkv1.Access) ([]*linkv1.Access, error) {
	f.reviewCalls++
	isAllowed := func(a *linkv1.Access) bool {
		if f.allows != nil {
			return f.allows(access{a.GetVerb(), a.GetGroup(), a.GetResource(), a.GetNamespace()})
		}
		if a.GetResource() == "*" {
			return len(f.lacks) == 0
		}
		return !slices.Contains(f.lacks, a.GetResource())
	}
	return slices.DeleteFunc(slices.Clone(list), isAllowed), f.err
}

func compareFakes(t *testing.T, owner *fakeSide, approved []string, agents ...*fakeSide) *Comparison {
	p := &comparer{name: "prod", owner: owner, approved: approved, isBuiltIn: true,
		applyPolicy: func(a *linkv1.Account) *linkv1.Account { return a }}
	byName := map[string]*fakeSide{}
	var candidates []Candidate
	for i, agent := range agents {
		name := string(rune('a' + i))
		byName[name] = agent
		candidates = append(candidates, Candidate{Agent: store.Agent{Name: name}, Identity: name})
	}
	p.check = func(ctx context.Context, a store.Agent, c *linkv1.HandoverCheck) (*linkv1.HandoverCheckResult, error) {
		agent := byName[a.Name]
		agent.gotResources += len(c.GetResources())
		agent.gotInherited = cmp.Or(c.GetInherited(), agent.gotInherited)
		denied, err := agent.Denied(ctx, "", c.GetAccess())
		return &linkv1.HandoverCheckResult{Declaration: agent.account, Denied: denied,
			DryRuns: slices.Repeat([]*linkv1.DryRunResult{agent.dryRun}, len(c.GetResources()))}, err
	}
	p.readOwner(t.Context())
	return p.compareAll(t.Context(), candidates).approve(approved)
}

func TestCompare_BlocksEachDifferenceUntilApproved(t *testing.T) {
	failure := errors.New("connection refused")
	for name, c := range map[string]struct {
		change func(owner, agent *fakeSide)
		want   string
	}{
		"equal accounts":    {func(_, _ *fakeSide) {}, ""},
		"default namespace": {func(_, a *fakeSide) { a.account.DefaultNamespace = "fairlead" }, "defaultNamespace"},
		"all namespaces":    {func(_, a *fakeSide) { a.account.Namespaces = nil }, "namespaces"},
		"metrics":           {func(o, _ *fakeSide) { o.account.Metrics = true }, ""},
		"another UID":       {func(_, a *fakeSide) { a.account.Cluster[1] = "uid:b" }, "cluster"},
		"a proxy's CA":      {func(o, _ *fakeSide) { o.account.Cluster = []string{"ca:proxy"} }, ""},
		"a shared CA": {func(_, a *fakeSide) {
			a.account.Cluster = []string{"ca:1"}
			a.dryRun.Uid = "another"
		}, "cluster"},
		"no evidence of the cluster": {func(_, a *fakeSide) {
			a.account.Cluster = nil
			a.dryRun.Uid = ""
		}, "unchecked"},
		"a deployed kind": {func(_, a *fakeSide) { a.lacks = []string{"roles"} }, "access"},
		"an unused kind":  {func(_, a *fakeSide) { a.lacks = []string{"namespaces"} }, ""},
		"a kind of views": {func(_, a *fakeSide) { a.lacks = []string{"ingresses"} }, "access"},
		"gained access":   {func(o, _ *fakeSide) { o.lacks = []string{"secrets"} }, "gained-access"},
		"access that both lack": {func(o, a *fakeSide) {
			o.lacks = []string{"roles"}
			a.lacks = o.lacks
		}, ""},
		"escalation": {func(_, a *fakeSide) {
			a.dryRun.State = linkv1.DryRunResult_STATE_DENIED
			a.dryRun.Denied = []*linkv1.Access{{Verb: "escalate", Group: rbacGroup, Resource: "roles"}}
		}, "access"},
		"a rejection":       {func(_, a *fakeSide) { a.dryRun.State = linkv1.DryRunResult_STATE_REJECTED }, "dry-run"},
		"no verdict":        {func(_, a *fakeSide) { a.dryRun.State = linkv1.DryRunResult_STATE_UNKNOWN }, "unchecked"},
		"a failing agent":   {func(_, a *fakeSide) { a.err = failure }, "unchecked"},
		"an empty response": {func(_, a *fakeSide) { a.account = nil }, "unchecked"},
		"a failing owner":   {func(o, _ *fakeSide) { o.err = failure }, "unchecked"},
		"a failing list":    {func(o, _ *fakeSide) { o.listErr = failure }, "unchecked"},
	} {
		t.Run(name, func(t *testing.T) {
			owner, agent := newFakeSide(), newFakeSide()
			c.change(owner, agent)
			got := compareFakes(t, owner, []string{"environment"}, agent)
			if strings.Join(got.Blockers(), ",") != c.want {
				t.Errorf("got %+v, want the blocker %q", got.Differences, c.want)
			}
			if got := compareFakes(t, owner, []string{c.want}, agent); got.IsBlocked() {
				t.Errorf("after the approval: %s", got.Problem())
			}
		})
	}
}

func TestCompare_NeedsEveryAgentInTheCluster(t *testing.T) {
	elsewhere := newFakeSide()
	elsewhere.account.Cluster = []string{"uid:b"}
	c := compareFakes(t, newFakeSide(), nil, elsewhere, newFakeSide())
	if c.IsBlocked() || !slices.Equal(c.match.Identities, []string{"b"}) {
		t.Errorf("got %+v, want only agent b to match", c)
	}
	if elsewhere.gotResources > 0 || elsewhere.gotInherited != nil {
		t.Error("the agent in another cluster received the names of resources, or the settings")
	}

	outdated := newFakeSide()
	outdated.account.Namespaces = nil
	if c := compareFakes(t, newFakeSide(), nil, newFakeSide(), outdated); !c.IsBlocked() {
		t.Error("a second agent with other settings does not block the handover")
	}
}

func TestCompare_PrintsRBACValues(t *testing.T) {
	agent := newFakeSide()
	agent.lacks = []string{"roles"}
	agent.dryRun = &linkv1.DryRunResult{State: linkv1.DryRunResult_STATE_DENIED, Denied: []*linkv1.Access{
		{Verb: "get", Group: rbacGroup, Resource: "roles"}, {Verb: "escalate", Group: rbacGroup, Resource: "roles"}}}
	want := `rbac:
  level: deploy
  extraRules:
    - apiGroups: ["rbac.authorization.k8s.io"]
      resources: ["roles"]
      verbs: ["create", "delete", "get", "list", "patch", "update", "watch"]
`
	if got := compareFakes(t, newFakeSide(), nil, agent).RBACValues; got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestViewKinds_AreTheCachedKinds(t *testing.T) {
	var got []cats.Type
	for _, k := range viewKinds {
		got = append(got, cats.Type(k.kind))
	}
	if !slices.Equal(got, cats.DefaultTypes()) {
		t.Errorf("got %v, want %v", got, cats.DefaultTypes())
	}
}
