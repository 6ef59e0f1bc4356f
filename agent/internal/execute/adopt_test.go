package execute

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// spinnakerAnnotations holds the annotations that Clouddriver adds to every manifest.
const spinnakerAnnotations = `"annotations":{"artifact.spinnaker.io/name":"web","moniker.spinnaker.io/application":"web"}`

func sidecarDeployment(annotations string, withSidecar bool) string {
	container, env, volume := "", `{"name":"KEPT","value":"1"}`, ""
	if withSidecar {
		container = `,{"name":"sidecar","image":"s","volumeMounts":[{"name":"scratch","mountPath":"/x"}]}`
		env += `,{"name":"GONE","value":"2"}`
		volume = `,"volumes":[{"name":"scratch","emptyDir":{}}]`
	}
	return fmt.Sprintf(`{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"web",%s},"spec":{"replicas":0,"selector":{"matchLabels":{"app":"web"}},
"template":{"metadata":{"labels":{"app":"web"}},"spec":{"containers":[{"name":"c","image":"i","env":[%s]}%s]%s}}}}`, annotations, env, container, volume)
}

// deploymentSummary lists the contents of a Deployment's pod template, and its server-side apply managers.
type deploymentSummary struct {
	Containers, Env, Volumes []string
	Appliers                 []string
}

func (env *testEnv) summarizeDeployment() deploymentSummary {
	env.t.Helper()
	var o struct {
		Metadata metav1.ObjectMeta
		Spec     struct {
			Template struct {
				Spec struct {
					Containers []struct {
						Name string
						Env  []struct{ Name string }
					}
					Volumes []struct{ Name string }
				}
			}
		}
	}
	env.read(env.agentNS, "deploy/web", &o)
	var s deploymentSummary
	for _, c := range o.Spec.Template.Spec.Containers {
		s.Containers = append(s.Containers, c.Name)
		for _, e := range c.Env {
			s.Env = append(s.Env, e.Name)
		}
	}
	for _, v := range o.Spec.Template.Spec.Volumes {
		s.Volumes = append(s.Volumes, v.Name)
	}
	for _, m := range o.Metadata.ManagedFields {
		if m.Operation == metav1.ManagedFieldsOperationApply {
			s.Appliers = append(s.Appliers, m.Manager)
		}
	}
	return s
}

func TestAdopt_RemovesFieldsOfPreviousManager(t *testing.T) {
	t.Parallel()
	for _, previousManager := range []string{"kubectl", "old-agent"} {
		for _, serverSide := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, then server-side %v", previousManager, serverSide), func(t *testing.T) {
				t.Parallel()
				env := newTestEnv(t)
				env.mustKubectl(env.agentNS, sidecarDeployment(spinnakerAnnotations, true), "apply", "--server-side",
					"--field-manager="+previousManager, "-f", "-")
				want := deploymentSummary{Containers: []string{"c"}, Env: []string{"KEPT"}}
				var flags []string
				if serverSide {
					flags, want.Appliers = []string{"--server-side=true"}, []string{"kubectl"}
				}
				var warnings []string
				for range 2 {
					o := env.execute(t.Context(), apply(sidecarDeployment(spinnakerAnnotations, false), flags...).
						op(env.agentNS), &strings.Builder{})
					if len(o.GetFailures()) > 0 {
						t.Fatal(o)
					}
					warnings = append(warnings, o.GetWarnings()...)
				}
				if diff := cmp.Diff(want, env.summarizeDeployment()); diff != "" {
					t.Error(diff)
				}
				adopted := slices.DeleteFunc(warnings, func(s string) bool {
					return !strings.Contains(s, "was previously applied server-side by a different field manager")
				})
				if want := map[bool]int{true: 0, false: 1}[serverSide &&
					previousManager == "kubectl"]; len(adopted) != want {
					t.Errorf("%d adoptions: %q", len(adopted), warnings)
				}
			})
		}
	}
}

func TestAdopt_KeepsSharedFields(t *testing.T) {
	t.Parallel()
	env := newTestEnv(t)
	env.mustKubectl(env.agentNS, strings.Replace(sidecarDeployment(spinnakerAnnotations, true), `"replicas":0`, `"replicas":2`, 1), "apply",
		"--server-side", "--field-manager=old-agent", "-f", "-")
	env.mustKubectl(env.agentNS, `{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"web"},"spec":{"replicas":2}}`,
		"apply", "--server-side", "--field-manager=autoscaler", "-f", "-")
	if out := env.run(apply(strings.Replace(sidecarDeployment(spinnakerAnnotations, false), `"replicas":0,`,
		"", 1)).op(env.agentNS)); out.exitCode != 0 {
		t.Fatal(out.stderr)
	}
	if out := env.kubectl(env.agentNS, "", "get", "deploy", "web", "-o=jsonpath={.spec.replicas}"); out.stdout != "2" {
		t.Errorf("replicas: %s", out.stdout)
	}
	if diff := cmp.Diff(deploymentSummary{Containers: []string{"c"}, Env: []string{"KEPT"},
		Appliers: []string{"autoscaler"}},
		env.summarizeDeployment()); diff != "" {
		t.Error(diff)
	}
}

func TestAdopt_KeepsNestedSharedFields(t *testing.T) {
	t.Parallel()
	env := newTestEnv(t)
	env.mustKubectl(env.agentNS, strings.Replace(sidecarDeployment(spinnakerAnnotations, true), `"replicas":0`,
		`"replicas":0,"strategy":{"type":"RollingUpdate","rollingUpdate":{"maxUnavailable":3,"maxSurge":4}}`, 1),
		"apply", "--server-side", "--field-manager=old-agent", "-f", "-")
	env.mustKubectl(env.agentNS, `{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"web"},"spec":{"strategy":{"rollingUpdate":{"maxSurge":4}}}}`, "apply", "--server-side", "--field-manager=other", "-f", "-")
	if out := env.run(apply(sidecarDeployment(spinnakerAnnotations, false)).op(env.agentNS)); out.exitCode != 0 {
		t.Fatal(out.stderr)
	}
	if out := env.kubectl(env.agentNS, "", "get", "deploy", "web",
		"-o=jsonpath={.spec.strategy.rollingUpdate.maxSurge} {.spec.strategy.rollingUpdate.maxUnavailable}"); out.stdout != "4 25%" {
		t.Errorf("surge and unavailable: %s", out.stdout)
	}
	if diff := cmp.Diff(deploymentSummary{Containers: []string{"c"}, Env: []string{"KEPT"},
		Appliers: []string{"other"}},
		env.summarizeDeployment()); diff != "" {
		t.Error(diff)
	}
}

// kubectl adopts nothing in this direction, and the agent must match kubectl for resources that Spinnaker did not
// deploy.
func TestAdopt_IgnoresResourcesNotDeployedBySpinnaker(t *testing.T) {
	t.Parallel()
	env := newTestEnv(t)
	for _, s := range []step{
		apply(sidecarDeployment(`"labels":{}`, true), "--server-side=true", "--field-manager=other").checkOwners("deploy/web"),
		apply(sidecarDeployment(`"labels":{}`, false)).checkOwners("deploy/web"),
		apply(sidecarDeployment(`"labels":{}`, false), "--server-side=true", "--force-conflicts=true").checkOwners("deploy/web"),
	} {
		env.compare(strings.Join(s.arguments, " "), s)
	}
}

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

// assertSameObject checks that kubectl and the executor produced the same resource, ignoring field ownership.
func (env *testEnv) assertSameObject(name, object string) {
	env.t.Helper()
	env.awaitDeploymentController()
	read := func(namespace string) []any {
		return decodeAndMask(env.t, env.kubectl(namespace, "", "get", "-o", "json", object).stdout, namespace)
	}
	if diff := cmp.Diff(read(env.kubectlNS), read(env.agentNS)); diff != "" {
		env.t.Errorf("%s: %s (- kubectl, + ours):\n%s", name, object, diff)
	}
}

// spinnakerConfigMap returns a ConfigMap manifest with keys and Clouddriver's annotations.
func spinnakerConfigMap(keys ...string) string {
	return configMapWithKeys(","+spinnakerAnnotations, keys...)
}

// The first deployment uses server-side apply, and later ones use client-side apply. Only field ownership may differ
// from kubectl's result.
func TestApply_RemovesDroppedFieldAfterServerSideDeploy(t *testing.T) {
	t.Parallel()
	web := func(extra string) string {
		return strings.Replace(deployment("web", "i", 0, extra), `"name":"web",`, `"name":"web",`+spinnakerAnnotations+",", 1)
	}
	for name, c := range map[string]struct {
		object string
		steps  []string
	}{
		"ConfigMap": {"cm/cm", []string{spinnakerConfigMap("a"), spinnakerConfigMap("a", "b"),
			spinnakerConfigMap("a")}},
		"Deployment": {"deploy/web", []string{web(fewerEnvAndPorts), web(envAndPorts), web(fewerEnvAndPorts), web("")}},
	} {
		for _, manager := range []string{"kubectl", "old-agent"} {
			t.Run(name+" of "+manager, func(t *testing.T) {
				t.Parallel()
				env := newTestEnv(t)
				flags := []string{"--server-side=true", "--force-conflicts=true", "--field-manager=" + manager}
				for i, manifest := range c.steps {
					s := apply(manifest, flags...)
					env.mustKubectl(env.kubectlNS, manifest, s.arguments...)
					if out := env.run(s.op(env.agentNS)); out.exitCode != 0 {
						t.Fatal(out.stderr)
					}
					env.assertSameObject(fmt.Sprintf("deploy %d", i+1), c.object)
					flags = nil
				}
			})
		}
	}
}

// Older agents left the last-applied annotation empty when they adopted a resource.
func TestApply_RemovesFieldsDespiteEmptyLastApplied(t *testing.T) {
	t.Parallel()
	env := newTestEnv(t)
	env.mustKubectl(env.agentNS, spinnakerConfigMap("a", "b"), "apply", "-f", "-")
	env.mustKubectl(env.agentNS, "", "annotate", "cm", "cm", "--overwrite", "--field-manager=kubectl-client-side-apply",
		"kubectl.kubernetes.io/last-applied-configuration=")
	if out := env.run(apply(spinnakerConfigMap("a")).op(env.agentNS)); out.exitCode != 0 {
		t.Fatal(out.stderr)
	}
	if got := env.kubectl(env.agentNS, "", "get", "cm", "cm", "-o=jsonpath={.data}").stdout; got != `{"a":"value of a"}` {
		t.Error(got)
	}
}

func TestAdopt_RemovesSidecarDespiteDuplicateEntries(t *testing.T) {
	t.Parallel()
	for name, extra := range map[string]string{
		"variable": duplicateEnv,
		"port":     `,"ports":[{"containerPort":8080,"name":"http"},{"containerPort":8080,"name":"metrics"}]`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			env := newTestEnv(t)
			env.mustKubectl(env.agentNS, sidecarDeployment(spinnakerAnnotations, true), "apply", "--server-side", "-f",
				"-")
			manifest := strings.Replace(sidecarDeployment(spinnakerAnnotations, false), `,"env":[{"name":"KEPT","value":"1"}]`, extra, 1)
			for range 2 {
				out := env.run(apply(manifest).op(env.agentNS))
				if out.exitCode != 0 || strings.Contains(out.stderr, "will retry this step") {
					t.Fatal(out.stderr)
				}
				if s := env.summarizeDeployment(); !slices.Equal(s.Containers, []string{"c"}) ||
					len(s.Volumes)+len(s.Appliers) > 0 {
					t.Errorf("%+v", s)
				}
			}
		})
	}
}

// The new image and the sidecar's removal must cause one rollout, not two.
func TestAdopt_ChangesSpecOnce(t *testing.T) {
	t.Parallel()
	env := newTestEnv(t)
	env.mustKubectl(env.agentNS, sidecarDeployment(spinnakerAnnotations, true), "apply", "--server-side",
		"--field-manager=old-agent", "-f", "-")
	manifest := strings.Replace(sidecarDeployment(spinnakerAnnotations, false), `"image":"i"`, `"image":"j"`, 1)
	if out := env.run(apply(manifest).op(env.agentNS)); out.exitCode != 0 {
		t.Fatal(out.stderr)
	}
	got := env.kubectl(env.agentNS, "", "get", "deploy", "web", "-o=jsonpath={.metadata.generation}").stdout
	if got != "2" {
		t.Errorf("generation %s", got)
	}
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
	env := newTestEnv(t)
	env.mustKubectl(env.agentNS, spinnakerConfigMap("a", "old"), "apply", "--server-side", "-f", "-")
	if out := env.run(apply(configMapWithKeys(","+spinnakerAnnotations+exportedMetadata, "a")).op(env.agentNS)); out.exitCode != 0 {
		t.Fatal(out.stderr)
	}
	if got := env.kubectl(env.agentNS, "", "get", "cm", "cm", "-o=jsonpath={.data}").stdout; got != `{"a":"value of a"}` {
		t.Errorf("a field that was removed from the manifest still exists: %s", got)
	}
}

func TestAdopt_SelectsOnlyPreviousSpinnakerManagers(t *testing.T) {
	const previous = `{"manager":"old","operation":"Apply","apiVersion":"v1","fieldsType":"FieldsV1",
"fieldsV1":{"f:metadata":{"f:annotations":{"f:moniker.spinnaker.io/application":{}}}}}`
	variant := func(entry, from, to string) string { return strings.Replace(entry, from, to, 1) }
	clientSide := variant(variant(previous, "Apply", "Update"), "moniker.spinnaker.io/application",
		corev1.LastAppliedConfigAnnotation)
	requested := targetFieldManager{name: "new", operation: metav1.ManagedFieldsOperationApply}
	emulated := requested
	emulated.adoptsClientSide = true

	for name, c := range map[string]struct {
		target targetFieldManager
		entry  string
		want   bool
	}{
		"previous manager":           {requested, previous, true},
		"same manager":               {requested, variant(previous, "old", "new"), false},
		"same name in another mode":  {newClientSideTarget("old"), previous, true},
		"another tool":               {requested, variant(previous, "moniker.spinnaker.io", "example.com"), false},
		"controller":                 {requested, variant(previous, "Apply", "Update"), false},
		"subresource":                {requested, variant(previous, "{", `{"subresource":"status",`), false},
		"another API version":        {requested, variant(previous, "v1", "v2"), false},
		"client-side, for kubectl":   {requested, clientSide, false},
		"client-side, for the agent": {emulated, clientSide, true},
		"client-side subresource":    {emulated, variant(clientSide, "{", `{"subresource":"status",`), false},
	} {
		live := &unstructured.Unstructured{}
		must.NoError(t, live.UnmarshalJSON(
			[]byte(`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"managedFields":[`+c.entry+`]}}`)))
		owners, err := fieldOwners(live)
		must.NoError(t, err)
		if got := c.target.shouldAdopt(owners[0], live); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}

// Without the transfer, a server-side apply would succeed and keep the fields that the manifest has dropped.
func TestAdopt_FailedTransferFailsOnlyServerSideApply(t *testing.T) {
	serverSide, clientSide := apply(spinnakerConfigMap("a"), "--server-side"), apply(spinnakerConfigMap("a"))
	conflicts := slices.Repeat([]watchInterceptor{forward, respondConflict}, maxAdoptAttempts)
	unreadableOwners := respondOK(`{"apiVersion":"v1","kind":"ConfigMap",
"metadata":{"name":"cm","managedFields":[{"fieldsV1":{"k:invalid":{}}}]}}`)

	for name, c := range map[string]struct {
		change      step
		responses   []watchInterceptor
		wantSuccess bool
	}{
		"server-side, rejected":          {serverSide, []watchInterceptor{forward, respondBadRequest}, false},
		"server-side, conflicts":         {serverSide, conflicts, false},
		"server-side, unreadable owners": {serverSide, []watchInterceptor{unreadableOwners}, false},
		"client-side, unreadable owners": {clientSide, []watchInterceptor{unreadableOwners}, false},
		"client-side, rejected":          {clientSide, []watchInterceptor{forward, forward, respondBadRequest}, true},
		"client-side, failed read": {
			clientSide, []watchInterceptor{forward, forward, respondConflict, respondBadRequest}, true},
	} {
		t.Run(name, func(t *testing.T) {
			runInMemory(t, func(t *testing.T, f *diagnoseFixture) {
				f.mustRun(apply(spinnakerConfigMap("a", "b"), "--server-side", "--field-manager=old").op("default"))
				f.script(c.responses...)

				outcome, _ := f.run(c.change.op("default"))

				hasWarning := strings.Contains(strings.Join(outcome.GetWarnings(), "\n"), injectedFault)
				if hasSucceeded(outcome) != c.wantSuccess || hasWarning != c.wantSuccess {
					t.Errorf("got %v", outcome)
				}
			})
		})
	}
}

func TestAdopt_KeepsOwnerThatWasAddedDuringTransfer(t *testing.T) {
	runInMemory(t, func(t *testing.T, f *diagnoseFixture) {
		f.mustRun(apply(spinnakerConfigMap("a"), "--server-side", "--field-manager=old").op("default"))
		f.interceptRequest(1, func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
			f.intercept = nil
			f.mustRun(patch("cm", "cm", "merge", `{"data":{"b":"c"}}`, false).op("default"))
			return next.RoundTrip(r)
		})

		f.mustRun(apply(spinnakerConfigMap("a"), "--server-side").op("default"))

		op := get("cm", "cm").op("default")
		op.GetGet().ManagedFields = true
		if got := f.mustRun(op); !strings.Contains(got, `"kubectl-patch"`) || strings.Contains(got, `"old"`) {
			t.Errorf("got %s, want the manager of the patch, but not the previous manager", got)
		}
	})
}

func TestAdopt_KeepsListItemsOfOtherManagers(t *testing.T) {
	manifest := func(annotations, finalizers, ports string) string {
		return `{"apiVersion":"v1","kind":"Service","metadata":{"name":"web",` + annotations +
			`,"finalizers":[` + finalizers + `]},"spec":{"ports":[` + ports + `]}}`
	}
	previous := manifest(spinnakerAnnotations, `"example.com/dropped","example.com/shared"`,
		`{"name":"kept","port":1},{"name":"dropped","port":2}`)
	injected := manifest(`"labels":{}`, `"example.com/shared","example.com/injected"`, `{"name":"injected","port":3}`)
	next := manifest(spinnakerAnnotations, "", `{"name":"kept","port":1}`)

	runInMemory(t, func(t *testing.T, f *diagnoseFixture) {
		// The operator is first, because its apply would adopt the fields of an existing Spinnaker manager.
		f.mustRun(apply(injected, "--server-side", "--field-manager=operator").op("default"))
		f.mustRun(apply(previous, "--server-side", "--field-manager=old").op("default"))

		got := f.mustRun(apply(next).op("default"))

		for item, want := range map[string]bool{
			`"example.com/dropped"`: false, `"example.com/shared"`: true, `"example.com/injected"`: true,
			`"dropped"`: false, `"kept"`: true, `"injected"`: true,
		} {
			if strings.Contains(got, item) != want {
				t.Errorf("%s exists: got %t, want %t in %s", item, !want, want, got)
			}
		}
	})
}

func TestAdopt_KeepsFieldsThatOthersAddedToListItem(t *testing.T) {
	const requests = `,"resources":{"requests":{"cpu":"1"}}`
	const limits = `{"spec":{"template":{"spec":{"containers":[{"name":"c","resources":{"limits":{"cpu":"2"}}}]}}}}`
	previous := strings.Replace(deployment("web", "i", 0, requests), `"labels"`, spinnakerAnnotations+`,"labels"`, 1)
	runInMemory(t, func(t *testing.T, f *diagnoseFixture) {
		f.mustRun(apply(previous, "--server-side", "--field-manager=old").op("default"))
		f.mustRun(patch("deploy", "web", "strategic", limits, false).op("default"))

		got := f.mustRun(apply(deployment("web", "i", 0, "")).op("default"))

		if !strings.Contains(got, `"resources":{"limits":{"cpu":"2"}}`) {
			t.Errorf("got %s, want only the limits", got)
		}
	})
}
