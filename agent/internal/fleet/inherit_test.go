package fleet

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/agent/internal/session"
	"github.com/fairlead/fairlead/internal/inheritance"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// inheritingFleet has the account "a", and acts as the session that receives its verdicts.
type inheritingFleet struct {
	*fixture
}

func newInheritingFleet(t *testing.T, settings string) inheritingFleet {
	p := inheritingFleet{newFixture(t)}
	writeThreeKubeconfigs(p.fixture)
	p.fleet, _ = newDynamicFleet(t, nil)
	p.configure("a", settings)
	return p
}

func (p inheritingFleet) configure(kubeconfig, settings string) {
	p.writeFile("armory-agent.yml",
		"kubernetes: {accounts: [{name: a, kubeconfigFile: DIR/"+kubeconfig+".kubeconfig, "+settings+"}]}")
	p.fleet.applyConfig(p.t.Context(), p.loadConfig())
}

func (p inheritingFleet) account() session.Account { return p.fleet.ServedAccounts()[0] }

func parseAccount(t *testing.T, text string) *linkv1.Account {
	t.Helper()
	account := &linkv1.Account{}
	must.NoError(t, protojson.Unmarshal([]byte(text), account))
	return account
}

func TestFleet_RestartsAccountOnceWithInheritedSettings(t *testing.T) {
	t.Parallel()
	for _, lists := range []string{`"namespaces": ["shop"], "omitKinds": ["job"]`,
		`"omitNamespaces": ["pay"], "kinds": ["pod"]`} {
		source := parseAccount(t, `{`+lists+`, "environment": "e", "accountType": "t", "metrics": true, "debug": true,
"customResources": [{"kubernetesKind": "A.b"}], "onlySpinnakerManaged": true, "namingStrategy": "n",
"permissions": {"READ": {"roles": ["a"]}}, "requiredGroupMembership": ["a"], "defaultNamespace": "shop",
"cachingPolicies": [{"kubernetesKind": "pod"}], "cacheAllApplicationRelationships": true,
"rawResources": {"kindExpressions": ["a"]}}`)
		p := newInheritingFleet(t, "")
		waiting := p.account()

		for range 2 { // The bridge can repeat its verdict before the session has the restarted account.
			if err := waiting.ApplySettings(nil, source); !errors.Is(err, session.ErrRestarting) {
				t.Fatalf("got %v, want a restart", err)
			}
		}
		moved := p.account()
		if want := inheritance.Apply(waiting.Declaration, source); !proto.Equal(moved.Declaration, want) {
			t.Errorf("declared %v, want what the bridge has stored: %v", moved.Declaration, want)
		}
		if got := p.fleet.accounts["a"].cluster.Client(t.Context()).Namespace(); got != "shop" {
			t.Errorf("operations use the namespace %q", got)
		}

		must.NoError(t, moved.ApplySettings(nil, proto.CloneOf(source)))
		must.NoError(t, moved.ApplySettings(nil, nil)) // A bridge of 0.6.0.
		p.configure("a", "")
		if got := p.account(); got.Inventory != moved.Inventory || !proto.Equal(got.Declaration, moved.Declaration) {
			t.Errorf("the account was restarted, or changed to %v", got.Declaration)
		}
	}
}

func TestFleet_KeepsInheritedSettingsUnlessConfigured(t *testing.T) {
	t.Parallel()
	p := newInheritingFleet(t, "")
	source := parseAccount(t, `{"namespaces": ["shop"], "requiredGroupMembership": ["ops"]}`)
	if err := p.account().ApplySettings(nil, source); !errors.Is(err, session.ErrRestarting) {
		t.Fatalf("got %v, want a restart", err)
	}

	for _, step := range []struct {
		kubeconfig, settings string
		namespaces, groups   []string
	}{
		{"b", "", []string{"shop"}, []string{"ops"}},
		{"b", "Namespaces: [pay], permissions: {}", []string{"pay"}, nil},
		{"b", "omitNamespaces: [pay]", nil, []string{"ops"}},
		{"a", "namespaces: null", []string{"shop"}, []string{"ops"}},
	} {
		p.configure(step.kubeconfig, step.settings)
		d := p.account().Declaration
		if !slices.Equal(d.GetNamespaces(), step.namespaces) ||
			!slices.Equal(d.GetRequiredGroupMembership(), step.groups) {
			t.Errorf("%+v: declared %v", step, d)
		}
		must.NoError(t, p.account().ApplySettings(nil, source))
	}
}

func TestFleet_RejectsInvalidInheritedSettingUntilConfigured(t *testing.T) {
	t.Parallel()
	for source, fix := range map[string]string{
		`{"namespaces": ["Shop"]}`:                         "namespaces: [shop]",
		`{"defaultNamespace": "Shop"}`:                     "defaultNamespace: shop",
		`{"kinds": ["a b"]}`:                               "kinds: [pod]",
		`{"customResources": [{"kubernetesKind": "a b"}]}`: "customResources: []",
		`{"cachingPolicies": [{}]}`:                        "cachingPolicies: []",
		`{"permissions": {"READ": {"roles": [" "]}}}`:      "permissions: {READ: [ops]}",
		`{"permissions": {"OWN": {"roles": ["ops"]}}}`:     "permissions: {READ: [ops]}",
		`{"requiredGroupMembership": [""]}`:                "requiredGroupMembership: [ops]",
	} {
		p := newInheritingFleet(t, "")
		setting, _, _ := strings.Cut(fix, ":")
		expectProblem := func(err error) {
			t.Helper()
			if err == nil || !strings.Contains(err.Error(), "built-in account: "+setting) {
				t.Errorf("%s: got %v, want a problem with %s", source, err, setting)
			}
		}

		_, err := p.fleet.CheckHandover(t.Context(),
			&linkv1.HandoverCheck{Account: "a", Inherited: parseAccount(t, source)})
		expectProblem(err)
		expectProblem(p.account().ApplySettings(nil, parseAccount(t, source)))
		expectProblem(p.account().ApplySettings(nil, nil))
		expectProblem(errors.New(p.fleet.statuses()[0].problem))

		rejected := p.account()
		p.configure("a", fix)
		if p.account().Inventory == rejected.Inventory {
			t.Errorf("%s: the account was not restarted, so it gets no new verdict", fix)
		}
		must.NoError(t, p.account().ApplySettings(nil, parseAccount(t, source)))
		if problem := p.fleet.statuses()[0].problem; problem != "" {
			t.Errorf("%s: the problem remains: %s", fix, problem)
		}
	}
}

func TestFleet_InheritsSettingThatIsRemovedFromCompleteConfiguration(t *testing.T) {
	t.Parallel()
	const others = `accountType: t, cacheAllApplicationRelationships: false, cachingPolicies: [], customResources: [],
debug: false, defaultNamespace: a, environment: e, kinds: [], metrics: false, namespaces: [], namingStrategy: n,
omitKinds: [], omitNamespaces: [], onlySpinnakerManaged: false, rawResourcesEndpointConfig: {}`
	p := newInheritingFleet(t, others+", permissions: {}")
	must.NoError(t, p.account().ApplySettings(nil, parseAccount(t, `{"requiredGroupMembership": ["ops"]}`)))

	p.configure("a", others) // The bridge's verdict does not change, so it is not sent again.

	if d := p.account().Declaration; !slices.Equal(d.GetRequiredGroupMembership(), []string{"ops"}) {
		t.Errorf("declared %v", d)
	}
}
