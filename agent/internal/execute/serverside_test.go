package execute

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/fairlead/fairlead/agent/internal/config"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// spinnakerAnnotations holds the annotations that Clouddriver adds to every manifest.
const spinnakerAnnotations = `"annotations":{"artifact.spinnaker.io/name":"web","moniker.spinnaker.io/application":"web"}`

func largeConfigMap(annotations string, keys ...string) string {
	data := `"small":"x"`
	for _, k := range keys {
		data += fmt.Sprintf(`,%q:%q`, k, strings.Repeat("y", 200_000))
	}
	return fmt.Sprintf(`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"big",%s},"data":{%s}}`, annotations,
		data)
}

func TestApply_UsesServerSideForLargeResources(t *testing.T) {
	t.Parallel()
	env := newTestEnv(t)
	if out := env.kubectl(env.agentNS, largeConfigMap(spinnakerAnnotations, "a", "b"), "apply", "-f",
		"-"); !strings.Contains(out.stderr, "metadata.annotations: Too long") {
		t.Fatalf("kubectl did not reject the large manifest: %s", out.stderr)
	}
	for _, keys := range [][]string{{"a", "b"}, {"b", "c"}, nil, {"a"}, {"c", "d"}, {"d"}} {
		o := env.execute(t.Context(), apply(largeConfigMap(spinnakerAnnotations, keys...)).op(env.agentNS),
			&strings.Builder{})
		if len(o.GetFailures()) > 0 {
			t.Fatalf("%v: %v", keys, o.GetFailures())
		}
		if large := strings.Contains(strings.Join(o.GetWarnings(), " "),
			"using server-side apply for configmaps/big because its last applied configuration exceeds the annotation size limit of 262144 bytes"); large != (len(keys) > 1) {
			t.Errorf("%v: %q", keys, o.GetWarnings())
		}
		var live struct{ Data map[string]string }
		env.read(env.agentNS, "cm/big", &live)
		var gotKeys []string
		for k := range live.Data {
			gotKeys = append(gotKeys, k)
		}
		slices.Sort(gotKeys)
		if want := append(slices.Clone(keys), "small"); !slices.Equal(gotKeys, want) {
			t.Errorf("applied %v, there are %v", want, gotKeys)
		}
	}
}

func TestApply_KeepsOutputOrderWithMixedModes(t *testing.T) {
	t.Parallel()
	env := newTestEnv(t)
	var out strings.Builder
	o := env.execute(t.Context(), apply(largeConfigMap(spinnakerAnnotations, "a", "b")+"\n---\n"+configMap).
		op(env.agentNS), &out)
	if len(o.GetFailures()) > 0 || o.GetState() != linkv1.Outcome_STATE_DONE {
		t.Fatal(o)
	}
	if big, small := strings.Index(out.String(), `"name":"big"`), strings.Index(out.String(), `"name":"cm"`); big < 0 ||
		small < big {
		t.Errorf("big at %d, small at %d", big, small)
	}
}

func TestApply_HonorsServerSidePolicyAndAnnotation(t *testing.T) {
	t.Parallel()
	env := newTestEnv(t)
	managers := func(object string) string {
		return env.kubectl(env.agentNS, "", "get", object, "-o",
			`jsonpath={range .metadata.managedFields[*]}{.manager} {.operation},{end}`, "--show-managed-fields").stdout
	}
	serverSideManifest := strings.Replace(configMap, `"name":"cm"`, `"name":"cm","annotations":{"`+config.ServerSideAnnotation+
		`":"enabled"}`, 1)
	for _, c := range []struct{ policy, manifest, want string }{
		{"", serverSideManifest, "kubectl Apply,"},
		{"never", serverSideManifest, "kubectl-client-side-apply Update,"},
		{"always", configMap, "kubectl Apply,"},
		{"", configMap, "kubectl-client-side-apply Update,"},
	} {
		env.executor = New(env.cluster, Options{ServerSideApply: config.ServerSideApply{Enabled: c.policy}})
		if out := env.run(apply(c.manifest).op(env.agentNS)); out.exitCode != 0 || out.stderr != "" {
			t.Fatal(out.stderr)
		}
		if got := managers("cm/cm"); got != c.want {
			t.Errorf("%q: %s, want %s", c.policy, got, c.want)
		}
		env.mustKubectl(env.agentNS, "", "delete", "cm", "cm")
	}
}

// spinnakerConfigMap returns a ConfigMap manifest with keys and Clouddriver's annotations.
func spinnakerConfigMap(keys ...string) string {
	return configMapWithKeys(","+spinnakerAnnotations, keys...)
}

func TestApply_AcceptsExportedManifests(t *testing.T) {
	t.Parallel()
	const identity = `,"uid":"5c3ecf6b-0d9c-4b51-a0c2-0a1b9c6f2f55","resourceVersion":"7"`
	serverSideManifest := `,"annotations":{"` + config.ServerSideAnnotation + `":"enabled"}` + identity + exportedMetadata
	large := strings.Replace(largeConfigMap(`"labels":{}`, "a", "b"), `"name":"big"`, `"name":"big"`+exportedMetadata, 1)
	for _, manifest := range []string{configMapWithKeys(serverSideManifest, "a"), large} {
		env := newTestEnv(t)
		for range 2 {
			if out := env.run(apply(manifest).op(env.agentNS)); out.exitCode != 0 {
				t.Error(out.stderr)
			}
			// kubectl cannot change the UID or resourceVersion either.
			manifest = strings.Replace(manifest, identity, "", 1)
		}
	}
}

// Without the migration, the apply would succeed and keep the fields that the manifest has dropped.
func TestSwitchToServerSide_FailsIfMigrationFails(t *testing.T) {
	conflicts := slices.Repeat([]watchInterceptor{forward, respondConflict}, maxConflictRetries+1)
	for name, responses := range map[string][]watchInterceptor{
		"failed read":    {respondBadRequest},
		"rejected patch": {forward, respondBadRequest},
		"conflicts":      conflicts,
	} {
		t.Run(name, func(t *testing.T) {
			runInMemory(t, func(t *testing.T, f *diagnoseFixture) {
				f.mustRun(apply(largeConfigMap(spinnakerAnnotations, "a")).op("default"))
				f.script(responses...)

				outcome, _ := f.run(apply(largeConfigMap(spinnakerAnnotations, "b", "c")).op("default"))

				if hasSucceeded(outcome) {
					t.Errorf("got %v, want a failure", outcome)
				}
			})
		})
	}
}

// Helm can own the last-applied annotation, if its chart has a manifest that was exported from a cluster.
func TestSwitchToServerSide_KeepsFieldsOfOtherServerSideManagers(t *testing.T) {
	const annotations = `"annotations":{"moniker.spinnaker.io/application":"web","` +
		corev1.LastAppliedConfigAnnotation + `":"{}"}`
	runInMemory(t, func(t *testing.T, f *diagnoseFixture) {
		f.mustRun(apply(largeConfigMap(annotations, "helm"), "--server-side", "--field-manager=helm").op("default"))

		for _, keys := range [][]string{{"a", "b"}, nil} {
			got := f.mustRun(apply(largeConfigMap(spinnakerAnnotations, keys...)).op("default"))
			if !strings.Contains(got, `"helm":`) {
				t.Errorf("the apply of the keys %q removed the other manager's key", keys)
			}
		}
	})
}
