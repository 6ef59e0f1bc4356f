package substitution

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func newSpec() *groupspec.Spec {
	return &groupspec.Spec{
		Values: groupspec.Values{
			"replicas": int64(2), "debug": true, "nested": "((fairlead.account))", "structure": "\"},\nb: {c",
		},
		Overrides: []groupspec.Override{
			{Labels: map[string]string{"tier": "large"}, Values: groupspec.Values{"size": "XL"}},
			{Accounts: []string{"other"}, Values: groupspec.Values{"host": "other.example.com", "replicas": int64(30)}},
		},
	}
}

func lookupOf(account string) Lookup {
	return ForMember(newSpec(), account, map[string]string{"tier": "large", "example.com/zone": "a", "bad": "x\ny: z"})
}

func apply(manifest string) *linkv1.Operation {
	return &linkv1.Operation{Operation: &linkv1.Operation_Apply{Apply: &linkv1.Apply{Manifests: []byte(manifest)}}}
}

// object returns an operation that applies an object with the given YAML fields.
func object(apiVersion, kind, fields string) *linkv1.Operation {
	return apply(fmt.Sprintf("apiVersion: %s\nkind: %s\nmetadata: {name: web}\n%s", apiVersion, kind, fields))
}

func widget(fields string) *linkv1.Operation { return object("example.com/v1", "Widget", fields) }

func patch(kind, patchType, body string) *linkv1.Operation {
	return &linkv1.Operation{Operation: &linkv1.Operation_Patch{Patch: &linkv1.Patch{
		Kind: kind, Name: "web", Type: patchType, Patch: []byte(body),
	}}}
}

func parse(t *testing.T, op *linkv1.Operation) (*Template, error) {
	t.Helper()
	p, err := plan.New([]*linkv1.Operation{op}, "seed", nil)
	must.NoError(t, err)
	return Parse(p, newSpec())
}

func render(t *testing.T, op *linkv1.Operation, account string) (plan.Step, error) {
	t.Helper()
	template, err := parse(t, op)
	if err != nil {
		return plan.Step{}, err
	}
	if template == nil {
		t.Fatalf("found no placeholder in %v", op)
	}
	p, err := template.Render(lookupOf(account))
	if err != nil {
		return plan.Step{}, err
	}
	return p.Steps[0], nil
}

func toJSON(t *testing.T, value any) string {
	t.Helper()
	content, err := json.Marshal(value)
	must.NoError(t, err)
	return string(content)
}

func TestRender_ReplacesPlaceholders(t *testing.T) {
	for text, want := range map[string]string{
		"((fairlead.account))":                                `"shop-1"`,
		"((fairlead.labels.example.com/zone))":                `"a"`,
		"((fairlead.values.replicas))":                        `2`,
		"((fairlead.values.debug))":                           `true`,
		"((fairlead.values.replicas|string))":                 `"2"`,
		"-n=((fairlead.values.replicas))":                     `"-n=2"`,
		"((fairlead.values.debug))((fairlead.values.size))":   `"trueXL"`,
		"(((fairlead.account))) ((other)) ${a} {{b}}":         `"(shop-1) ((other)) ${a} {{b}}"`,
		"max((fairlead_accounts)) ((fairlead.account))":       `"max((fairlead_accounts)) shop-1"`,
		"$((FAIRLEAD_RETRIES + 1)) ((!fairlead_a))":           `"$((FAIRLEAD_RETRIES + 1)) ((fairlead_a))"`,
		"((fairlead-ca)) ((fairlead:up)) ((!fairlead":         `"((fairlead-ca)) ((fairlead:up)) ((fairlead"`,
		"((fairlead.values.nested))":                          `"((fairlead.account))"`,
		"((fairlead.values.structure))":                       `"\"},\nb: {c"`,
		"((!fairlead.account)) ((!!fairlead $((!fairlead+1))": `"((fairlead.account)) ((!fairlead $((fairlead+1))"`,
	} {
		step, err := render(t, widget("spec: {list: ["+toJSON(t, text)+"]}"), "shop-1")
		must.NoError(t, err)
		sent, err := kube.Decode(kube.Manifests(step.Op))
		must.NoError(t, err)
		if got := toJSON(t, sent["spec"]); got != `{"list":[`+want+`]}` {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

func TestRender_ReplacesPlaceholdersInPatches(t *testing.T) {
	for want, op := range map[string]*linkv1.Operation{
		`{"spec":{"replicas":2}}`: patch("deployment", "merge", "spec:\n  replicas: ((fairlead.values.replicas))"),
		`[{"op":"add","path":"/data/a","value":"shop-1"}]`: patch("configMap", "json",
			`[{"op":"add","path":"/data/a","value":"((fairlead.account))"}]`),
	} {
		step, err := render(t, op, "shop-1")
		must.NoError(t, err)
		if got := string(step.Op.GetPatch().GetPatch()); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestTemplate_RejectsInvalidInput(t *testing.T) {
	const account = "((fairlead.account))"
	metadata := func(fields string) *linkv1.Operation { return apply("apiVersion: v1\nkind: Pod\nmetadata: " + fields) }
	secret := func(fields string) *linkv1.Operation { return object("v1", "Secret", fields) }
	selected := metadata("{name: a, labels: {x: " + account + "}}")
	selected.GetApply().LabelSelector = "x=shop-1"
	for _, c := range []struct {
		op   *linkv1.Operation
		want string
	}{
		{widget("a: ((fairlead.value.x))"), `a: invalid placeholder "((fairlead.value.x))"; did you mean ((fairlead.values.x))?`},
		{widget("a: ((fairlead_values.x))"), "invalid placeholder"},
		{widget("a: ((fairlead-account))"), "invalid placeholder"},
		{widget("a: ((farlead.values.x))"), "did you mean ((fairlead.values.x))?"},
		{widget("a: ((fairlaed.account))"), "did you mean ((fairlead.account))?"},
		{widget("a: ((fair-lead.labels.x))"), "did you mean ((fairlead.labels.x))?"},
		{widget("a: (( fairlead.account ))"), "did you mean ((fairlead.account))?"},
		{widget("a: ((Fairlead.account)"), "did you mean ((fairlead.account))?"},
		{widget("a: ((fairlead.values.x | str))"), "did you mean ((fairlead.values.x|string))?"},
		{widget("a: ((fairlead.values.x|upper))"), "or write ((!fairlead for the literal text"},
		{widget("a: ((fairlead.values.((fairlead.labels.tier))))"), "invalid placeholder"},
		{widget("a: ((fairlead.values.replica))"), `is not defined (did you mean "replicas"?)`},
		{widget("a: ((fairlead.values.unheard-of))"), "is not defined (add it"},
		{widget("a: [((fairlead.values.host))]"), "web: a[0]: ((fairlead.values.host)) has no default"},
		{widget("a: ((fairlead.labels.region))"), "needs an account label that is not set"},
		{widget("a: ((fairlead.labels.bad))"), "the label is invalid"},
		{widget("a: {" + account + ": b}"), "not allowed in a key"},
		{widget("a: " + strings.Repeat(account, maxPlaceholders+1)), "too many placeholders"},
		{object(account, "Pod", ""), "same identity"},
		{object("v1", account, ""), "same identity"},
		{metadata("{name: " + account + "}"), "same identity"},
		{metadata("{generateName: " + account + "}"), "same identity"},
		{metadata("{name: a, namespace: " + account + "}"), "same identity"},
		{metadata("{name: a, annotations: {strategy.spinnaker.io/versioned: " + account + "}}"), "read once"},
		{metadata("{name: a, labels: {b: ((fairlead.values.debug))}}"), "needs a string (write ((fairlead.values.debug|string)))"},
		{selected, "the label selector uses that label"},
		{object("v1", "Pod", "spec: {containers: [{env: [{value: ((fairlead.values.replicas))}]}]}"), "needs a string"},
		{object("apps/v1", "Deployment", "spec: {replicas: "+account+"}"), "spec.replicas: the field needs an integer"},
		{secret("data: {a: " + account + "}"), "use stringData"},
		{secret("data: {a: " + base64.StdEncoding.EncodeToString([]byte("x"+account)) + "}"), "use stringData"},
		{secret("stringData: {a: ((fairlead.hunter2))}"), "stringData.a: invalid placeholder; use"},
		{secret("stringData: {a: ((fairlead.values.size))}"), "selects by labels"},
		{widget("a: {kind: Secret, b: ((fairlead.values.size))}"), "selects by labels"},
		{patch("secrets.v1.", "merge", "stringData: {a: ((fairlead.values.size))}"), "selects by labels"},
		{patch("pod", "json", `[{"op":"remove","path":"/`+account+`"}]`), `only in "value"`},
		{patch("pod", "json", `[{"op":"add","path":"/metadata/name","value":"`+account+`"}]`), "same identity"},
		{patch("pod", "merge", "{"+account), "not valid JSON or YAML"},
		{&linkv1.Operation{Operation: &linkv1.Operation_Delete{Delete: &linkv1.Delete{Kind: "pod", Name: account}}},
			"same identity"},
	} {
		if _, err := render(t, c.op, "shop-1"); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%.200v: got %v, want %q", c.op, err, c.want)
		}
	}
}

func TestRender_SharesPlanBetweenMembersWithSameValues(t *testing.T) {
	template, err := parse(t, widget("a: ((fairlead.values.replicas))"))
	must.NoError(t, err)
	plans := map[string]*plan.Plan{}
	for _, account := range []string{"shop-1", "other", "shop-2"} {
		plans[account], err = template.Render(lookupOf(account))
		must.NoError(t, err)
	}
	if plans["shop-1"] != plans["shop-2"] || plans["shop-1"].Digest == plans["other"].Digest {
		t.Errorf("got the plans %v, want only the shops to share one", plans)
	}
	if got := plans["other"].Template.Steps[0].Manifest["a"]; got != "((fairlead.values.replicas))" {
		t.Errorf("the template changed to %v", got)
	}
}

func versionedSecret(text string) *linkv1.Operation {
	return apply(`{"apiVersion":"v1","kind":"Secret","metadata":{"name":"a-v000","annotations":` +
		`{"artifact.spinnaker.io/name":"a","artifact.spinnaker.io/version":"v000"}},"stringData":{"a":"` + text + `"}}`)
}

func TestRecoverTemplate_RequiresCurrentValues(t *testing.T) {
	const text = "hunter2 é((fairlead.values.replicas)) ((!fairlead ((fairlead.values.nested))."
	step, err := render(t, versionedSecret(text), "shop-1")
	must.NoError(t, err)
	if annotation := step.Manifest.Annotation(PositionsAnnotation); strings.Contains(annotation, "hunter2") ||
		HasPlaceholder([]byte(annotation)) {
		t.Errorf("the annotation quotes the manifest: %s", annotation)
	}
	template, isCurrent := RecoverTemplate(step.Manifest, lookupOf("shop-2"))
	if got := template.NestedObject("stringData")["a"]; !isCurrent || got != text {
		t.Errorf("got %q and %t, want the template", got, isCurrent)
	}
	if _, isCurrent := RecoverTemplate(step.Manifest, lookupOf("other")); isCurrent {
		t.Error("a version with other values is current")
	}
}

func TestRecoverTemplate_RejectsInvalidAnnotation(t *testing.T) {
	step, err := render(t, versionedSecret("((fairlead.account))"), "shop-1")
	must.NoError(t, err)
	for _, annotation := range []string{
		`{`, `[{"path":[]}]`, `[{"path":["stringData"]}]`, `[{"path":["missing","0"]}]`,
		`[{"path":["stringData","a"],"spans":[{"start":-1,"end":2}]}]`,
		`[{"path":["stringData","a"],"spans":[{"start":0,"end":99}]}]`,
		`[{"path":["stringData","a"],"spans":[{"start":0,"end":6,"source":"fairlead.values.host))"}]}]`,
	} {
		applied, _ := positionsPath.with(map[string]any(step.Manifest), annotation).(map[string]any)
		if template, isCurrent := RecoverTemplate(applied, lookupOf("shop-1")); isCurrent {
			t.Errorf("%s: got %v", annotation, template)
		}
	}
}
