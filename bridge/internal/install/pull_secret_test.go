package install

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/fairlead/fairlead/bridge/internal/install/detect"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
	"github.com/fairlead/fairlead/bridge/internal/install/yamledit"
)

func serviceAccountYAML(namespace, name string) string {
	return fmt.Sprintf("{apiVersion: v1, kind: ServiceAccount, metadata: {namespace: %s, name: %s}, "+
		"imagePullSecrets: [{name: private}]}", namespace, name)
}

func pullSecretNames(d *appsv1.Deployment) string {
	var names []string
	for _, secret := range d.Spec.Template.Spec.ImagePullSecrets {
		names = append(names, secret.Name)
	}
	slices.Sort(names)
	return strings.Join(names, " ")
}

// baseWithPodSpec returns a kustomization that sets fields of Clouddriver's pod.
func baseWithPodSpec(t *testing.T, fields string) string {
	return overlayBase(t, `patches:
- target: {kind: Deployment, name: clouddriver}
  patch: "{apiVersion: apps/v1, kind: Deployment, metadata: {name: any}, spec: {template: {spec: {`+fields+`}}}}"`)
}

func TestPullSecret_KeepsThoseOfServiceAccountWithKustomize(t *testing.T) {
	base := baseWithPodSpec(t, "serviceAccountName: cd")
	account := parseObjects(t, serviceAccountYAML("spinnaker", "cd"))
	for _, method := range []spinnaker.Method{spinnaker.Kustomize, spinnaker.Standalone} {
		objects := buildObjects(t, base)
		for _, flag := range []string{"pull", ""} { // The second run is an upgrade.
			objects = run(t, detect.Options{Method: method, BasePath: base, ImagePullSecret: flag,
				Cluster: fakeCluster{objects: slices.Concat(objects, account)}.start(t)}).build()
			expectEqual(t, "pull secrets", pullSecretNames(decode[appsv1.Deployment](t, objects, "Deployment",
				"clouddriver")), "private pull")
		}
	}
}

func TestPullSecret_KeepsThoseOfServiceAccountWithHalyardAndOperator(t *testing.T) {
	for _, method := range []spinnaker.Method{"", spinnaker.Standalone} {
		objects := append(halyardService(t, "delivery", "clouddriver", sqlProfile),
			parseObjects(t, serviceAccountYAML("delivery", "default"))...)
		options := detect.Options{Method: method, BasePath: halyardHome(t, false), ImagePullSecret: "pull",
			Cluster: fakeCluster{objects: objects}.start(t)}
		settings := run(t, options).document("halyard/prod/service-settings/clouddriver.yml")
		expectEqual(t, "Halyard's pull secrets", itemNames(yamledit.Get(settings, "kubernetes", "imagePullSecrets")),
			"pull private")

		objects[0].SetLabels(map[string]string{"app.kubernetes.io/managed-by": "spinnaker-operator"})
		options.BasePath, options.Cluster = spinnakerServiceFile(t), fakeCluster{objects: objects}.start(t)
		expectEqual(t, "the operator's pull secrets", pullSecretNames(applyPatches(t, run(t, options).build())),
			"private pull")
	}
}

func TestPullSecret_OfflineReadsBaseOrWarns(t *testing.T) {
	for _, test := range []struct {
		fields, want string
		warns        bool
	}{
		{"serviceAccountName: cd", "private pull", false},
		{"serviceAccountName: cd, imagePullSecrets: [{name: own}]", "own pull", false},
		{"serviceAccountName: elsewhere", "pull", true},
	} {
		base := writeTree(t, t.TempDir(), map[string]string{
			"kustomization.yaml": "resources: [account.yml, ../" + filepath.Base(baseWithPodSpec(t, test.fields)) + "]",
			"account.yml":        serviceAccountYAML("spinnaker", "cd"),
		})
		out := run(t, detect.Options{BasePath: base, ImagePullSecret: "pull"})
		expectEqual(t, test.fields, pullSecretNames(decode[appsv1.Deployment](t, out.build(), "Deployment",
			"clouddriver")), test.want)
		expectEqual(t, "warning", strings.Contains(fmt.Sprint(out.Warnings), "ServiceAccount"), test.warns)
	}
}

func TestPullSecret_FailsIfServiceAccountIsUnreadable(t *testing.T) {
	cluster := fakeCluster{objects: buildObjects(t, releasedBase), forbidden: "serviceaccounts"}.start(t)
	run(t, detect.Options{BasePath: releasedBase, Cluster: cluster})
	_, err := Run(t.Context(), detect.Options{BasePath: releasedBase, Cluster: cluster, ImagePullSecret: "pull",
		Registry: testRegistry, OutputDir: filepath.Join(t.TempDir(), "out")})
	expectContains(t, fmt.Sprint(err), "get serviceaccounts", "ask for")
}
