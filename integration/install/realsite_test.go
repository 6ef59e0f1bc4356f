package install

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/integration/internal/matrix"
	"github.com/fairlead/fairlead/internal/release"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	"github.com/fairlead/fairlead/testenv"
)

// imageTag returns the tag of the images that a CLI installs. It depends on the git tags of the clone.
func imageTag(t *testing.T, cli string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), cli, "--version").Output()
	must.NoError(t, err)
	version := strings.TrimPrefix(strings.TrimSpace(string(out)), "fairlead version ")
	return release.Build(version).Tag()
}

// realTool is a real Halyard or Operator. Its configuration has the layout of a SpinnakerService's spinnakerConfig.
type realTool interface {
	// reset deletes the user's configuration, and returns the value for --base.
	reset(s *site) string
	// edit merges settings into the user's configuration.
	edit(s *site, settings string)
	// deployBase deploys the user's configuration.
	deployBase(s *site)
	// deployOutput performs the manual steps that follow "fairlead install".
	deployOutput(s *site)
	// revert performs the tool's step of the uninstall guide.
	revert(s *site)
	// simulate returns the Deployment that the simulation predicts for the deployed configuration.
	simulate(s *site, service string) *appsv1.Deployment
}

// site is a Spinnaker that a real tool manages on a real node.
type site struct {
	*nodeInstall

	tool                  realTool
	base, databaseAddress string
	previousCLI           string
}

// newSite starts a node, and pushes the images of Clouddriver, the previous release and the current sources.
func newSite(t *testing.T) *site {
	t.Helper()
	previousCommit := matrix.PreviousRelease(t).Commit
	previous, current := testenv.Release(t, previousCommit), testenv.Programs(t)
	plugin, err := testenv.PluginJar(t.Context(), io.Discard)
	must.NoError(t, err)
	t.Setenv(testenv.KubeconfigVariable, "") // The tools run in the network of testenv's own node.
	s := &site{nodeInstall: newNodeInstall(t), previousCLI: previous[testenv.CLIProgram]}
	s.addToPath(current[testenv.CLIProgram])
	s.pushRelease(imageTag(t, s.previousCLI), previous, testenv.ReleasePlugin(t, previousCommit))
	s.pushRelease(release.Current().Tag(), current, plugin)
	s.pushDerivedImage(s.pushClouddriver(), "spinnaker/clouddriver:"+halyardVersion, "10111:10111", nil)
	s.databaseAddress = s.prepareDatabase()
	return s
}

func (s *site) addToPath(program string) {
	s.env = append(s.env, "PATH="+filepath.Dir(program)+":"+s.shell(`printf %s "$PATH"`))
}

// run runs a subtest with a new namespace and a new configuration, which is not deployed yet and has no replicas.
func (s *site) run(name string, test func(*site)) {
	s.t.Run(name, func(t *testing.T) {
		defer func(parent *testing.T) { s.t = parent }(s.t)
		s.t, s.dir, s.namespace = t, t.TempDir(), strings.ToLower(name)
		s.shell("kubectl create namespace " + s.namespace +
			"; kubectl config set-context --current --namespace " + s.namespace)
		defer s.cleanUp()
		s.base = s.tool.reset(s)
		s.tool.edit(s, strings.NewReplacer("VERSION", testenv.HalyardBOM, "DATABASE", s.databaseAddress,
			"BUSYBOX", s.cluster.Clusters[0].Image).Replace(readFile(t, "testdata/spinnaker-config.yml")))
		s.editProfile(minimalClouddriverConfig)
		if s.clouddriver.Jakarta {
			s.editProfile("sql: {connectionPools: {default: {dialect: MARIADB}}}")
		}
		s.setPassword("first-password")
		test(s)
	})
}

func (s *site) cleanUp() {
	if s.t.Failed() {
		cmd := exec.Command("bash", "-c", "kubectl get pods -A; kubectl events --types=Warning; "+
			"kubectl logs -l app=spin --all-containers --ignore-errors --prefix --tail=30")
		cmd.Env = s.env
		out, _ := cmd.CombinedOutput()
		s.t.Logf("%s", out)
	}
	s.shell("kubectl delete namespace --ignore-not-found --wait=false fairlead " + s.namespace)
}

func (s *site) parse(text string) map[string]any {
	s.t.Helper()
	values := map[string]any{}
	must.NoError(s.t, yaml.Unmarshal([]byte(text), &values))
	return values
}

// editFile changes or creates a YAML file.
func (s *site) editFile(path string, change func(map[string]any)) {
	s.t.Helper()
	values := map[string]any{}
	if _, err := os.Stat(path); err == nil {
		values = s.parse(readFile(s.t, path))
	}
	change(values)
	must.NoError(s.t, os.MkdirAll(filepath.Dir(path), 0o700))
	must.NoError(s.t, os.WriteFile(path, []byte(asYAML(s.t, values)), 0o600))
}

// mapAt returns a nested map, without copying it.
func mapAt(values map[string]any, path ...string) map[string]any {
	for _, key := range path {
		values, _ = values[key].(map[string]any)
	}
	return values
}

func (s *site) editProfile(settings string) {
	s.tool.edit(s, asYAML(s.t, map[string]any{"profiles": map[string]any{"clouddriver": s.parse(settings)}}))
}

// setPassword changes Clouddriver's password in the database and in the user's configuration.
func (s *site) setPassword(password string) {
	db, err := testenv.OpenDatabase(s.cluster.MySQL.DSN)
	must.NoError(s.t, err)
	defer db.Close()
	_, err = db.ExecContext(s.t.Context(), "ALTER USER clouddriver_migrate@'127.0.0.1' IDENTIFIED BY '"+password+"'")
	must.NoError(s.t, err)
	s.editProfile("sql: {migration: {password: " + password + "}}")
}

// install runs the install command of the tool's README with a CLI and additional flags.
func (s *site) install(cli string, flags ...string) string {
	s.t.Helper()
	must.NoError(s.t, os.RemoveAll(filepath.Join(s.dir, "fairlead-install")))
	out := s.shell(cli + ` install --registry "$REGISTRY" --base ` + s.base + ` --output-dir fairlead-install ` +
		`--agent-address "$BRIDGES" --load-balancer-source-range "$AGENT_NETWORK" ` + strings.Join(flags, " "))
	s.t.Log(out)
	return out
}

func (s *site) deployment(name string) *appsv1.Deployment {
	s.t.Helper()
	d := &appsv1.Deployment{}
	must.NoError(s.t, yaml.Unmarshal([]byte(s.shell("kubectl get -o json deployment/"+name)), d))
	return d
}

// profiles returns the files that the tool has generated for a Deployment.
func (s *site) profiles(d *appsv1.Deployment) map[string]string {
	files := map[string]string{}
	for _, volume := range d.Spec.Template.Spec.Volumes {
		if strings.HasPrefix(volume.Name, d.Name+"-files-") {
			var secret struct{ Data map[string][]byte }
			must.NoError(s.t, yaml.Unmarshal([]byte(s.shell("kubectl get -o json secret/"+volume.Name)), &secret))
			for name, content := range secret.Data {
				files[name] = string(content)
			}
		}
	}
	return files
}

// snapshot returns the pods and the profiles of Clouddriver and Gate, without insignificant differences.
func (s *site) snapshot() map[string]any {
	state := map[string]any{}
	for _, name := range []string{"spin-clouddriver", "spin-gate"} {
		d := s.deployment(name)
		state[name] = normalizeDeployment(s.t, d)
		for file, content := range s.profiles(d) {
			if strings.HasSuffix(file, "-local.yml") {
				state[name+"/"+file] = s.parse(content)
			}
		}
	}
	return state
}

func (s *site) expectEqual(subject string, want, got any) {
	s.t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		s.t.Errorf("%s (-want +got):\n%s", subject, diff)
	}
}

// await repeats a script until condition accepts its output.
func (s *site) await(script string, condition func(out string) bool) {
	s.t.Helper()
	must.NoError(s.t, testenv.Wait(must.Context(s.t, 4*time.Minute), func(context.Context) error {
		if out := s.shell(script); !condition(out) {
			return fmt.Errorf("$ %s\n%s", script, out)
		}
		return nil
	}))
}

// awaitClouddriver waits until Clouddriver is ready, and its old pods are gone.
func (s *site) awaitClouddriver() {
	s.t.Helper()
	s.shell("kubectl rollout status --timeout=6m deployment/spin-clouddriver")
	s.await("kubectl get pods -l cluster=spin-clouddriver -o name",
		func(out string) bool { return len(strings.Fields(out)) == 1 })
}

// expectInstalled checks that a Deployment has the current bridge and an enabled plugin.
func (s *site) expectInstalled(name string) {
	s.t.Helper()
	d := s.deployment(name)
	for _, container := range []string{"fairlead-bridge", "fairlead-plugin"} {
		c, err := (&Pod{Spec: d.Spec.Template.Spec}).Container(container)
		must.NoError(s.t, err)
		s.expectEqual(container+"'s tag", release.Current().Tag(), c.Image[strings.LastIndex(c.Image, ":")+1:])
	}
	profile := s.parse(s.profiles(d)["clouddriver-local.yml"])
	s.expectEqual("the plugin is enabled", true,
		mapAt(profile, "spinnaker", "extensibility", "plugins", "Fairlead.Bridge")["enabled"])
	s.expectEqual("the user's SQL settings are enabled", true, mapAt(profile, "sql")["enabled"])
}

// joinAgent installs an agent that connects through the load balancer.
func (s *site) joinAgent(cli string) {
	s.t.Helper()
	s.assignBalancerIP()
	s.shell("kubectl wait --for=delete --timeout=3m namespace/fairlead\n" +
		cli + " agent join --account " + guideAccount + " --enroll-within 1h --export | kubectl apply -f -")
}

// deployThroughAgent deploys a new application, and waits until its pod runs.
func (s *site) deployThroughAgent(name string) {
	s.t.Helper()
	s.await("fairlead account list", func(out string) bool { return strings.Contains(out, " Healthy") })
	s.deployApplication(must.Context(s.t, 5*time.Minute),
		&scenario.Application{Account: guideAccount, App: name, Namespace: s.cluster.Clusters[0].Namespace})
}
