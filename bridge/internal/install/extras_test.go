package install

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/bridge/internal/install/detect"
	"github.com/fairlead/fairlead/bridge/internal/install/render"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
	"github.com/fairlead/fairlead/internal/testing/must"
)

const testExtras = `env:
  - {name: HTTPS_PROXY, value: "http://proxy:3128"}
  - {name: FAIRLEAD_PLUGIN_SHUTDOWN_TIMEOUT, value: 5m}
  - {name: QUOTED, value: 'a"b'}
  - {name: SWITCH, value: no}
volumeMounts: [{name: agents-ca, mountPath: /etc/agents-ca}]
volumes: [{name: agents-ca, secret: {secretName: agents-ca}}]
`

func tempFile(t *testing.T, content string) string {
	return filepath.Join(writeTree(t, t.TempDir(), map[string]string{"file.yml": content}), "file.yml")
}

func editFile(t *testing.T, file, old, replacement string) {
	t.Helper()
	content, err := os.ReadFile(file)
	must.NoError(t, err)
	expectContains(t, string(content), old)
	must.NoError(t, os.WriteFile(file, bytes.Replace(content, []byte(old), []byte(replacement), 1), 0o600))
}

func runError(t *testing.T, options detect.Options) string {
	options.Registry, options.OutputDir = testRegistry, t.TempDir()
	_, err := Run(t.Context(), options)
	return fmt.Sprint(err)
}

// forEachMethod runs a test for each tool with a sidecar, with standalone bridges, and alongside Armory. The
// operator's component is slow to build and shares the code for those layouts, so it has only a sidecar.
func forEachMethod(t *testing.T, test func(*testing.T, detect.Options)) {
	for tool, base := range map[string]func(*testing.T) string{
		"kustomize": func(t *testing.T) string {
			return writeTree(t, overlayBase(t, ""), map[string]string{kustomizeProfile: sqlProfile})
		},
		"operator": spinnakerServiceFile,
		"halyard":  func(t *testing.T) string { return halyardHome(t, false) },
	} {
		for layout, options := range map[string]detect.Options{"sidecar": {},
			"standalone": {Method: spinnaker.Standalone}, "armory": {CoexistWithArmory: new(true)}} {
			if tool == "operator" && layout != "sidecar" {
				continue
			}
			t.Run(tool+"/"+layout, func(t *testing.T) {
				options.BasePath = base(t)
				test(t, options)
			})
		}
	}
}

const kustomizeProfile = "upstream/base/clouddriver/files/clouddriver.yml"

// copyToHalyard replaces the files in Halyard's directory, and returns the new configuration.
func (o output) copyToHalyard() *spinnaker.HalyardConfig {
	for _, file := range o.Files {
		if name, ok := strings.CutPrefix(file, render.HalyardDir+"/"); ok {
			writeTree(o.t, o.plan.BasePath, map[string]string{name: o.read(file)})
		}
	}
	hal, err := spinnaker.ReadHalyardDirectory(o.plan.BasePath)
	must.NoError(o.t, err)
	return hal
}

// deploy returns the resources of a fake cluster with the output, and the Deployment and container of its bridge.
func (o output) deploy() (objectSet, *appsv1.Deployment, *corev1.Container) {
	t, objects, name := o.t, o.build(), "clouddriver"
	if o.plan.InstallMethod != spinnaker.Kustomize {
		name = "spin-clouddriver"
		service := halyardService(t, "delivery", "clouddriver", sqlProfile)
		d := decode[appsv1.Deployment](t, service, "Deployment", name)
		if o.plan.InstallMethod == spinnaker.Operator {
			d = applyPatches(t, objects)
			d.Labels["app.kubernetes.io/managed-by"] = "spinnaker-operator"
			for _, owner := range objects {
				if owner.GetKind() == "SpinnakerService" {
					d.OwnerReferences = append(d.OwnerReferences,
						*metav1.NewControllerRef(owner, owner.GroupVersionKind()))
				}
			}
		} else if b := spinnaker.HalyardBridge(o.copyToHalyard().DeploymentEnvironment(), "clouddriver"); b != nil {
			pod := &d.Spec.Template.Spec
			pod.Containers = append(pod.Containers, b.Spec.Template.Spec.Containers...)
			pod.Volumes = append(pod.Volumes, b.Spec.Template.Spec.Volumes...)
		}
		objects = slices.Concat(objects, parseObjects(t, toYAML(t, d)), service[1:])
	}
	if o.plan.Standalone {
		name = "fairlead-bridge"
	}
	d, bridge := bridgeOf(t, objects, name)
	return objects, d, bridge
}

// upgradeOptions deploys the output, and returns the options for another run without flags.
func (o output) upgradeOptions() detect.Options {
	objects, _, _ := o.deploy()
	return detect.Options{BasePath: o.plan.BasePath, Cluster: fakeCluster{objects: objects}.start(o.t)}
}

func (o output) expectNoReview() {
	o.t.Helper()
	if o.NeedsReview {
		o.t.Errorf("the output needs a review: %q", o.Warnings)
	}
}

func TestExtras_SurviveUntilAFileOmitsThem(t *testing.T) {
	forEachMethod(t, func(t *testing.T, options detect.Options) {
		content, memory := testExtras+"resources: {limits: {memory: 2Gi}}", "2Gi"
		if spinnaker.IsFile(options.BasePath+"/config") && options.Method == "" {
			content, memory = testExtras, "0"
		}
		options.BridgeExtrasFile = tempFile(t, content)
		options.BridgeConfigFile = tempFile(t, "agents: {tls: {clientCaFile: /etc/agents-ca/ca.crt}}")
		upgrade := run(t, run(t, options).upgradeOptions())
		upgrade.expectNoReview()
		_, d, bridge := upgrade.deploy()
		for name, want := range map[string]string{"HTTPS_PROXY": "http://proxy:3128",
			"FAIRLEAD_PLUGIN_SHUTDOWN_TIMEOUT": "5m", "QUOTED": `a"b`, "SWITCH": "no"} {
			expectEqual(t, name, spinnaker.LiteralEnvValue(bridge, name), want)
		}
		expectEqual(t, "memory", bridge.Resources.Limits.Memory().String(), memory)
		expectContains(t, fmt.Sprint(spinnaker.MountedSecretKey(d, bridge, "/etc/agents-ca/ca.crt")), "agents-ca")

		options = upgrade.upgradeOptions()
		options.BridgeExtrasFile = filepath.Join(upgrade.dir, render.ExtrasFile)
		expectEqual(t, "extras", run(t, options).read(render.ExtrasFile), upgrade.read(render.ExtrasFile))

		options.BridgeExtrasFile = tempFile(t, "")
		removal := run(t, options)
		expectContains(t, fmt.Sprint(removal.Warnings), "HTTPS_PROXY", "/etc/agents-ca", "agents.tls.clientCaFile")
		expectEqual(t, "has the variable", strings.Contains(removal.everything(), "HTTPS_PROXY"), false)
	})
}

func TestExtras_RejectsInvalidFiles(t *testing.T) {
	const mount = "volumeMounts: [{name: a, mountPath: /a}]\n"
	for content, want := range map[string]string{
		"resources: {limits: {cpu: }}":                                "resources.limits.cpu: invalid quantity",
		"resources: {limits: {memroy: 1Gi}}":                          `unknown resource "memroy"`,
		"resources: {limits: {memory: 512m}}":                         "invalid quantity",
		"env: [{name: FAIRLEAD_LOG_LEVEL, value: loud}]":              "FAIRLEAD_LOG_LEVEL",
		"volumes: {a: b}":                                             "volumes: got object, expected a list",
		"volumemounts: []":                                            `unknown field "volumemounts"`,
		"env: {A: password-from-extras}":                              "as in a Kubernetes pod",
		"env: [{name: A}, {name: A}]":                                 "A is listed twice",
		"env: [{name: FAIRLEAD_FIAT_URL}]":                            "use --fiat-url",
		"resources: {limits: {cpu: 1}}":                               "--method standalone",
		"volumes: [{name: a, emptyDir: {}}]":                          "a is not mounted",
		mount:                                                         "add it to volumes",
		mount + "volumes: [{name: a, emptyDir: {}}]":                  "the volume at /a",
		mount + "volumes: [{name: a, secret: {secretName: plugins}}]": "duplicate name",
		"volumeMounts: [{name: a, mountPath: /etc/fairlead/}]":        "used by Fairlead",
	} {
		message := runError(t, detect.Options{BasePath: halyardHome(t, false), BridgeExtrasFile: tempFile(t, content)})
		expectContains(t, message, want)
		expectEqual(t, "quotes a value", strings.Contains(message, passwordMarker), false)
	}
}

func TestExtras_KeepsCredentialsInPrivateFiles(t *testing.T) {
	out := run(t, detect.Options{BasePath: releasedBase,
		BridgeExtrasFile: tempFile(t, `env: [{name: HTTPS_PROXY, value: "http://a:password-from-proxy@proxy"}]`)})
	expectContains(t, out.read(".gitignore"), render.ExtrasFile, "fairlead/clouddriver.yml")
}

func TestUpgrade_FollowsGeneratedSecrets(t *testing.T) {
	base := overlayBase(t, "secretGenerator: [{name: agents-ca, namespace: spinnaker, literals: [ca.crt=old]}]")
	options := run(t, detect.Options{BasePath: base, BridgeExtrasFile: tempFile(t, testExtras),
		DatabasePasswordSecret: "agents-ca/ca.crt"}).upgradeOptions()
	editFile(t, base+"/kustomization.yaml", "=old", "=new")
	upgrade := run(t, options)
	upgrade.expectNoReview()
	objects, d, bridge := upgrade.deploy()
	expectEqual(t, "password", mountedFile(t, objects, d, bridge, detect.PasswordFileEnvVar), "new")
	secret := spinnaker.MountedSecretKey(d, bridge, "/etc/agents-ca/ca.crt").Secret
	expectEqual(t, "CA", string(decode[corev1.Secret](t, objects, "Secret", secret).Data["ca.crt"]), "new")
}

func TestUpgrade_NamesRevertedEdits(t *testing.T) {
	first := run(t, detect.Options{BasePath: releasedBase, Method: spinnaker.Standalone})
	for _, edit := range [][3]string{
		{"bridges.yml", "replicas: 2", "replicas: 5"},
		{"bridges.yml", "periodSeconds: 20", "periodSeconds: 60"},
		{"bridges.yml", "secretName: fairlead-keys", "secretName: other"},
		{"bridges.yml", "automountServiceAccountToken: false", "nodeSelector: {pool: a}"},
		{"clouddriver.yml", "      containers:\n", "      containers:\n        - {name: proxy, image: proxy}\n"},
		{"files/spinnaker.yml", "256KB", "1MB"},
	} {
		editFile(t, first.dir+"/fairlead/"+edit[0], edit[1], edit[2])
	}
	upgrade := run(t, first.upgradeOptions())
	expectContains(t, fmt.Sprint(upgrade.Warnings), "containers[proxy]", "server.max-http-request-header-size",
		": containers[fairlead-bridge].livenessProbe, nodeSelector, replicas, the volume at /etc/fairlead.")
	expectContains(t, fmt.Sprint(upgrade.Apply(t.Context(), "", io.Discard)), "reverts an edit")
}

func TestUpgrade_KeepsOrNamesEditsOfTheOperatorsPatch(t *testing.T) {
	first := run(t, detect.Options{BasePath: spinnakerServiceFile(t)})
	editFile(t, first.dir+"/fairlead/bridge.yml", "640Mi", "2Gi")
	editFile(t, first.dir+"/fairlead/bridge.yml", " containers:\n", " containers:\n        - {name: proxy, image: a}\n"+
		"        - {name: clouddriver, env: [{name: TZ, value: UTC}], resources: {limits: {cpu: 4}}}\n")
	objects, _, _ := first.deploy()
	upgrade := run(t, detect.Options{BasePath: first.plan.BasePath, Cluster: fakeCluster{objects: objects}.start(t)})
	expectContains(t, upgrade.read("fairlead/bridge.yml"), "memory: 2Gi")
	expectContains(t, fmt.Sprint(upgrade.Warnings),
		"omits: containers[clouddriver].env[TZ], containers[clouddriver].resources, containers[proxy].")

	denied := run(t, detect.Options{BasePath: first.plan.BasePath,
		Cluster: fakeCluster{objects: objects, forbidden: "spinnakerservices"}.start(t)})
	expectContains(t, fmt.Sprint(denied.Warnings), "Cannot read SpinnakerService", "omits: containers[proxy].")
}

func TestUpgrade_RemovesHalyardSettingsOfTheOtherLayout(t *testing.T) {
	for from, to := range map[spinnaker.Method]spinnaker.Method{
		spinnaker.Standalone: spinnaker.Halyard, spinnaker.Halyard: spinnaker.Standalone,
	} {
		options := run(t, detect.Options{BasePath: halyardHome(t, false), Method: from}).upgradeOptions()
		options.Method = to
		changed, fresh := run(t, options), run(t, detect.Options{BasePath: halyardHome(t, false), Method: to})
		for _, file := range []string{"profiles/clouddriver-local.yml", "service-settings/clouddriver.yml"} {
			file = render.HalyardDir + "/prod/" + file
			for _, text := range []string{"9092", "/etc/fairlead-plugin", "/var/run/fairlead", "secretFile"} {
				expectEqual(t, fmt.Sprint(to, ": ", text, " in ", file), strings.Count(changed.read(file), text),
					strings.Count(fresh.read(file), text))
			}
		}
	}
}

func TestUpgrade_FollowsCredentialsThatAreNotDeployedYet(t *testing.T) {
	forEachMethod(t, func(t *testing.T, options detect.Options) {
		first := run(t, options)
		options = first.upgradeOptions()
		file := filepath.Join(options.BasePath, map[spinnaker.Method]string{spinnaker.Kustomize: kustomizeProfile,
			spinnaker.Halyard: "prod/profiles/clouddriver-local.yml"}[first.plan.InstallMethod])
		editFile(t, file, "password-from-profile", "encrypted:s3!b:a!f:b")
		expectContains(t, fmt.Sprint(run(t, options).Warnings), "keeps its copy of the database password")
		editFile(t, file, "encrypted:s3!b:a!f:b", "password-from-rotation")
		for _, user := range []string{"cd_migrate", "cd_next"} {
			editFile(t, file, "cd_migrate", user)
			upgrade := run(t, options)
			upgrade.expectNoReview()
			objects, d, bridge := upgrade.deploy()
			password := mountedFile(t, objects, d, bridge, detect.PasswordFileEnvVar)
			expectEqual(t, "password", password, "password-from-rotation")
			running := upgrade.read("fairlead/secrets/fairlead-database/password")
			expectEqual(t, "running bridges keep their password", running == "password-from-profile", user == "cd_next")
			expectEqual(t, "user", detect.DSNUser(spinnaker.LiteralEnvValue(bridge, detect.DSNEnvVar)), user)
		}
	})
}
