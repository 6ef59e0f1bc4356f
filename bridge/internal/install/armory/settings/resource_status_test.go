package settings_test

import (
	"fmt"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/readiness"
	"github.com/fairlead/fairlead/bridge/internal/install/armory/settings"
	"github.com/fairlead/fairlead/internal/health"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// convertedPolicy returns the policy of a bridge that is configured with the rules for a Clouddriver profile.
func convertedPolicy(t *testing.T, profile string) readiness.Policy {
	t.Helper()
	rules, err := settings.HealthRules("clouddriver.yml", []byte(profile))
	must.NoError(t, err)
	const required = "keyFile: /k\ndatabase.dsn: u@tcp(h)/d\nplugin.secretFile: /s\nadmin.tokenFile: /t\n"
	c, err := config.Parse("bridge.yml", []byte(required+rules), func(string) (string, bool) { return "", false })
	if err != nil {
		t.Fatalf("%v\n%s", err, rules)
	}
	return readiness.Policy{Rules: readiness.NewRules(c.Health.Rules...)}
}

func TestHealthRules_GiveArmorysResults(t *testing.T) {
	const states = `{
	  stable: {markAsUnavailableUntilStable: true, conditions: [{type: Ready, status: True, message: }],
	    fields: [{"status.values.[0].ready": "True", status.count: 0}, {"status.tags(a.b/c)": "it's \"up\""}]},
	  failed: {conditions: [{type: Progressing, reason: Timeout}], fields: [{status: {broken: True}}]},
	  unavailable: {conditions: [{type: Reconciling, status: "True"}]}}`
	const plugin = "spinnaker.extensibility:\n plugins:\n  Armory.K8sCustomResourceStatus: {enabled: true, config: %s}"
	list := `kind: [{name: Queue.example.com, status: ` + states + `}]`
	for name, profile := range map[string]string{
		"mapping":  fmt.Sprintf(plugin, `{kind: {Queue: `+states+`}}`),
		"list":     fmt.Sprintf(plugin, `{`+list+`}`),
		"built in": `armory: {k8s-custom-resource-status: {enabled: true, ` + list + `}}`,
	} {
		policy := convertedPolicy(t, strings.ReplaceAll(profile, "\t", "  "))
		for status, want := range map[string]health.State{
			`{conditions: [{type: Ready, status: "True"}]}`:                                      health.Healthy,
			`{conditions: [{type: Ready, status: "False"}]}`:                                     health.Progressing,
			`{conditions: [{type: Ready, status: "True"}, {type: Reconciling, status: "True"}]}`: health.Progressing,
			`{conditions: [{type: Progressing, status: "False", reason: Timeout}]}`:              health.Failed,
			`{conditions: [{type: Progressing, status: "True"}]}`:                                health.Progressing,
			`{values: [{ready: "True"}], count: 0}`:                                              health.Healthy,
			`{values: [{ready: "True"}], count: 1}`:                                              health.Progressing,
			`{values: [], count: 0}`:                                                             health.Progressing,
			`{tags: {a.b/c: "it's \"up\""}}`:                                                     health.Healthy,
			`{broken: true}`:                                                                     health.Failed,
		} {
			var object map[string]any
			must.NoError(t, yaml.Unmarshal([]byte("{apiVersion: example.com/v1, kind: Queue, status: "+status+"}"), &object))
			if got := policy.Assess(object, nil); got.State != want || strings.Contains(got.Reason, "cannot evaluate") {
				t.Errorf("%s: %s: got %v, want %v", name, status, got.Status, want)
			}
		}
	}
}

func TestHealthRules_SettingsForAllKindsRequireTheAnnotation(t *testing.T) {
	policy := convertedPolicy(t, `
armory.k8s-custom-resource-status:
  status.stable: {failIfNoMatch: true, fields: [{status.phase: Up}]}
  kind: [{name: Queue.example.com, status: {failed: {fields: [{status.phase: Down}]}}}]`)
	object := map[string]any{"apiVersion": "example.com/v1", "kind": "Queue", "status": map[string]any{"phase": "New"}}
	if got := policy.Assess(object, nil); !policy.ShouldWaitFor(object) || got.State != health.Healthy {
		t.Errorf("a kind with its own rule: %+v", got)
	}
	if object["kind"] = "Topic"; policy.ShouldWaitFor(object) {
		t.Error("waits for a kind without a rule or an annotation")
	}
	object["metadata"] = map[string]any{"annotations": map[string]any{readiness.WaitAnnotation: "true"}}
	if got := policy.Assess(object, nil); got.State != health.Failed {
		t.Errorf("failIfNoMatch: %+v", got)
	}
}

func TestCheck_ExplainsCustomResourceStatusSettings(t *testing.T) {
	for section, want := range map[string]string{
		`{status: {stable: {conditions: [{type: Ready}]}}}`:    "status.stable.conditions moved health.rules[].healthy",
		`{status: {paused: {fields: [{a: b}]}}}`:               "obsolete Fairlead has no paused state",
		`{status: {stabel: {fields: [{a: b}]}}}`:               "status.stabel.fields unknown",
		`{status: {failed: {fields: text}}}`:                   "unknown expected a list",
		`{status: {failed: {fields: [{"a[x": b}]}}}`:           `refused cannot convert the item: invalid field path "a[x"`,
		`{status: {failed: {conditions: [{typ: Ready}]}}}`:     `refused cannot convert the item: unknown field "typ"`,
		`{kind: [{status: {}}]}`:                               "unknown the item has no name",
		`{kind: {Deployment.apps: {failed: {fields: [a]}}}}`:   "rules apply only to custom resources",
		`{status: {failed: {fields: [a: b]}}, enabled: false}`: "status.failed.fields obsolete",
	} {
		found, err := settings.Check("clouddriver.yml", []byte("armory.k8sCustomResourceStatus: "+section))
		must.NoError(t, err)
		if len(found) == 0 || !strings.Contains(fmt.Sprintln(found[0].Path, found[0].Status, found[0].Advice), want) {
			t.Errorf("%s: got %v, want %q", section, found, want)
		}
	}
}
