package install

import (
	"bytes"
	"context"
	"crypto/rand"
	"database/sql"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	_ "github.com/go-sql-driver/mysql" // the driver
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/internal/testing/logbuffer"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// spinnakerPod runs Clouddriver's pod and its bridge's pod, which are usually the same. The bridge runs as its pod
// specifies. Clouddriver is started by testenv, with the pod's configuration merged over testenv's.
type spinnakerPod struct {
	*Pod

	// bridgePod is the same as Pod if the bridge is a sidecar.
	bridgePod *Pod

	t      *testing.T
	bridge testenv.Bridge
	log    *logbuffer.Buffer
	// stopBridge sends the bridge SIGTERM, like the kubelet. bridgeExited receives the result when the bridge exits.
	stopBridge   context.CancelFunc
	bridgeExited chan error

	// generatedDSN is the bridge's DSN in the manifests. passwordFile is the path of its password in the container.
	generatedDSN, passwordFile string

	// bridgeDatabase is the admin DSN of a separate PostgreSQL server for the bridge. It is empty in SQL mode.
	bridgeDatabase string

	// extraUserSQL holds statements that create additional database users.
	extraUserSQL []string

	// baseConfig is Clouddriver's configuration before the pod's settings are merged in.
	baseConfig []byte

	mu  sync.Mutex
	err error // set by configure, which runs in another goroutine
}

func newSpinnakerPod(t *testing.T, path installPath) *spinnakerPod {
	t.Helper()
	return newNamedPod(t, path, "bridge", installKeys())
}

// installKeys returns a new Secret with the keys that all bridges of an installation share.
func installKeys() *object {
	key, password := make([]byte, 32), make([]byte, 16)
	_, _ = rand.Read(key)      // never fails
	_, _ = rand.Read(password) // never fails
	return newSecret("fairlead-keys", map[string]string{"key": base64.StdEncoding.EncodeToString(key),
		"database-password": fmt.Sprintf("%x", password)})
}

// newNamedPod returns one pod of an installation. name is the name of its bridge.
func newNamedPod(t *testing.T, path installPath, name string, keys *object) *spinnakerPod {
	t.Helper()
	built, err := buildPrograms()
	must.NoError(t, err)
	jar, err := testenv.PluginJar(t.Context(), &logbuffer.Buffer{})
	testenv.SkipIfMissing(t, "the plugin", err)
	image := t.TempDir()
	content, err := os.ReadFile(jar)
	must.NoError(t, err)
	must.NoError(t, os.WriteFile(filepath.Join(image, "fairlead-clouddriver-plugin.jar"), content, 0o600))

	d, all := path.deployment(t)
	all = append(all, keys) // A key in the output of "fairlead install" comes first, and takes precedence.
	agents, peers, plugin, admin, metrics := testenv.FreePort(t), testenv.FreePort(t), testenv.FreePort(t),
		testenv.FreePort(t), testenv.FreePort(t)
	p := &spinnakerPod{t: t, log: &logbuffer.Buffer{}, bridgeExited: make(chan error, 1)}
	programsHere := maps.Clone(built)
	p.Pod = &Pod{
		Spec: d.Spec.Template.Spec, Namespace: "spinnaker", Objects: all, Dir: t.TempDir(), Programs: programsHere,
		Ports: map[int32]int{9091: agents, 8082: admin, 9094: metrics},
	}
	p.bridgePod = p.Pod
	if path.bridges != nil {
		p.bridgePod = &Pod{Spec: path.bridges(t, all).Spec.Template.Spec, Namespace: "spinnaker", Objects: all,
			Dir: t.TempDir(), Programs: built, Ports: p.Ports}
	}
	p.generatedDSN = bridgeVariable(t, p.bridgePod, "FAIRLEAD_DATABASE_DSN")
	p.passwordFile = bridgeVariable(t, p.bridgePod, "FAIRLEAD_DATABASE_PASSWORD_FILE")
	programsHere["clouddriver-plugin"] = append(built["clouddriver-plugin"], "-from", image,
		"-to", p.Path("/opt/plugin/target"))
	constant := func(value string) func(string) string { return func(string) string { return value } }
	local := func(port int) func(string) string { return constant(fmt.Sprintf("127.0.0.1:%d", port)) }
	p.bridgePod.Variables = map[string]func(string) string{
		"FAIRLEAD_NAME": constant(name), "FAIRLEAD_AGENTS_ADDRESS": local(agents),
		"FAIRLEAD_PEERS_ADDRESS": local(peers), "FAIRLEAD_PLUGIN_ADDRESS": local(plugin),
		"FAIRLEAD_ADMIN_ADDRESS": local(admin), "FAIRLEAD_METRICS_ADDRESS": local(metrics),
		"FAIRLEAD_FIAT_URL": constant(""), // the environment has no Fiat
	}
	p.bridge = testenv.Bridge{
		Admin: fmt.Sprintf("http://127.0.0.1:%d", admin), Agents: fmt.Sprintf("127.0.0.1:%d", agents),
		Plugin:         fmt.Sprintf("http://127.0.0.1:%d", plugin),
		AdminTokenFile: p.bridgePod.Path("/var/run/fairlead/admin-token"),
	}
	if path.bridges != nil {
		p.bridge.Plugin = "https" + strings.TrimPrefix(p.bridge.Plugin, "http")
	}
	must.NoError(t, p.bridgePod.Prepare())
	return p
}

// configure runs after the database is up and just before Clouddriver starts. Like a kubelet, it runs the init
// containers in order and then starts the sidecar. It then merges the configuration of Clouddriver's container into
// config.
func (p *spinnakerPod) configure(config map[string]any) {
	err := func() error {
		if p.bridgePod == p.Pod {
			if err := p.runInitContainers(); err != nil {
				return err
			}
		}
		if err := p.setUpDatabase(config); err != nil {
			return err
		}
		if err := p.startBridge(); err != nil {
			return err
		}
		if p.bridgePod != p.Pod {
			// Clouddriver's pod waits for the Secret.
			if err := p.createPluginCertificate(); err != nil {
				return err
			}
			if err := p.Prepare(); err != nil {
				return err
			}
			if err := p.runInitContainers(); err != nil {
				return err
			}
		}
		return p.mergeClouddriverConfig(config)
	}()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.err = err
}

func (p *spinnakerPod) runInitContainers() error {
	for i := range p.Spec.InitContainers {
		cmd, err := p.Command(p.t.Context(), &p.Spec.InitContainers[i], p.log)
		if err != nil {
			return err
		}
		if err := cmd.Run(); err != nil {
			return fmt.Errorf("the plugin's init container: %w: %s", err, p.log)
		}
	}
	return nil
}

// createPluginCertificate waits for a ready bridge, and creates the plugin's certificate as
// docs/reference/installation.md describes.
func (p *spinnakerPod) createPluginCertificate() error {
	ctx, cancel := context.WithTimeout(p.t.Context(), time.Minute)
	defer cancel()
	return testenv.Wait(ctx, func(ctx context.Context) error {
		program := p.Programs["fairlead"]
		cmd := exec.CommandContext(ctx, program[0], append(program[1:], "--bridge", p.bridge.Admin, "--token-file",
			p.bridge.AdminTokenFile, "plugin", "certificate", "--secret", "fairlead-plugin-certificate")...)
		var stderr bytes.Buffer
		cmd.Stderr = &stderr
		out, err := cmd.Output()
		if err != nil {
			return fmt.Errorf("%w: %s", err, &stderr)
		}
		secrets, err := ParseObjects(out)
		if err != nil {
			return err
		}
		secrets[0].SetNamespace(p.Namespace)
		p.Objects = append(p.Objects, secrets...)
		return nil
	})
}

// setUpDatabase creates the bridge's database user with the privileges that Spinnaker's guide grants to
// clouddriver_migrate, and points the bridge at the server.
func (p *spinnakerPod) setUpDatabase(config map[string]any) error {
	if testenv.IsPostgresDSN(p.generatedDSN) {
		return p.setUpPostgres(config)
	}
	pool, _, err := unstructured.NestedMap(config, "sql", "connectionPools", "default")
	if err != nil {
		return err
	}
	url, _ := pool["jdbcUrl"].(string)
	password, _ := pool["password"].(string)
	server := regexp.MustCompile(`//([^/]+)/`).FindStringSubmatch(url)
	if server == nil {
		return fmt.Errorf("jdbcUrl %q", url)
	}
	p.bridgePod.Variables["FAIRLEAD_DATABASE_DSN"] = func(dsn string) string {
		return regexp.MustCompile(`tcp\([^)]*\)`).ReplaceAllString(dsn, "tcp("+server[1]+")")
	}
	db, err := sql.Open("mysql", "testenv:"+password+"@tcp("+server[1]+")/clouddriver")
	if err != nil {
		return err
	}
	defer func() { _ = db.Close() }()
	secret, err := os.ReadFile(p.bridgePod.Path(p.passwordFile))
	if err != nil {
		return err
	}
	for _, statement := range append([]string{
		"CREATE USER IF NOT EXISTS clouddriver_migrate@'127.0.0.1' IDENTIFIED BY '" + string(secret) + "'",
		"GRANT SELECT, INSERT, UPDATE, DELETE, CREATE, DROP, REFERENCES, INDEX, ALTER, LOCK TABLES, EXECUTE, SHOW VIEW ON clouddriver.* TO clouddriver_migrate@'127.0.0.1'",
	}, p.extraUserSQL...) {
		if _, err := db.ExecContext(p.t.Context(), statement); err != nil {
			return err
		}
	}
	return nil
}

func (p *spinnakerPod) startBridge() error {
	container, err := p.bridgePod.Container("fairlead-bridge")
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(context.WithoutCancel(p.t.Context()))
	p.stopBridge = stop
	cmd, err := p.bridgePod.Command(ctx, container, p.log)
	if err != nil {
		stop()
		return err
	}
	cmd.WaitDelay = 2 * time.Minute
	if err := cmd.Start(); err != nil {
		stop()
		return err
	}
	go func() {
		err := cmd.Wait()
		if cmd.ProcessState.Success() {
			err = nil // exec returns the context's error even if the signaled process exits cleanly
		}
		p.bridgeExited <- err
	}()
	return nil
}

// mergeClouddriverConfig merges the container's configuration files over testenv's configuration, in Spring's order of
// precedence.
func (p *spinnakerPod) mergeClouddriverConfig(config map[string]any) error {
	var err error
	if p.baseConfig, err = yaml.Marshal(config); err != nil {
		return err
	}
	directory := p.Path("/opt/spinnaker/config")
	for _, name := range []string{"fairlead/spinnaker.yml", "fairlead/clouddriver.yml", "clouddriver.yml",
		"spinnaker-local.yml", "clouddriver-local.yml"} {
		content, err := os.ReadFile(filepath.Join(directory, name))
		if errors.Is(err, os.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		overrides := map[string]any{}
		if err := yaml.UnmarshalStrict(content, &overrides); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		deepMerge(config, overrides)
	}
	// The bridge does not listen on 9092, which is the default for both the plugin and the bridge.
	return unstructured.SetNestedField(config, p.bridge.Plugin, "spinnaker", "extensibility", "plugins",
		"Fairlead.Bridge", "config", "bridge")
}

func deepMerge(into, overrides map[string]any) {
	for key, value := range overrides {
		if nested, ok := value.(map[string]any); ok {
			if existing, ok := into[key].(map[string]any); ok {
				deepMerge(existing, nested)
				continue
			}
		}
		into[key] = value
	}
}

// startEnv starts the environment with the given kind of cluster. The bridge is stopped when the test ends, if it is
// still running.
func (p *spinnakerPod) startEnv(version, cluster string) *testenv.Env {
	p.t.Helper()
	p.stopOnCleanup()
	env := testenv.UpForTest(p.t, testenv.Options{Clouddriver: version, Cluster: cluster, WithoutFairlead: true,
		Configure: p.configure})
	must.NoError(p.t, p.configureError())
	return env
}

// configureError returns the error from configure.
func (p *spinnakerPod) configureError() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.err
}

// stopOnCleanup stops the bridge when the test ends, if it is still running.
func (p *spinnakerPod) stopOnCleanup() {
	p.t.Cleanup(func() {
		if p.stopBridge == nil {
			return
		}
		p.stopBridge()
		select {
		case <-p.bridgeExited: //nolint:errcheck // The tests that depend on the exit code check it.
		case <-time.After(3 * time.Minute):
			p.t.Error("the bridge does not end")
		}
		if p.t.Failed() {
			p.t.Logf("end of the bridge's log:\n%s", tail(p.log.String()))
		}
	})
}
