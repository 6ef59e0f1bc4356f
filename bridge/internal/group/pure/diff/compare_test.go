package diff

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func decode(t *testing.T, text string) kube.Object {
	t.Helper()
	objects, err := kube.DecodeManifests([]byte("---\n" + text))
	must.NoError(t, err)
	return objects[0]
}

// deployment returns a Deployment whose only container has the given additional fields.
func deployment(container string) string {
	return `{apiVersion: apps/v1, kind: Deployment, spec: {template: {spec: {containers: [{name: app, ` + container + `}]}}}}`
}

func describe(c Comparison, audience Audience) string {
	return strings.Join(Variant{Result: Result{Changes: c.Changes(audience)}}.Details(), "; ")
}

func TestCompare_DescribesChangesForEachAudience(t *testing.T) {
	const configMap = "{apiVersion: v1, kind: ConfigMap, %s}"
	for name, c := range map[string]struct{ format, before, after, privileged, public string }{
		"image tag": {deployment("image: %s"), "r.example.com:5000/web:2.4.0", "r.example.com:5000/web:2.4.1",
			"image 2.4.0 → 2.4.1", "image 2.4.0 → 2.4.1"},
		"image repository": {deployment("image: %s"), "r:5000/a", "r:5000/b",
			"image r:5000/a → r:5000/b", "image r:5000/a → r:5000/b"},
		"inserted variable": {deployment("env: [%s{name: B, value: b}]"), "", "{name: A, value: a}, ",
			`env[A] (none) → {"name":"A","value":"a"}`, "env[A] added"},
		"changed variable": {deployment("env: [{name: host, value: %s}]"), "a", "b",
			"env[host].value a → b", "env[host].value changed"},
		"reordered variables": {deployment("env: [%s]"), "{name: A}, {name: B}", "{name: B}, {name: A}",
			"env reordered", "env reordered"},
		"arguments": {deployment("args: [%s]"), "-v", "-v, --token=x", `args ["-v"] → ["-v","--token=x"]`, "args changed"},
		"same port for two protocols": {deployment("ports: [{containerPort: 53}, {containerPort: 53, protocol: %s}]"),
			"UDP", "SCTP", `ports[53/SCTP] (none) → {"containerPort":53,"protocol":"SCTP"}; ` +
				`ports[53/UDP] {"containerPort":53,"protocol":"UDP"} → (none)`,
			"ports[53/SCTP] added; ports[53/UDP] removed"},
		"equal quantities": {deployment("resources: {limits: %s}"), "{cpu: 500m, memory: 1Gi}",
			"{cpu: 0.5, memory: 1024Mi}", "", ""},
		"huge exponent": {deployment("resources: {limits: {cpu: %s}}"), `"1"`, `"1e999999999"`,
			"resources.limits.cpu 1 → 1e999999999", "resources.limits.cpu 1 → 1e999999999"},
		"other type": {deployment("port: %s"), "80", `"80"`, `port 80 → "80"`, `port 80 → "80"`},
		"server metadata": {configMap, "metadata: {uid: a, resourceVersion: '1'}, status: {a: 1}",
			"metadata: {generation: 2, annotations: {" + kube.LastAppliedAnnotation + ": x}}", "", ""},
		"data under a public name": {configMap, "data: {image: a}", "data: {image: b}",
			"data.image a → b", "data.image changed"},
		"data that looks like quantities": {configMap, "data: {limits: 1k}", "data: {limits: '1000'}",
			"data.limits 1k → 1000", "data.limits changed"},
		"checksum": {configMap, "metadata: {annotations: {checksum/login: aa}}",
			"metadata: {annotations: {checksum/login: bb}}",
			"annotations[checksum/login] changed", "annotations[checksum/login] changed"},
		"control characters": {configMap, `data: {"a\e[2J": x}`, `data: {"a\e[2J": "y\n\u202e"}`,
			`data["a\x1b[2J"] x → "y\n\u202e"`, `data["a\x1b[2J"] changed`},
		"long value": {fmt.Sprintf(configMap, "data: {a: "+strings.Repeat("é", 500)+"%s}"), "1", "2",
			fmt.Sprintf(`data.a "…%[1]s1" → "…%[1]s2"`, strings.Repeat("é", 15)), "data.a changed"},
		"custom resource": {"{apiVersion: example.com/v1, kind: Database, spec: %s}", "{pin: 1, replicas: 1, host: a}",
			"{pin: 2, replicas: 2, host: 'ada:pw@b'}", "host a → ada:pw@b; pin 1 → 2; replicas 1 → 2",
			"host changed; pin changed; replicas 1 → 2"},
	} {
		t.Run(name, func(t *testing.T) {
			comparison := Compare(decode(t, fmt.Sprintf(c.format, c.before)), decode(t, fmt.Sprintf(c.format, c.after)))
			if got := describe(comparison, Privileged); got != c.privileged {
				t.Errorf("privileged: got %q, want %q", got, c.privileged)
			}
			if got := describe(comparison, Public); got != c.public {
				t.Errorf("public: got %q, want %q", got, c.public)
			}
		})
	}
}

func TestChanges_HideEveryValueOfObjectsWithSecrets(t *testing.T) {
	for _, format := range []string{
		"{apiVersion: v1, kind: Secret, data: {a: %s}}",
		"{apiVersion: v1, kind: Secret, stringData: {a: %s}}",
		"{apiVersion: v1, kind: Secret, metadata: {annotations: {copy: %s}}}",
		"{apiVersion: example.com/v1, kind: Bundle, spec: {objects: [{kind: Secret, data: {host: %s}}]}}",
		`{apiVersion: v1, kind: ConfigMap, data: {a: "kind: Secret\ndata: {a: %s}"}}`,
		`{apiVersion: v1, kind: ConfigMap, data: {a: '{"b":"{\"kind\":\"Secret\",\"data\":\"%s\"}"}'}}`,
	} {
		secret, other := decode(t, fmt.Sprintf(format, "hunter2")), decode(t, fmt.Sprintf(format, "hunter"))
		empty := kube.Object{"kind": "ConfigMap"}
		for _, c := range []Comparison{
			Compare(secret, other), Compare(secret, empty), Compare(empty, secret), CompareWithManifest(other, secret),
			Drift(secret, nil, other),
		} {
			if c.IsEmpty() {
				t.Errorf("%s: no difference was found", format)
			}
			for _, change := range c.Changes(Privileged) {
				if !change.Hidden || change.Before+change.After != "" {
					t.Errorf("%s: got %+v", format, change)
				}
			}
		}
	}
}

func TestDrift_CoversOnlyFieldsOfManifest(t *testing.T) {
	for name, c := range map[string]struct{ manifest, dryRun, live, want string }{
		"fields of others":     {"image: a", "", "image: a, env: [{name: B}], tty: true", ""},
		"changed field":        {"image: a", "", "image: b", "image a → b"},
		"omitted zero":         {"tty: false", "image: a", "image: a", ""},
		"zero without dry run": {"tty: false", "", "image: a", ""},
		"changed zero":         {"tty: false", "image: a", "tty: true", "tty false → true"},
		"removed false": {"securityContext: {privileged: false}", "securityContext: {privileged: false}", "image: a",
			"securityContext.privileged false → (none)"},
		"webhook":            {"image: a", "image: mirror/a, tty: true", "image: mirror/a", ""},
		"edit after webhook": {"image: a", "image: mirror/a", "image: b", "image mirror/a → b"},
		"item in replaced list": {"rules: [{name: a}]", "rules: [{name: a}]", "rules: [{name: a}, {name: b}]",
			`rules[b] (none) → {"name":"b"}`},
		"webhook's item in replaced list": {"rules: [{name: a}]", "rules: [{name: a}, {name: b}]",
			"rules: [{name: a}, {name: b}]", ""},
	} {
		t.Run(name, func(t *testing.T) {
			var dryRun kube.Object
			if c.dryRun != "" {
				dryRun = decode(t, deployment(c.dryRun))
			}
			manifest, live := decode(t, deployment(c.manifest)), decode(t, deployment(c.live))
			if got := describe(Drift(manifest, dryRun, live), Privileged); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
			if c.want != "" && !MayHaveDrifted(manifest, live) {
				t.Error("the check would skip this drift")
			}
		})
	}
}

func TestDrift_ComparesSelectorsAsWhole(t *testing.T) {
	for _, c := range []struct{ manifest, live, want string }{
		{"podSelector: {}", "podSelector: {}", ""},
		{"podSelector: {}", "podSelector: {matchLabels: {app: a}}", "podSelector.matchLabels.app (none) → a"},
		{"selector: {app: a}", "selector: {app: a, track: b}", "selector.track (none) → b"},
		{"selector: {app: a}", "selector: {app: a, rollouts-pod-template-hash: b}", ""},
		{"type: ClusterIP", "type: ClusterIP, selector: {app: a}", ""},
	} {
		const format = "{apiVersion: v1, kind: Service, spec: {%s}}"
		manifest, live := decode(t, fmt.Sprintf(format, c.manifest)), decode(t, fmt.Sprintf(format, c.live))
		// An apply keeps the keys that others have added, so the dry run returns the live object.
		if got := describe(Drift(manifest, live, live), Privileged); got != c.want ||
			MayHaveDrifted(manifest, live) != (c.want != "") {
			t.Errorf("%s: got %q, want %q", c.live, got, c.want)
		}
	}
}
