package install

import (
	"context"
	"errors"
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
	"sync"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/internal/release"
	"github.com/fairlead/fairlead/internal/testing/logbuffer"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

const repositoryPath = "Halyard, plugin repository"

// TestPluginRepository_ClouddriverDownloadsPlugin configures a real Clouddriver to download the plugin through a
// release's plugins.json, and deploys with it. Clouddriver must not start if it cannot get the plugin.
func TestPluginRepository_ClouddriverDownloadsPlugin(t *testing.T) {
	if *environment != "process" {
		t.Skip("the repository is on this machine, which containers do not reach; -env=process runs this")
	}
	repo := newRepository(t)
	pod := newSpinnakerPod(t, installPath{name: repositoryPath, deployment: repo.halyardManifests})
	versions := testenv.Versions()
	version := versions[len(versions)-1]
	env := pod.startEnv(version, testenv.EmbeddedCluster)
	if got := repo.countRequests("/bundles/"); got != 1 {
		t.Errorf("the bundle was fetched %d times", got)
	}
	x := newFixture(t, env, pod.bridge)
	t.Run("main job", func(inner *testing.T) {
		m := x.deployInMode(inner, t, "agent")
		m.path, m.version, m.mode = repositoryPath, version, "agent"
		deployResults{m}.check(inner)
	})

	if len(downloadedPlugins(t, pod)) == 0 {
		t.Error("the plugin directory is empty")
	}
	must.NoError(t, env.Stop(t.Context(), "clouddriver", 0, false))
	t.Run("wrong checksum", func(t *testing.T) {
		repo.rewriteIndex(t, regexp.MustCompile(`"sha512sum": "[0-9a-f]{128}"`),
			`"sha512sum": "`+strings.Repeat("0", 128)+`"`)
		x.expectStartFailure(t, pod, "SHA512 checksum of downloaded file fairlead-bridge-")
	})
	t.Run("no release in the index", func(t *testing.T) {
		repo.rewriteIndex(t, regexp.MustCompile(`(?s)"releases": \[.*?\]`), `"releases": []`)
		x.expectStartFailure(t, pod, "PluginReleaseNotFoundException")
	})
	// Spinnaker 1.x does not validate health groups, and starts without the plugin.
	if !strings.HasPrefix(version, "1.") {
		t.Run("index unavailable", func(t *testing.T) {
			index := filepath.Join(repo.directory, "plugins.json")
			must.NoError(t, os.Rename(index, index+".moved"))
			t.Cleanup(func() { must.NoError(t, os.Rename(index+".moved", index)) })
			x.expectStartFailure(t, pod, "contributor 'fairlead'")
		})
	}
	t.Run("beside the Armory Scale Agent, on Redis", func(t *testing.T) {
		x.testDisabledWithArmoryAndRedis(t)
	})
}

// downloadedPlugins returns the paths of the entries in the pod's plugin directory.
func downloadedPlugins(t *testing.T, pod *spinnakerPod) []string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(pod.Path("/opt/clouddriver/plugins"), "*"))
	must.NoError(t, err)
	return paths
}

// expectStartFailure starts the stopped Clouddriver with an empty plugin directory, as in a new pod. Clouddriver must
// fail with reason in its log, and without having loaded the plugin.
func (x *fixture) expectStartFailure(t *testing.T, pod *spinnakerPod, reason string) {
	t.Helper()
	for _, plugin := range downloadedPlugins(t, pod) {
		must.NoError(t, os.RemoveAll(plugin))
	}
	log := x.followLog(t, 0)
	// After a failure late in the startup, the JVM does not exit, so also stop waiting when the reason is logged.
	ctx, cancel := context.WithCancel(must.Context(t, 4*time.Minute))
	var startErr error
	var starting sync.WaitGroup
	starting.Go(func() {
		defer cancel()
		startErr = x.env.Start(ctx, "clouddriver", 0)
	})
	_ = testenv.Wait(ctx, func(context.Context) error { // The log is checked below.
		if !strings.Contains(log(), reason) {
			return errors.New("the reason is not logged yet")
		}
		return nil
	})
	cancel()
	starting.Wait()
	_ = x.env.Stop(t.Context(), "clouddriver", 0, true) // The process may have exited.
	if startErr == nil {
		t.Error("Clouddriver started")
	}
	if !strings.Contains(log(), reason) || strings.Contains(log(), "Fairlead 0.") {
		t.Errorf("want a log with %q and without the plugin's version, got:\n%s", reason, tail(log()))
	}
}

// testDisabledWithArmoryAndRedis starts Clouddriver with both settings that enable the Armory Scale Agent, and with its
// cache in Redis. The plugin must disable itself and log Armory's settings, and Clouddriver must keep serving its
// own accounts.
func (x *fixture) testDisabledWithArmoryAndRedis(t *testing.T) {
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
	log := x.followLog(t, 0)
	must.NoError(t, x.env.Start(must.Context(t, 4*time.Minute), "clouddriver", 0))
	for _, want := range []string{
		`set spinnaker\.extensibility\.plugins\.Armory\.Kubesvc\.enabled to false ` +
			`\(https://\S+/migrate-from-armory\.md\)`,
		`set armory\.kubesvc\.enabled to false \(https://\S+/migrate-from-armory\.md\)`,
	} {
		if !regexp.MustCompile(`Fairlead is disabled: .*` + want).MatchString(log()) {
			t.Errorf("the plugin did not log %s:\n%s", want, tail(log()))
		}
	}
	names, err := x.env.REST().Accounts(must.Context(t, time.Minute))
	must.NoError(t, err)
	if !slices.Equal(names, []string{"polled"}) {
		t.Errorf("Clouddriver has accounts %v, want only its own", names)
	}
	// This deploy uses Clouddriver's own kubectl.
	s := x.newStory(t, "polled")
	_, err = s.Deploy(must.Context(t, time.Minute), s.Manifests(1, "one")...)
	must.NoError(t, err)
}

// reconfigure merges change into the configuration of Clouddriver n, which must be stopped.
func (x *fixture) reconfigure(t *testing.T, n int, change map[string]any) {
	t.Helper()
	name := "clouddriver"
	if n > 0 {
		name = fmt.Sprintf("clouddriver-%d", n)
	}
	file := filepath.Join(x.env.Dir(), name, "config", "clouddriver.yml")
	config := map[string]any{}
	must.NoError(t, yaml.Unmarshal([]byte(readFile(t, file)), &config))
	deepMerge(config, change)
	content, err := yaml.Marshal(config)
	must.NoError(t, err)
	must.NoError(t, os.WriteFile(file, content, 0o600))
}

// followLog returns a function that reads what Clouddriver n has logged since the call to followLog.
func (x *fixture) followLog(t *testing.T, n int) func() string {
	t.Helper()
	file := x.env.Clouddrivers[n].Log
	before, err := os.Stat(file)
	must.NoError(t, err)
	return func() string { return readFile(t, file)[before.Size():] }
}

// repository serves a plugin repository with the layout of a release.
type repository struct {
	*httptest.Server

	directory      string
	requestedPaths chan string
}

func newRepository(t *testing.T) *repository {
	t.Helper()
	built, err := buildPrograms()
	must.NoError(t, err)
	jar, err := testenv.PluginJar(t.Context(), &logbuffer.Buffer{})
	testenv.SkipIfMissing(t, "the plugin", err)
	r := &repository{directory: t.TempDir(), requestedPaths: make(chan string, 1000)}
	files := http.StripPrefix("/files", http.FileServer(http.Dir(r.directory)))
	// Redirect downloads, as GitHub does for release assets.
	r.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		if strings.HasPrefix(request.URL.Path, "/files/") {
			files.ServeHTTP(w, request)
			return
		}
		if request.Method == http.MethodGet {
			r.requestedPaths <- request.URL.Path
		}
		http.Redirect(w, request, "/files/"+path.Base(request.URL.Path), http.StatusFound)
	}))
	t.Cleanup(r.Close)
	index := filepath.Join(r.directory, "plugins.json")
	cmd := exec.CommandContext(t.Context(), built["plugin-release"][0], "-jar", jar, "-url", r.URL+"/bundles",
		"-index", index, "-out", r.directory)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return r
}

// countRequests consumes the recorded requests, and returns how many have a path that starts with prefix.
func (r *repository) countRequests(prefix string) (n int) {
	for {
		select {
		case path := <-r.requestedPaths:
			if strings.HasPrefix(path, prefix) {
				n++
			}
		default:
			return n
		}
	}
}

// rewriteIndex replaces the matches of pattern in plugins.json until the test ends.
func (r *repository) rewriteIndex(t *testing.T, pattern *regexp.Regexp, replacement string) {
	t.Helper()
	file := filepath.Join(r.directory, "plugins.json")
	original := readFile(t, file)
	if !pattern.MatchString(original) {
		t.Fatalf("%s does not match %s", file, pattern)
	}
	must.NoError(t, os.WriteFile(file, []byte(pattern.ReplaceAllString(original, replacement)), 0o600))
	t.Cleanup(func() { must.NoError(t, os.WriteFile(file, []byte(original), 0o600)) })
}

// halyardManifests returns Halyard's Deployment with the repository profile, and the resources that it refers to.
func (r *repository) halyardManifests(t *testing.T) (*appsv1.Deployment, []*object) {
	t.Helper()
	return r.halyardService(t, "spin-clouddriver", filepath.Join(halyardFolder, "config.yml"))
}

// halyardService returns one Clouddriver service with the repository profile and without the init container. The
// fairlead-plugin volume remains, and stands in for the writable plugin directory of Clouddriver's image.
func (r *repository) halyardService(t *testing.T, service, config string) (*appsv1.Deployment, []*object) {
	t.Helper()
	profile := readFile(t, filepath.Join(halyardFolder, "clouddriver-local-repository.yml"))
	url := regexp.MustCompile(`url: https://\S+/plugins\.json`)
	if len(url.FindAllString(profile, -1)) != 1 {
		t.Fatalf("want one repository URL in the profile:\n%s", profile)
	}
	profile = release.Current().FillPlaceholders(profile, release.PlaceholderRegistry)
	profile = url.ReplaceAllString(profile, "url: "+r.URL+
		"/plugins.json")
	d, err := HalyardDeployment(service, config, filepath.Join(halyardFolder, "service-settings-clouddriver.yml"))
	must.NoError(t, err)
	d.Spec.Template.Spec.InitContainers = nil
	return d, append(bridgeConfig(t), newSecret("spin-clouddriver-files", map[string]string{
		"clouddriver.yml": HalyardProfile(halyardVersion), "clouddriver-local.yml": profile,
	}))
}
