package install

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/bridge/internal/install/detect"
	"github.com/fairlead/fairlead/bridge/internal/install/discovery"
	"github.com/fairlead/fairlead/bridge/internal/install/render"
	"github.com/fairlead/fairlead/bridge/internal/install/report"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
	"github.com/fairlead/fairlead/internal/testing/must"
)

const (
	testRegistry = "registry.example.com/fairlead"
	// Every password in the fixtures starts with passwordMarker, so that tests can search for leaks.
	passwordMarker = "password-from-"
	releasedBase   = "../../../integration/install/testdata/spinnaker-kustomize"
)

const sqlProfile = `sql:
  enabled: true
  cache: {enabled: true}
  connectionPools:
    default: {default: true, user: cd_service, password: password-from-pool, jdbcUrl: "jdbc:mysql://replica/cd"}
  migration: {user: cd_migrate, password: password-from-profile, jdbcUrl: "jdbc:mysql://db.internal:3307/cd?useSSL=false"}
`

// objectSet is a list of Kubernetes resources.
type objectSet []*unstructured.Unstructured

func parseObjects(t *testing.T, manifests string) (objects objectSet) {
	t.Helper()
	for document := range strings.SplitSeq(manifests, "\n---\n") {
		object := &unstructured.Unstructured{}
		must.NoError(t, yaml.UnmarshalStrict([]byte(document), &object.Object))
		objects = append(objects, object)
	}
	return objects
}

func (s objectSet) find(kind, name string) *unstructured.Unstructured {
	for _, object := range s {
		if object.GetKind() == kind && object.GetName() == name {
			return object
		}
	}
	return nil
}

// decode strictly converts a resource to its API type.
func decode[T any](t *testing.T, objects objectSet, kind, name string) *T {
	t.Helper()
	object := objects.find(kind, name)
	if object == nil {
		t.Fatalf("no %s %s among %d resources", kind, name, len(objects))
	}
	into := new(T)
	must.NoError(t, yaml.UnmarshalStrict([]byte(toYAML(t, object.Object)), into))
	return into
}

func toYAML(t *testing.T, value any) string {
	t.Helper()
	content, err := yaml.Marshal(value)
	must.NoError(t, err)
	return string(content)
}

func buildObjects(t *testing.T, directory string) objectSet {
	t.Helper()
	manifests, err := spinnaker.KustomizeBuild(t.Context(), directory)
	must.NoError(t, err)
	return parseObjects(t, string(manifests))
}

func secretObject(t *testing.T, namespace, name string, data map[string]string) objectSet {
	secret := corev1.Secret{Data: spinnaker.MergeData(nil, data)}
	secret.APIVersion, secret.Kind, secret.Namespace, secret.Name = "v1", "Secret", namespace, name
	return parseObjects(t, toYAML(t, secret))
}

// halyardService returns a Clouddriver service in the shape that Halyard generates, with a clouddriver-local.yml.
func halyardService(t *testing.T, namespace, service, profile string) objectSet {
	profiles := "local"
	if suffix, split := strings.CutPrefix(service, "clouddriver-"); split {
		profiles = suffix + ",local," + suffix + "-local"
	}
	return append(parseObjects(t, fmt.Sprintf(`apiVersion: apps/v1
kind: Deployment
metadata:
  name: spin-%[2]s
  namespace: %[1]s
  labels: {app: spin, cluster: spin-%[2]s, app.kubernetes.io/name: %[2]s, app.kubernetes.io/managed-by: halyard}
spec:
  selector: {matchLabels: {app: spin, cluster: spin-%[2]s}}
  template:
    metadata:
      labels: {app: spin, cluster: spin-%[2]s, app.kubernetes.io/name: %[2]s}
    spec:
      containers:
        - name: %[2]s
          image: ghcr.io/spinnaker/clouddriver:2026.2.3
          env:
            - {name: JAVA_OPTS, value: "-XX:MaxRAMPercentage=50.0"}
            - {name: SPRING_PROFILES_ACTIVE, value: %[3]q}
          volumeMounts: [{name: spin-%[2]s-files-1, mountPath: /opt/spinnaker/config}]
      volumes: [{name: spin-%[2]s-files-1, secret: {secretName: spin-%[2]s-files-1}}]`, namespace, service, profiles)),
		secretObject(t, namespace, "spin-"+service+"-files-1", map[string]string{
			"spinnaker.yml":         "services: {fiat: {baseUrl: 'http://spin-fiat." + namespace + ":7003'}}",
			"clouddriver.yml":       "spinnaker: {extensibility: {plugins-root-path: /opt/clouddriver/plugins}}",
			"clouddriver-local.yml": profile,
		})...)
}

// fakeCluster is a fake API server that serves GET requests for a list of resources.
type fakeCluster struct {
	objects   objectSet
	openShift bool
	istio     bool
	// forbidden is a part of the paths that the user may not read.
	forbidden string
}

func (f fakeCluster) start(t *testing.T) *discovery.Cluster {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			t.Errorf("the command sent %s %s", r.Method, r.URL)
		}
		code, body := f.respond(r)
		if code != http.StatusOK {
			body = map[string]any{"apiVersion": "v1", "kind": "Status", "status": "Failure", "code": code}
		}
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(code)
		if err := json.NewEncoder(w).Encode(body); err != nil {
			t.Error(err)
		}
	}))
	t.Cleanup(server.Close)
	return &discovery.Cluster{Config: &rest.Config{Host: server.URL}, Context: "test", Namespace: "spinnaker"}
}

func (f fakeCluster) respond(r *http.Request) (int, any) {
	selector, err := labels.Parse(r.URL.Query().Get("labelSelector"))
	switch {
	case err != nil:
		return http.StatusBadRequest, nil
	case f.forbidden != "" && strings.Contains(r.URL.Path, f.forbidden):
		return http.StatusForbidden, nil
	case f.openShift && r.URL.Path == "/apis/security.openshift.io/v1",
		f.istio && r.URL.Path == "/apis/networking.istio.io/v1beta1":
		return http.StatusOK, map[string]any{"kind": "APIResourceList"}
	}
	var deployments []any
	for _, o := range f.objects {
		resource := "/namespaces/" + o.GetNamespace() + "/" + strings.ToLower(o.GetKind()) + "s"
		if strings.HasSuffix(r.URL.Path, "/"+o.GetAPIVersion()+resource+"/"+o.GetName()) {
			return http.StatusOK, o.Object
		}
		if o.GetKind() == "Deployment" && selector.Matches(labels.Set(o.GetLabels())) &&
			slices.Contains([]string{"/apis/apps/v1" + resource, "/apis/apps/v1/deployments"}, r.URL.Path) {
			deployments = append(deployments, o.Object)
		}
	}
	if strings.HasSuffix(r.URL.Path, "/deployments") {
		return http.StatusOK, map[string]any{"items": deployments}
	}
	return http.StatusNotFound, nil
}

// writeTree writes files, by relative path, to a directory.
func writeTree(t *testing.T, directory string, files map[string]string) string {
	t.Helper()
	for name, content := range files {
		must.NoError(t, writeFile(&render.File{RawContent: []byte(content)}, filepath.Join(directory, name)))
	}
	return directory
}

// overlayBase returns a user's kustomization on top of spinnaker-kustomize. fields are added to kustomization.yaml.
func overlayBase(t *testing.T, fields string) string {
	directory := t.TempDir()
	must.NoError(t, os.CopyFS(filepath.Join(directory, "upstream"), os.DirFS(releasedBase)))
	return writeTree(t, directory, map[string]string{"kustomization.yaml": "resources: [upstream]\n" + fields})
}

// output is the result of a successful run.
type output struct {
	*Result
	t   *testing.T
	dir string
}

// run runs the command, and checks that secrets appear only in private files.
func run(t *testing.T, options detect.Options) output {
	t.Helper()
	options.Registry, options.OutputDir = testRegistry, cmp.Or(options.OutputDir, filepath.Join(t.TempDir(), "out"))
	result, err := Run(t.Context(), options)
	must.NoError(t, err)
	out := output{result, t, options.OutputDir}
	secrets := []string{passwordMarker}
	if slices.Contains(result.Files, keyFile) {
		secrets = append(secrets, strings.TrimSpace(out.read(keyFile)))
	}
	for _, secret := range secrets {
		if strings.Contains(fmt.Sprint(*result.Report), secret) {
			t.Errorf("the result contains a secret: %v", *result.Report)
		}
		for _, name := range result.Files {
			info, err := os.Stat(filepath.Join(out.dir, name))
			must.NoError(t, err)
			if strings.Contains(out.read(name), secret) &&
				(info.Mode().Perm() != 0o600 || !strings.Contains(out.read(".gitignore"), "/"+name+"\n")) {
				t.Errorf("%s contains a secret, but has mode %v or is not in .gitignore", name, info.Mode())
			}
		}
	}
	for _, placeholder := range []string{"ghcr.io/fairlead", "0.0.0-dev"} {
		if strings.Contains(out.everything(), placeholder) {
			t.Errorf("the output contains %s", placeholder)
		}
	}
	return out
}

const keyFile = "fairlead/secrets/fairlead-keys/key"

func (o output) read(name string) string {
	o.t.Helper()
	content, err := fs.ReadFile(os.DirFS(o.dir), name)
	must.NoError(o.t, err)
	return string(content)
}

func (o output) everything() string {
	var all strings.Builder
	for _, name := range o.Files {
		all.WriteString(o.read(name))
	}
	return all.String()
}

func (o output) build() objectSet { return buildObjects(o.t, o.dir) }

// expect checks the value of a setting, and a part of its source.
func (o output) expect(name, value, source string) {
	o.t.Helper()
	if !slices.ContainsFunc(o.Settings, func(s report.Setting) bool {
		return s.Name == name && s.Value == value && strings.Contains(s.Source, source)
	}) {
		o.t.Errorf("want %s = %q from %q, got %+v", name, value, source, o.Settings)
	}
}

func expectContains(t *testing.T, text string, wants ...string) {
	t.Helper()
	for _, want := range wants {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing from:\n%s", want, text)
		}
	}
}

func expectEqual[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s = %v, want %v", what, got, want)
	}
}

// bridgeOf returns a Deployment and its bridge container.
func bridgeOf(t *testing.T, objects objectSet, deployment string) (*appsv1.Deployment, *corev1.Container) {
	t.Helper()
	d := decode[appsv1.Deployment](t, objects, "Deployment", deployment)
	bridge := spinnaker.FindContainer(d, spinnaker.BridgeContainerName)
	if bridge == nil {
		t.Fatalf("Deployment %s has no bridge", deployment)
	}
	return d, bridge
}

// mountedFile returns the content of the file that a variable of a container names.
func mountedFile(t *testing.T, objects objectSet, d *appsv1.Deployment, c *corev1.Container, name string) string {
	t.Helper()
	ref := spinnaker.MountedSecretKey(d, c, spinnaker.LiteralEnvValue(c, name))
	if ref == nil {
		t.Fatalf("no Secret is mounted at %s=%q", name, spinnaker.LiteralEnvValue(c, name))
	}
	return string(decode[corev1.Secret](t, objects, "Secret", ref.Secret).Data[ref.Key])
}
