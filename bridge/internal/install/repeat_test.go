package install

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/fairlead/fairlead/bridge/internal/install/detect"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
	"github.com/fairlead/fairlead/internal/testing/must"
)

const (
	recordFile     = "fairlead-install.yml"
	copiedPassword = "fairlead/secrets/fairlead-database/password"
)

// readModesAndFiles returns the mode and the content of each file below a directory.
func readModesAndFiles(t *testing.T, directory string) map[string]string {
	t.Helper()
	files := map[string]string{}
	must.NoError(t, fs.WalkDir(os.DirFS(directory), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		info, err := entry.Info()
		must.NoError(t, err)
		content, err := os.ReadFile(filepath.Join(directory, name))
		files[name] = info.Mode().String() + "\n" + string(content)
		return err
	}))
	return files
}

// repeat runs the command on an earlier output, by default with only its base.
func (o output) repeat(options detect.Options) (output, error) {
	options.OutputDir = o.dir
	if options.BasePath == "" {
		options.BasePath = o.plan.BasePath
	}
	result, err := Run(o.t.Context(), options)
	return output{result, o.t, o.dir}, err
}

func (o output) mustRepeat(options detect.Options) output {
	o.t.Helper()
	repeated, err := o.repeat(options)
	must.NoError(o.t, err)
	return repeated
}

func (o output) expectSameFilesOffline() {
	o.t.Helper()
	want := readModesAndFiles(o.t, o.dir)
	repeated := o.mustRepeat(detect.Options{})
	if diff := cmp.Diff(want, readModesAndFiles(o.t, o.dir)); diff != "" {
		o.t.Errorf("the offline repeat changed the output (-first +repeat):\n%s", diff)
	}
	if warnings := fmt.Sprint(repeated.Warnings); strings.Contains(strings.ToLower(warnings), " offline") {
		o.t.Errorf("the repeat warns about values that it knows: %s", warnings)
	}
}

// expectRejected checks that a repeat fails and changes nothing.
func (o output) expectRejected(options detect.Options, want string) {
	o.t.Helper()
	before := readModesAndFiles(o.t, o.dir)
	_, err := o.repeat(options)
	expectContains(o.t, fmt.Sprint(err), want)
	if diff := cmp.Diff(before, readModesAndFiles(o.t, o.dir)); diff != "" {
		o.t.Errorf("the rejected run changed the output:\n%s", diff)
	}
}

// deployedHalyardService returns a Clouddriver with a user, a group and a pull Secret that only the cluster has.
func deployedHalyardService(t *testing.T, manager string) objectSet {
	objects := halyardService(t, "delivery", "clouddriver", sqlProfile)
	must.NoError(t, unstructured.SetNestedField(objects[0].Object, manager, "metadata", "labels",
		"app.kubernetes.io/managed-by"))
	must.NoError(t, unstructured.SetNestedField(objects[0].Object, map[string]any{"runAsGroup": int64(3000)},
		"spec", "template", "spec", "securityContext"))
	return append(objects, parseObjects(t, `{apiVersion: v1, kind: ServiceAccount,
  metadata: {name: default, namespace: delivery}, imagePullSecrets: [{name: inherited}]}`)...)
}

func TestRepeat_WritesTheSameFilesOffline(t *testing.T) {
	inputs := writeTree(t, t.TempDir(), map[string]string{
		"config":   "log: {level: debug}\nhealth: {failAfter: 9m}\n",
		"password": "password-from-file\n",
		"extras":   "env: [{name: HTTPS_PROXY, value: 'http://user:password-from-proxy@proxy'}]\n",
	})
	flags := map[string]detect.Options{
		"defaults": {},
		"every flag": {AgentAddress: "bridges.example.com:443", TLSNames: []string{"old.example.com"},
			LoadBalancerSourceRanges: []string{"10.0.0.0/8"}, ServiceAnnotations: []string{"example.com/internal=true"},
			ImagePullSecret: "pull", FiatURL: "https://fiat.example.com", HealthFailAfter: "2m", CacheMode: "polling",
			DatabaseDSN: "fairlead@tcp(writer:3306)/fairlead", DatabasePasswordFile: filepath.Join(inputs, "password"),
			DatabaseCAFile: caFile(t), BridgeConfigFile: filepath.Join(inputs, "config"),
			BridgeExtrasFile: filepath.Join(inputs, "extras"), PluginsRootPath: "/other/plugins",
			OpenShift: new(true), CoexistWithArmory: new(true), DeckPlugin: new(false)},
		"standalone with existing Secrets": {Method: spinnaker.Standalone, UseExistingKey: true,
			DatabasePasswordSecret: "mine/password", DatabaseCASecret: "mine/ca",
			DatabaseDSN: "fairlead@tcp(writer:3306)/fairlead"},
	}
	deployed := map[string]objectSet{
		releasedBase:            buildObjects(t, releasedBase),
		spinnakerServiceFile(t): deployedHalyardService(t, "spinnaker-operator"),
		halyardHome(t, false):   deployedHalyardService(t, "halyard"),
	}
	for base, objects := range deployed {
		data := map[string]string{"password": "p", "ca": "c"}
		for _, namespace := range []string{"spinnaker", "delivery"} {
			objects = append(objects, secretObject(t, namespace, "mine", data)...)
		}
		for name, options := range flags {
			options.BasePath = base
			t.Run(filepath.Base(base)+"/"+name, func(t *testing.T) {
				run(t, options).expectSameFilesOffline()
				options.Cluster = fakeCluster{objects: objects, istio: true}.start(t)
				run(t, options).expectSameFilesOffline()
			})
		}
	}
}

func TestRepeat_KeepsWhatAnUpgradeReadFromTheCluster(t *testing.T) {
	installed := run(t, detect.Options{BasePath: releasedBase, AgentAddress: "bridges.example.com",
		HealthFailAfter: "0s", LoadBalancerSourceRanges: []string{"10.0.0.0/8"}}).build()
	must.NoError(t, unstructured.SetNestedField(installed.find("Deployment", "clouddriver").Object, int64(4000),
		"spec", "template", "spec", "securityContext", "fsGroup"))
	password := filepath.Join(writeTree(t, t.TempDir(), map[string]string{"p": "password-from-new-user"}), "p")
	cluster := fakeCluster{objects: installed}.start(t)

	run(t, detect.Options{BasePath: releasedBase, Cluster: cluster}).expectSameFilesOffline()
	run(t, detect.Options{BasePath: releasedBase, Cluster: cluster, DatabaseUser: "new",
		DatabasePasswordFile: password}).expectSameFilesOffline()
}

func TestRepeat_KeepsAnOfflineChangeWhenItReadsTheCluster(t *testing.T) {
	out := run(t, detect.Options{BasePath: releasedBase})
	cluster := fakeCluster{objects: out.build()}.start(t)
	out.mustRepeat(detect.Options{HealthFailAfter: "1m", AgentAddress: "bridges.example.com"})
	want := toYAML(t, out.build())

	online := out.mustRepeat(detect.Options{Cluster: cluster})
	online.expect("Fail after", "1m", recordFile)
	online.expect("Agent address", "bridges.example.com:9091", recordFile)
	expectEqual(t, "resources", toYAML(t, online.build()), want)
}

func TestRepeat_WorksInACheckoutWithoutIgnoredFiles(t *testing.T) {
	for _, base := range []string{releasedBase, spinnakerServiceFile(t), halyardHome(t, true)} {
		out := run(t, detect.Options{BasePath: base, UseExistingKey: true})
		want := readModesAndFiles(t, out.dir)
		for line := range strings.Lines(out.read(".gitignore")) {
			if strings.HasPrefix(line, "/") {
				must.NoError(t, os.Remove(out.dir+strings.TrimSpace(line)))
			}
		}
		editFile(t, out.dir+"/kustomization.yaml", "\n", "\r\n") // As Git does on Windows.

		out.mustRepeat(detect.Options{})
		if diff := cmp.Diff(want, readModesAndFiles(t, out.dir)); diff != "" {
			t.Errorf("%s: the repeat differs:\n%s", base, diff)
		}
	}
}

func TestRepeat_FollowsTheBaseAndTheInputFiles(t *testing.T) {
	base := overlayBase(t, "")
	out := run(t, detect.Options{BasePath: base})
	writeTree(t, base, map[string]string{
		"upstream/base/clouddriver/files/clouddriver.yml": "sql.migration.password: password-from-rotation"})
	writeTree(t, out.dir, map[string]string{"README.md": "mine",
		"fairlead/files/fairlead-bridge.yml": "log: {level: debug}\n",
		"bridge-extras.yml":                  "env: [{name: HTTPS_PROXY, value: proxy}]\n"})

	out = out.mustRepeat(detect.Options{Method: spinnaker.Standalone})
	expectEqual(t, "password", out.read(copiedPassword), "password-from-rotation")
	expectEqual(t, "the user's file", out.read("README.md"), "mine")
	expectContains(t, toYAML(t, out.build()), "level: debug", "HTTPS_PROXY")
	if spinnaker.IsFile(out.dir + "/fairlead/service.yml") {
		t.Error("the sidecar's Service is left over")
	}
}

func TestRepeat_ChangesTheDatabaseConnection(t *testing.T) {
	password := filepath.Join(writeTree(t, t.TempDir(), map[string]string{"p": "password-from-new-user"}), "p")
	out := run(t, detect.Options{BasePath: releasedBase})
	oldPassword := out.read(copiedPassword)
	out.expectRejected(detect.Options{DatabaseUser: "new"}, "cannot detect the password")

	out = out.mustRepeat(detect.Options{DatabaseUser: "new", DatabasePasswordFile: password, DatabaseCAFile: caFile(t)})
	out.expect("Database", "new@tcp(mariadb:3306)/clouddriver?tls=true", recordFile)
	expectEqual(t, "the running bridges' password", out.read(copiedPassword), oldPassword)
	objects := out.build()
	d, bridge := bridgeOf(t, objects, "clouddriver")
	expectEqual(t, "password", mountedFile(t, objects, d, bridge, detect.PasswordFileEnvVar), "password-from-new-user")
	out.expectSameFilesOffline()
}

func TestRepeat_NeverLosesAKeyOrAnEdit(t *testing.T) {
	password := filepath.Join(writeTree(t, t.TempDir(), map[string]string{"p": "password-from-file"}), "p")
	first := func() output { return run(t, detect.Options{BasePath: releasedBase, DatabasePasswordFile: password}) }

	otherCluster := fakeCluster{objects: first().build()}.start(t)
	first().expectRejected(detect.Options{Cluster: otherCluster}, "would replace or delete the encryption key")
	first().expectRejected(detect.Options{UseExistingKey: true}, "would replace or delete the encryption key")

	for name, want := range map[string]string{
		keyFile:                              "--existing-key",
		copiedPassword:                       "--database-password-file",
		"fairlead/files/fairlead-bridge.yml": "--bridge-config",
	} {
		out := first()
		must.NoError(t, os.Remove(filepath.Join(out.dir, name)))
		out.expectRejected(detect.Options{}, want)
	}

	out := first()
	editFile(t, out.dir+"/fairlead/clouddriver.yml", "640Mi", "2Gi")
	out.expectRejected(detect.Options{}, "edits of fairlead/clouddriver.yml")
}

func TestRepeat_RejectsAnInvalidRecord(t *testing.T) {
	for _, test := range []struct{ old, edited, want string }{
		{"registry:", "regestry:", `unknown field "regestry"`},
		{"registry: ", "registry: https://", "omit the scheme"},
		{"method: kustomize", "method: helm", "unknown method"},
		{"method: kustomize\n", "", "method is missing"},
		{"  .gitignore:", "  ../outside:", "outside the directory"},
		{"FAIRLEAD_HEALTH_FAIL_AFTER", "HTTPS_PROXY", "HTTPS_PROXY"},
		{"FAIL_AFTER: 2m", "FAIL_AFTER: soon", "soon"},
		{"encryption-key-", "other-", "secretType"},
		{"agents:\n", "agents:\n  service: {type: loadbalancer}\n", "agents.service.type"},
		{"- spin-clouddriver-grpc\n", "- two names\n", "agents.tlsNames"},
	} {
		out := run(t, detect.Options{BasePath: releasedBase, HealthFailAfter: "2m"})
		editFile(t, filepath.Join(out.dir, recordFile), test.old, test.edited)
		out.expectRejected(detect.Options{}, test.want)
	}
}
