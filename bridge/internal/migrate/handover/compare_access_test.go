package handover

import (
	"slices"
	"strings"
	"testing"

	rbacv1 "k8s.io/api/rbac/v1"
	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/migrate/inspect"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

var (
	widgets    = inspect.Kind{Name: "Widget", Group: "example.com", Resource: "widgetry", IsNamespaced: true}
	leases     = inspect.Kind{Name: "Lease", Group: "coordination.k8s.io", Resource: "leases", IsNamespaced: true}
	deployment = &linkv1.DeployedResource{Group: "apps", Resource: "deployments", Kind: "Deployment",
		Namespace: "shop", Uid: "r"}
)

func allowAll(access) bool { return true }

func allowShop(a access) bool { return a.namespace == "shop" }

func allowReads(a access) bool { return a.verb == "get" || a.verb == "list" }

// newLimitedOwner returns an owner that has deployed a Deployment to the namespace shop.
func newLimitedOwner(allows func(access) bool) *fakeSide {
	owner := newFakeSide()
	owner.allows = allows
	owner.account.DefaultNamespace = "default"
	owner.contents = &inspect.Contents{Deployed: []*linkv1.DeployedResource{deployment},
		Kinds: []inspect.Kind{widgets, leases}}
	return owner
}

// newAgentWithValues returns an agent that has the owner's settings, and the access that the chart grants for values.
func newAgentWithValues(t *testing.T, owner *fakeSide, values string) *fakeSide {
	t.Helper()
	var parsed struct {
		RBAC struct {
			Level      string
			Namespaces []string
			ExtraRules []rbacv1.PolicyRule
		}
	}
	must.NoError(t, yaml.UnmarshalStrict([]byte(values), &parsed))
	granted := rbacValues{namespaces: parsed.RBAC.Namespaces, rules: accessSet{}}
	if parsed.RBAC.Level != levelNone {
		level, err := loadLevel(parsed.RBAC.Level)
		must.NoError(t, err)
		granted.rules = level.forRole(granted.namespaces)
	}
	for _, rule := range parsed.RBAC.ExtraRules {
		for _, resource := range rule.Resources {
			granted.rules.add(rule.APIGroups[0], resource, "", rule.Verbs...)
		}
	}

	agent := newFakeSide()
	agent.account = owner.account
	agent.allows = granted.grants
	return agent
}

func TestAccess_JoinAndPlanValuesMatchTheOwner(t *testing.T) {
	const clusterRole = "rbac: {level: deploy}"
	for name, c := range map[string]struct {
		allows func(access) bool
		change func(owner *fakeSide)
		// blockers are those of an agent with the chart's defaults. values and warning are those of a join.
		blockers, values, warning string
	}{
		"a Role": {allows: allowShop, blockers: "gained-access", values: `level: deploy namespaces: ["shop"]`},
		"an administrator": {allows: allowAll, values: `level: deploy namespaces: ["default", "shop"]`,
			warning: "run Jobs in other namespaces"},
		"a read-only ClusterRole": {allows: allowReads, change: func(o *fakeSide) { o.account.Namespaces = nil },
			blockers: "gained-access", values: "level: view extraRules:"},
		"a Role without Secrets": {
			allows:   func(a access) bool { return allowShop(a) && a.resource != "secrets" && a.resource != "*" },
			blockers: "gained-access", values: `level: view namespaces: ["shop"]`},
		"a Role for Deployments": {allows: func(a access) bool { return allowShop(a) && a.resource == "deployments" },
			blockers: "gained-access", values: `level: none namespaces: ["shop"]`},
		"a Role and no namespaces": {allows: allowShop, change: func(o *fakeSide) { o.account.Namespaces = nil },
			blockers: "gained-access", values: `namespaces: ["shop"]`, warning: "lists no namespaces"},
		"a listed custom kind": {allows: allowAll, change: func(o *fakeSide) {
			o.account.CustomResources = []*linkv1.CustomResource{{KubernetesKind: "Widget.example.com"},
				{KubernetesKind: "Policy.example.com", Namespaced: true}}
		}, blockers: "access", values: `resources: ["policies", "widgetry"]`},
		"a deployed kind that is not cached": {allows: allowAll, change: func(o *fakeSide) {
			o.account.Kinds = []string{"deployment"}
			o.contents.Deployed = []*linkv1.DeployedResource{{Group: rbacGroup, Resource: "roles", Namespace: "shop"}}
		}, blockers: "access", values: `resources: ["roles"]`},
		"a cluster-scoped kind": {allows: allowAll, change: func(o *fakeSide) {
			o.contents.Deployed = []*linkv1.DeployedResource{{Group: rbacGroup, Resource: "clusterroles"}}
		}, blockers: "access", values: "level: deploy extraRules:"},
		"missing namespaces": {allows: allowAll, change: func(o *fakeSide) {
			o.account.Namespaces = []string{"gone", "shop"}
			o.contents.MissingNamespaces = []string{"default", "gone"}
		}, values: `namespaces: ["shop"]`, warning: `namespace "gone" does not exist`},
		"a namespace without a Role": {allows: allowShop,
			change:   func(o *fakeSide) { o.account.Namespaces = []string{"gone", "shop"} },
			blockers: "gained-access", values: `namespaces: ["shop"]`, warning: `no access to namespace "gone"`},
	} {
		t.Run(name, func(t *testing.T) {
			owner := newLimitedOwner(c.allows)
			if c.change != nil {
				c.change(owner)
			}
			plan := compareFakes(t, owner, nil, newAgentWithValues(t, owner, clusterRole))
			if got := strings.Join(plan.Blockers(), ","); got != c.blockers {
				t.Fatalf("with the defaults: got %+v, want the blockers %q", plan.Differences, c.blockers)
			}
			if plan.IsBlocked() {
				next := compareFakes(t, owner, nil, newAgentWithValues(t, owner, plan.RBACValues))
				if next.IsBlocked() {
					t.Errorf("with the plan's values\n%s%s", plan.RBACValues, next.Problem())
				}
			}

			profile, err := inspectAccess(t.Context(), owner, owner.account)
			must.NoError(t, err)
			values := profile.values(false).String()
			if !strings.Contains(strings.Join(strings.Fields(values), " "), c.values) {
				t.Errorf("got the values\n%swant %s", values, c.values)
			}
			joined := compareFakes(t, owner, nil, newAgentWithValues(t, owner, values))
			if joined.IsBlocked() || !strings.Contains(strings.Join(joined.Warnings, "\n"), c.warning) {
				t.Errorf("after a join: got %q and %q, want %q", joined.Problem(), joined.Warnings, c.warning)
			}
			if joined.match.RBACValues != values {
				t.Errorf("a repeated join would get\n%swant\n%s", joined.match.RBACValues, values)
			}
		})
	}
}

func TestAccess_ReportsEachGain(t *testing.T) {
	reader := func(a access) bool { return allowShop(a) && allowReads(a) && a.group == "" && a.resource == "events" }
	for gain, want := range map[access]string{
		{"get", "", "secrets", "shop"}:                      "get secrets in shop",
		{"create", "batch", "jobs", "default"}:              "create jobs.batch in default",
		{"delete", "apps", "deployments", ""}:               "delete deployments.apps in the whole cluster",
		{"patch", "apps", "deployments/scale", "shop"}:      "patch deployments.apps/scale in shop",
		{"list", "", "nodes", ""}:                           "list nodes in the whole cluster",
		{"update", "coordination.k8s.io", "leases", "shop"}: "update leases.coordination.k8s.io in shop",
		{"escalate", rbacGroup, "roles", "shop"}:            "escalate roles.rbac.authorization.k8s.io in shop",
		fullAccess("shop"):                                  "do anything in shop",
		{"watch", "", "events", "shop"}:                     "",
		{"list", "events.k8s.io", "events", "shop"}:         "",
	} {
		owner := newLimitedOwner(reader)
		agent := newLimitedOwner(func(a access) bool { return a == gain || reader(a) })
		c := compareFakes(t, owner, []string{SubjectAccess}, agent)
		if c.IsBlocked() != (want != "") || !strings.HasSuffix(c.Problem(), want) {
			t.Errorf("%v: got %q, want %q", gain, c.Problem(), want)
		}
	}
}

func TestAccess_NamesLossThatValuesCannotFix(t *testing.T) {
	owner := newLimitedOwner(func(a access) bool { return allowShop(a) || allowReads(a) })
	owner.account.Namespaces = nil
	c := compareFakes(t, owner, nil, newAgentWithValues(t, owner, "rbac: {level: view}"))
	needsBinding := func(d Difference) bool { return strings.HasPrefix(d.Fix, "bind a role") }
	if !slices.ContainsFunc(c.Differences, needsBinding) || c.RBACValues != "" {
		t.Errorf("got %+v and the values %q", c.Differences, c.RBACValues)
	}
}

func TestAccess_ReviewsOwnerInFewCalls(t *testing.T) {
	for want, allows := range map[int]func(access) bool{1: allowAll, 3: allowShop} {
		owner := newLimitedOwner(allows)
		compareFakes(t, owner, nil, newAgentWithValues(t, owner, "rbac: {level: deploy, namespaces: [shop]}"))
		if owner.reviewCalls > want {
			t.Errorf("got %d calls, want at most %d", owner.reviewCalls, want)
		}
	}
}

func TestCompareCaching_PrintsMatchingPolicy(t *testing.T) {
	list := strings.Fields
	for name, c := range map[string]struct {
		global  builtin.CacheSettings
		policy  *linkv1.CachePolicy
		builtIn *linkv1.Account
		want    string
	}{
		"defaults":              {},
		"defaults and a policy": {policy: &linkv1.CachePolicy{All: true}},
		"kinds":                 {global: builtin.CacheSettings{Kinds: list("pod")}, want: `kinds: ["pod"]}`},
		"other spellings": {global: builtin.CacheSettings{Kinds: list("deployment.apps configMap")},
			policy: &linkv1.CachePolicy{Kinds: list("ConfigMap deployment")}},
		"all": {global: builtin.CacheSettings{All: true, Kinds: list("pod"), OmitKinds: list("event")},
			policy: &linkv1.CachePolicy{All: true}, want: `all: true, omitKinds: ["event"]}`},
		"an omitted kind":  {global: builtin.CacheSettings{OmitKinds: list("pod")}, want: `omitKinds: ["pod"]}`},
		"an uncached kind": {global: builtin.CacheSettings{OmitKinds: list("secret")}},
		"all, but the account lists only default kinds": {global: builtin.CacheSettings{All: true},
			builtIn: &linkv1.Account{Kinds: list("Pod deployment.apps")}},
		"all, and the account lists another kind": {global: builtin.CacheSettings{All: true},
			builtIn: &linkv1.Account{Kinds: list("pod configMap")}, want: "all: true}"},
		"a listed kind is omitted": {global: builtin.CacheSettings{All: true, OmitKinds: list("pod")},
			builtIn: &linkv1.Account{Kinds: list("pod")}, want: `omitKinds: ["pod"]}`},
		"the account also omits the kind": {global: builtin.CacheSettings{OmitKinds: list("pod")},
			builtIn: &linkv1.Account{OmitKinds: list("Pod")}},
		"all, and the account also omits the kind": {global: builtin.CacheSettings{All: true, OmitKinds: list("event")},
			policy: &linkv1.CachePolicy{All: true}, builtIn: &linkv1.Account{OmitKinds: list("event")}},
		"Front50": {global: builtin.CacheSettings{ChecksApplications: true},
			want: "onlySpinnakerManaged: true}"},
	} {
		got := &Comparison{}
		got.compareCaching(caching{global: &c.global, policy: c.policy}, c.builtIn, &linkv1.Account{})
		if got.IsBlocked() != (c.want != "") {
			t.Errorf("%s: got %+v, want %q", name, got.Differences, c.want)
		} else if got.IsBlocked() && !strings.Contains(got.Differences[0].Fix, c.want) {
			t.Errorf("%s: got %q, want %q", name, got.Differences[0].Fix, c.want)
		}
	}

	oldPlugin := &Comparison{}
	oldPlugin.compareCaching(caching{}, nil, &linkv1.Account{})
	if oldPlugin.IsBlocked() || len(oldPlugin.Warnings) != 1 {
		t.Errorf("with a plugin of 0.6.0: got %+v, want only a warning", oldPlugin)
	}
}
