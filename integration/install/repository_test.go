package install

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/internal/testing/journal"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

const repositoryPath = "Halyard, plugin repository"

// TestClouddriverFetchesThePluginFromItsRepository has a real Clouddriver download the plugin from a plugins.json as a
// release makes it, with the profile for that; deploys with it; and does not start with a bundle whose hash is another
// one.
func TestClouddriverFetchesThePluginFromItsRepository(t *testing.T) {
	if *environment != "process" {
		t.Skip("the repository is on this machine, which containers do not reach; -env=process runs this")
	}
	served := newRepository(t)
	pod := newSpinnakerPod(t, spinnakerPath{name: repositoryPath, deployment: served.byHalyard})
	versions := testenv.Versions()
	version := versions[len(versions)-1]
	env := pod.up(version, testenv.EmbeddedCluster)
	if got := served.fetched("/bundles/"); got != 1 {
		t.Errorf("the bundle was fetched %d times", got)
	}
	x := world(t, env, pod.bridge)
	t.Run("main job", func(inner *testing.T) {
		m := x.mainJob(inner, t, "agent")
		m.path, m.version, m.mode = repositoryPath, version, "agent"
		measurements{m}.check(inner)
	})

	t.Run("another hash", func(t *testing.T) {
		must.NoError(t, served.spoil())
		must.NoError(t, env.Stop(t.Context(), "clouddriver", 0, false))
		plugins := filepath.Join(env.Dir(), "clouddriver", "plugins")
		there, err := os.ReadDir(plugins)
		must.NoError(t, err)
		if len(there) == 0 {
			t.Error("nothing was downloaded into " + plugins)
		}
		for _, f := range there {
			must.NoError(t, os.RemoveAll(filepath.Join(plugins, f.Name())))
		}
		said := x.afterwards(t, 0)
		if err := env.Start(must.Within(t, 4*time.Minute), "clouddriver", 0); err == nil {
			t.Error("Clouddriver starts with a bundle that is not the one of the repository")
		}
		if !strings.Contains(said(), "SHA512 checksum of downloaded file fairlead-bridge-") ||
			strings.Contains(said(), "Fairlead 0.") {
			t.Errorf("Clouddriver does not refuse the bundle; it says\n%s", tail(said()))
		}
	})
	t.Run("beside the Armory Scale Agent, on Redis", func(t *testing.T) {
		x.besideTheReplacedProductOnRedis(t, served)
	})
}

// besideTheReplacedProductOnRedis starts Clouddriver with the settings of both ways to have the replaced agent, and
// with its cache in Redis: the plugin does nothing, says which keys to change, and Clouddriver serves what it served.
func (x *agentWorld) besideTheReplacedProductOnRedis(t *testing.T, served *repository) {
	must.NoError(t, served.restore())
	on, off := map[string]any{"enabled": true}, map[string]any{"enabled": false}
	x.reconfigure(t, 0, map[string]any{
		"armory":    map[string]any{"kubesvc": on},
		"spinnaker": map[string]any{"extensibility": map[string]any{"plugins": map[string]any{"Armory.Kubesvc": on}}},
		"sql":       map[string]any{"enabled": false, "cache": off, "scheduler": off, "taskRepository": off},
		"redis": map[string]any{"enabled": true, "connection": "redis://" + testenv.Redis(t), "cache": on,
			"scheduler": on, "taskRepository": on},
		"kubernetes": map[string]any{"accounts": []any{map[string]any{
			"name": "polled", "kubeconfigFile": x.env.Clusters[0].Kubeconfig, "kubectlExecutable": x.env.Kubectl,
			"checkPermissionsOnStartup": false, "metrics": false,
		}}},
	})
	said := x.afterwards(t, 0)
	must.NoError(t, x.env.Start(must.Within(t, 4*time.Minute), "clouddriver", 0))
	for _, want := range []string{
		`set spinnaker\.extensibility\.plugins\.Armory\.Kubesvc\.enabled to false \(https://\S+#armory\)`,
		`set armory\.kubesvc\.enabled to false \(https://\S+#armory\)`,
		`requires Clouddriver's SQL cache on MySQL; set sql\.enabled and sql\.cache\.enabled to true.* \(https://\S+#mysql\)`,
	} {
		if !regexp.MustCompile(`Fairlead is disabled: .*` + want).MatchString(said()) {
			t.Errorf("the plugin does not say %s:\n%s", want, tail(said()))
		}
	}
	names, err := x.env.REST().Accounts(must.Within(t, time.Minute))
	must.NoError(t, err)
	if !slices.Equal(names, []string{"polled"}) {
		t.Errorf("Clouddriver has accounts %v, want its own alone", names)
	}
	// By its own kubectl, as before.
	s := x.story(t, "polled")
	_, err = s.Deploy(must.Within(t, time.Minute), s.Manifests(1, "one")...)
	must.NoError(t, err)
}

// reconfigure lays a change over the configuration of Clouddriver n, which has ended.
func (x *agentWorld) reconfigure(t *testing.T, n int, change map[string]any) {
	t.Helper()
	name := "clouddriver"
	if n > 0 {
		name = fmt.Sprintf("clouddriver-%d", n)
	}
	file := filepath.Join(x.env.Dir(), name, "config", "clouddriver.yml")
	config := map[string]any{}
	must.NoError(t, yaml.Unmarshal([]byte(read(t, file)), &config))
	merge(config, change)
	content, err := yaml.Marshal(config)
	must.NoError(t, err)
	must.NoError(t, os.WriteFile(file, content, 0o600))
}

// afterwards is what Clouddriver n logs from now on.
func (x *agentWorld) afterwards(t *testing.T, n int) func() string {
	t.Helper()
	file := x.env.Clouddrivers[n].Log
	before, err := os.Stat(file)
	must.NoError(t, err)
	return func() string { return read(t, file)[before.Size():] }
}

// repository is a plugin repository as a release makes it.
type repository struct {
	*httptest.Server

	directory string
	asked     chan string
	spoilt    []byte // the index before it was spoilt
}

func newRepository(t *testing.T) *repository {
	t.Helper()
	built, err := programs()
	must.NoError(t, err)
	jar, err := testenv.PluginJar(t.Context(), &journal.Text{})
	testenv.SkipMissing(t, "the plugin", err)
	r := &repository{directory: t.TempDir(), asked: make(chan string, 1000)}
	files := http.StripPrefix("/files", http.FileServer(http.Dir(r.directory)))
	// GitHub, too, sends who asks for a file of a release to another address.
	r.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		if strings.HasPrefix(request.URL.Path, "/files/") {
			files.ServeHTTP(w, request)
			return
		}
		if request.Method == http.MethodGet {
			r.asked <- request.URL.Path
		}
		http.Redirect(w, request, "/files/"+path.Base(request.URL.Path), http.StatusFound)
	}))
	t.Cleanup(r.Close)
	index := filepath.Join(r.directory, "plugins.json")
	release := exec.CommandContext(t.Context(), built["plugin-release"][0], "-jar", jar, "-url", r.URL+"/bundles",
		"-index", index, "-out", r.directory)
	if out, err := release.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return r
}

// fetched counts the requests for paths that begin so.
func (r *repository) fetched(prefix string) (n int) {
	for {
		select {
		case path := <-r.asked:
			if strings.HasPrefix(path, prefix) {
				n++
			}
		default:
			return n
		}
	}
}

// spoil gives the release another hash than its bundle has.
func (r *repository) spoil() error {
	file := filepath.Join(r.directory, "plugins.json")
	content, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	sum := regexp.MustCompile(`"sha512sum": "[0-9a-f]{128}"`)
	if !sum.Match(content) {
		return fmt.Errorf("%s names no SHA-512", file)
	}
	r.spoilt = content
	return os.WriteFile(file, sum.ReplaceAll(content, []byte(`"sha512sum": "`+strings.Repeat("0", 128)+`"`)), 0o644)
}

// restore undoes spoil.
func (r *repository) restore() error {
	return os.WriteFile(filepath.Join(r.directory, "plugins.json"), r.spoilt, 0o644)
}

// byHalyard is Halyard's Deployment with the profile for the repository.
func (r *repository) byHalyard(t *testing.T) (*appsv1.Deployment, []*object) {
	t.Helper()
	return r.halyardService(t, "spin-clouddriver", filepath.Join(halyardFolder, "config.yml"))
}

// halyardService is one of Clouddriver's services with the profile for the repository: without an init container and
// its volume.
func (r *repository) halyardService(t *testing.T, service, config string) (*appsv1.Deployment, []*object) {
	t.Helper()
	profile := read(t, filepath.Join(halyardFolder, "clouddriver-local-repository.yml"))
	url := regexp.MustCompile(`url: https://\S+/plugins\.json`)
	if len(url.FindAllString(profile, -1)) != 1 {
		t.Errorf("the profile names not one repository:\n%s", profile)
	}
	d, all := halyardService(t, service, config, url.ReplaceAllString(profile, "url: "+r.URL+"/plugins.json"))
	pod := &d.Spec.Template.Spec
	pod.InitContainers = nil
	pod.Volumes = slices.DeleteFunc(pod.Volumes, func(v corev1.Volume) bool { return v.Name == "fairlead-plugin" })
	c := &pod.Containers[0]
	c.VolumeMounts = slices.DeleteFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool {
		return m.Name == "fairlead-plugin"
	})
	return d, all
}
