package group

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/testing/protocmp"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/kubectl"
	"github.com/fairlead/fairlead/bridge/internal/group/syncer"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// restrict adds the fields of restrictions to the definition of member i.
func (w *fixture) restrict(i int, restrictions *linkv1.Account) {
	proto.Merge(w.accounts[i].Declaration, restrictions)
}

func manifestJSON(apiVersion, kind, namespace string) string {
	return fmt.Sprintf(`{"apiVersion":%q,"kind":%q,"metadata":{"name":"a","namespace":%q}}`,
		apiVersion, kind, namespace)
}

func applyOperation(manifests string) *linkv1.Operation {
	return &linkv1.Operation{Operation: &linkv1.Operation_Apply{Apply: &linkv1.Apply{Manifests: []byte(manifests)}}}
}

func TestGroupDefinition_AllowsOnlyWhatEveryMemberAllows(t *testing.T) {
	list := strings.Fields
	for name, c := range map[string]struct {
		members []*linkv1.Account
		want    *linkv1.Account
	}{
		"no restrictions": {[]*linkv1.Account{{}, {}}, &linkv1.Account{}},
		"an empty list allows everything": {
			[]*linkv1.Account{{}, {Namespaces: list("shop"), Kinds: list("job")}, {}},
			&linkv1.Account{Namespaces: list("shop")},
		},
		"identical members": {
			[]*linkv1.Account{
				{Namespaces: list("shop"), OmitKinds: list("secret")},
				{Namespaces: list("shop"), OmitKinds: list("secret")},
			},
			&linkv1.Account{Namespaces: list("shop")},
		},
		"allow lists are intersected": {
			[]*linkv1.Account{{Namespaces: list("shop web cart")}, {Namespaces: list("cart db shop")}},
			&linkv1.Account{Namespaces: list("cart shop")},
		},
		"omit lists are merged": {
			[]*linkv1.Account{
				{OmitNamespaces: list("web db"), OmitKinds: list("Secret")},
				{OmitNamespaces: list("db cart"), OmitKinds: list("secrets cm")},
			},
			&linkv1.Account{OmitNamespaces: list("cart db web")},
		},
		"an allow list and an omit list are never both set": {
			[]*linkv1.Account{
				{OmitNamespaces: list("db"), Kinds: list("secret job CronTab.example.com")},
				{Namespaces: list("db shop"), OmitKinds: list("SECRET crontab")},
			},
			&linkv1.Account{Namespaces: list("shop")},
		},
		"members need no kind in common": {
			[]*linkv1.Account{{Kinds: list("job")}, {Kinds: list("service")}, {OmitKinds: list("job")}},
			&linkv1.Account{},
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newFixture(len(c.members))
			for i, member := range c.members {
				w.restrict(i, member)
			}
			c.want.Name = "shops"
			group, _ := dispatcherOf(w.groups()).Find(t.Context(), "shops")
			if diff := cmp.Diff(c.want, group.Declaration, protocmp.Transform()); diff != "" {
				t.Errorf("group definition (-want +got):\n%s", diff)
			}
		})
	}
}

func TestGroupDefinition_ListsOnlyAllowedNamespaces(t *testing.T) {
	w := newFixture(2)
	w.accounts[0].ClusterInfo = &linkv1.Facts{Namespaces: []string{"kube-system", "shop"}}
	w.restrict(1, &linkv1.Account{OmitNamespaces: []string{"kube-system"}})
	group, _ := dispatcherOf(w.groups()).Find(t.Context(), "shops")
	if got := group.ClusterInfo.GetNamespaces(); !slices.Equal(got, []string{"shop"}) {
		t.Errorf("namespaces = %v, want [shop]", got)
	}
}

func TestGroupDefinition_HiddenWhenNothingIsAllowed(t *testing.T) {
	a, b := []string{"a"}, []string{"b"}
	for _, c := range []struct {
		first, second *linkv1.Account
	}{
		{&linkv1.Account{Namespaces: a}, &linkv1.Account{Namespaces: b}},
		{&linkv1.Account{Namespaces: a}, &linkv1.Account{OmitNamespaces: a}},
		{&linkv1.Account{OmitNamespaces: a}, &linkv1.Account{Namespaces: a}},
	} {
		w := newFixture(3)
		w.restrict(0, c.first)
		w.restrict(1, c.second)
		w.restrict(2, c.first) // A later allow list must not replace the empty intersection.
		g := w.groups()
		accounts, _ := dispatcherOf(g).List()
		if _, found := dispatcherOf(g).Find(t.Context(), "shops"); found || len(accounts) != 3 {
			t.Errorf("%v and %v: the group is not hidden", c.first, c.second)
		}
		want := `group "shops": account "shop-01" has no namespace in common with the other members`
		if got := strings.Join(g.Directory.Problems(), "\n"); !strings.Contains(got, want) {
			t.Errorf("problems = %q, want %q", got, want)
		}
	}
}

func TestChange_EnforcesMemberRestrictions(t *testing.T) {
	const badNamespace = `namespace "kube-system" is not allowed`
	allowed, system := manifestJSON("v1", "ConfigMap", "shop"), manifestJSON("v1", "ConfigMap", "kube-system")
	secret := manifestJSON("v1", "Secret", "shop")
	listOf := func(kind, item string) string {
		return fmt.Sprintf(`{"apiVersion":"v1","kind":%q,"items":[%s]}`, kind, item)
	}
	const applyArgs = "apply -o json -f -"
	cases := []struct{ name, args, stdin, want string }{
		{"allowed", applyArgs, allowed, ""},
		{"no namespace", applyArgs, manifestJSON("v1", "ConfigMap", ""), ""},
		{"allowed list", applyArgs, listOf("List", allowed), ""},
		{"allowed scale", "-n shop scale deployment/a --replicas=1", "", ""},
		{"apply namespace", applyArgs, system, badNamespace},
		{"uncached kind", applyArgs, secret, ""},
		{"uncached custom kind", applyArgs, manifestJSON("example.com/v1", "CronTab", "shop"), ""},
		{"namespace flag", "-n kube-system " + applyArgs, manifestJSON("v1", "ConfigMap", ""), badNamespace},
		{"second JSON document", applyArgs, allowed + system, badNamespace},
		{"second YAML document", applyArgs, "kind: ConfigMap\n---\n---\n" + system, badNamespace},
		{"nested list", applyArgs, listOf("List", listOf("List", system)), badNamespace},
		{"typed list", applyArgs, listOf("SecretList", `{"metadata":{"namespace":"kube-system"}}`), badNamespace},
		{"field names are case-sensitive", applyArgs,
			`{"kind":"ConfigMap","metadata":{"namespace":"kube-system","Namespace":"shop"}}`, badNamespace},
		{"invalid manifest", applyArgs, `{"kind":`, "a manifest is not a valid JSON or YAML object"},
		{"manifest without a kind", applyArgs, `{"metadata":{"name":"a"}}`, "a manifest has no kind"},
		{"create", "create -o json -f -", system, badNamespace},
		{"replace", "replace -o json -f -", system, badNamespace},
		{"delete", "-n kube-system delete secret/a", "", badNamespace},
		{"delete by selector", "-n kube-system delete configMap -l a=b", "", badNamespace},
		{"scale", "-n kube-system scale deployment/a --replicas=1", "", badNamespace},
		{"patch", "-n kube-system patch secret a --type merge --patch {}", "", badNamespace},
		{"undo", "-n kube-system rollout undo deployment/a --to-revision=1", "", badNamespace},
		{"pause", "-n kube-system rollout pause deployment/a", "", badNamespace},
		{"resume", "-n kube-system rollout resume deployment/a", "", badNamespace},
		{"restart", "-n kube-system rollout restart deployment/a", "", badNamespace},
	}
	for style, restrictions := range map[string]*linkv1.Account{
		"allow": {Namespaces: []string{"shop"}, Kinds: []string{"cm", "deployments", "secret.example.com"}},
		"omit":  {OmitNamespaces: []string{"kube-system"}, OmitKinds: []string{"Secrets", "crontabs"}},
	} {
		for _, c := range cases {
			runWithFixture(t, style+"/"+c.name, func(t *testing.T, w *fixture) {
				op, mutation, err := kubectl.Parse(strings.Fields(c.args), []byte(c.stdin))
				must.NoError(t, err)
				w.kubectl("*", applyCommand(strings.Replace(workload("Deployment", "a", "1"), `"n"`, `"shop"`, 1)))
				w.restrict(2, restrictions)
				_, problem := w.run(t, op, mutation)
				if c.want == "" {
					if problem != "" || len(w.changed) != 3 {
						t.Errorf("changed %v, want all members: %s", w.changed, problem)
					}
					return
				}
				// An invalid manifest is rejected before any member is considered.
				invalid := strings.HasPrefix(c.want, "a manifest")
				if strings.Contains(problem, "shop-02: ") == invalid || !strings.Contains(problem, c.want) {
					t.Errorf("error = %q, want %q for shop-02", problem, c.want)
				}
				if len(w.dryRuns)+len(w.changed) > 0 {
					t.Errorf("dry run on %v and change on %v, want neither", w.dryRuns, w.changed)
				}
			})
		}
	}
}

func TestChange_EnforcesRestrictionsOfSkippedMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(3)
		w.specs[0].SkipDisconnected = true
		w.restrict(1, &linkv1.Account{Namespaces: []string{"shop"}})
		w.intercept = func(member string, _ *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if member == "shop-01" {
				return nil, "", disconnectedError{}
			}
			return nil, "", nil
		}
		_, problem := w.run(t, applyConfigMapOp("a", "1"), true)
		if len(w.changed) > 0 || !strings.Contains(problem, `shop-01: namespace "n" is not allowed`) {
			t.Errorf("changed %v: %s", w.changed, problem)
		}
	})
}

func TestChange_RechecksMemberBeforeItsWave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for want, update := range map[string]func(*fixture){
			`shop-02: namespace "n" is not allowed`: func(w *fixture) {
				w.restrict(2, &linkv1.Account{OmitNamespaces: []string{"n"}})
			},
			"shop-02: cannot check": func(w *fixture) { w.accounts = w.accounts[:2] },
		} {
			w := newFixture(3)
			w.intercept = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
				if member == "shop-00" && op.GetApply() != nil {
					update(w)
				}
				return nil, "", nil
			}
			_, problem := w.run(t, applyConfigMapOp("a", "1"), true)
			if slices.Contains(w.changed, "shop-02") || !strings.Contains(problem, want) {
				t.Errorf("changed %v with error %q, want %q", w.changed, problem, want)
			}
		}
	})
}

func TestChange_ResumeUsesCurrentRestrictions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(30)
		op := applyConfigMapOp("a", "1")
		resume := w.crashDuring(t, op, "shop-02")
		w.restrict(29, &linkv1.Account{OmitNamespaces: []string{"n"}})
		w.addMember() // A new member is not part of the rollout.
		_, problem := w.resumeCommand(t, op, resume)
		if slices.Contains(w.changed, "shop-29") || slices.Contains(w.changed, "shop-30") ||
			!strings.Contains(problem, `shop-29: namespace "n" is not allowed`) {
			t.Errorf("changed %v: %s", w.changed, problem)
		}
	})
}

func TestSync_SkipsResourcesThatMemberDoesNotAllow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(1)
		for _, manifest := range []string{
			manifestJSON("v1", "ConfigMap", "kube-system"),
			manifestJSON("v1", "ConfigMap", "shop"),
			manifestJSON("v1", "Secret", "shop"),
		} {
			if _, problem := w.run(t, applyOperation(manifest), true); problem != "" {
				t.Fatal(problem)
			}
		}
		w.addMember()
		w.restrict(1, &linkv1.Account{Namespaces: []string{"shop"}, OmitKinds: []string{"secret"}})
		want := []syncer.AccountResult{{Account: "shop-01", OutOfSyncObjects: []syncer.OutOfSyncObject{
			{Key: "configmap/kube-system/a",
				ProblemCode: reasoncode.OutOfScope,
				Problem:     `namespace "kube-system" is not allowed by the account's namespaces or omitNamespaces`},
			{Key: "configmap/shop/a", Missing: true},
			{Key: "secret/shop/a", Missing: true},
		}}}
		w.intercept = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			text := strings.ToLower(op.String())
			if member == "shop-01" && strings.Contains(text, "kube-system") {
				t.Errorf("the member received a request that it does not allow: %s", op)
			}
			return nil, "", nil
		}
		for _, dryRun := range []bool{true, false} {
			got, err := w.groups().Syncer.Sync(t.Context(), allVisible,
				syncer.Request{Group: "shops", Accounts: []string{"shop-01"}, DryRun: dryRun})
			must.NoError(t, err)
			if diff := cmp.Diff(want, got.Accounts); diff != "" {
				t.Errorf("dry run %t (-want +got):\n%s", dryRun, diff)
			}
		}
		got := slices.Sorted(slices.Values(w.clusters["shop-01"].writes))
		if !slices.Equal(got, []string{"create configmap/shop/a", "create secret/shop/a"}) {
			t.Errorf("got the writes %v, want only those in the allowed namespace", got)
		}
	})
}

// A plan has one kind for each step, so a command must not be able to name a second kind.
func TestChange_CannotNameSeveralKinds(t *testing.T) {
	for _, target := range []string{"cm,secret a", "cm,secret/a", "cm/a secret/a", "cm secret/a", "cm/a,secret/a"} {
		for _, verb := range []string{"delete", "patch --patch {}", "scale --replicas=1", "rollout restart"} {
			if op, _, err := kubectl.Parse(strings.Fields(verb+" "+target), nil); err == nil {
				t.Errorf("%s %s is accepted as %v", verb, target, op)
			}
		}
	}
}

func TestRollout_RejectsUnknownDefaultNamespaceThatMatters(t *testing.T) {
	const rejection = "the default namespace of shop-01 is unknown"
	for name, c := range map[string]struct {
		strategy, want string
		omitted        []string
	}{
		"no limit":           {},
		"limited namespaces": {omitted: []string{"other"}, want: rejection},
		"blue/green":         {strategy: "bluegreen", want: rejection},
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			for _, account := range w.accounts {
				account.Declaration.DefaultNamespace = "default"
				account.Declaration.OmitNamespaces = c.omitted
			}
			w.accounts[1].Declaration.DefaultNamespace = ""

			manifest := strings.Replace(workload("ReplicaSet", "web", "1"), `,"namespace":"n"`, "", 1)
			s := deployStage(applyCommand(manifest))
			s.rolloutStrategy = c.strategy
			s.checksDefaultNamespace = true
			expectText(t, w.rollOut(t, s), c.want)
		})
	}
}
