package install

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/testcontainers/testcontainers-go"
	tcexec "github.com/testcontainers/testcontainers-go/exec"
	"github.com/testcontainers/testcontainers-go/network"
	"github.com/testcontainers/testcontainers-go/wait"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/fairlead/fairlead/internal/testing/logbuffer"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// containerEnv is a test environment in containers, on two networks with no route between them. The Spinnaker network
// has the database, and Clouddriver and the bridge in one pod's network namespace. The other network is the cluster's.
// Only the agent is on both.
//
// The agent, bridge and plugin run from their own images, with the users and root file systems that their manifests
// specify. The database, Java and the control plane are mounted read-only from the host into empty containers, so no
// registry is needed.
type containerEnv struct {
	t                                *testing.T
	parts                            *testenv.Artifacts
	spinnakerNetwork, clusterNetwork *testcontainers.DockerNetwork
	// pod holds the network namespace of Clouddriver's pod, like a kubelet's pause container.
	pod testcontainers.Container
	// spinnakerContainers are containers in the network namespaces of Clouddriver and the bridges.
	spinnakerContainers map[string]testcontainers.Container
	// apiServerIP is the API server's address in the cluster network. kubeconfig is the path of an administrator's
	// kubeconfig for use on the host.
	apiServerIP, kubeconfig string
	password                string
	version                 string
}

const (
	imagePrefix = "fairlead.test"
	// emptyImage is the image for containers that run programs from the host.
	emptyImage = "fairlead-base:local"
)

// imageVersion returns an image tag that is unique to this run, so that ./run removes only this run's images.
func imageVersion() string { return cmp.Or(os.Getenv("FAIRLEAD_RUN"), "test") }

// imagesEnvVariable passes the tag of already built images to a nested run of the suite.
const imagesEnvVariable = "FAIRLEAD_IMAGES"

// buildImagesOnce builds the images that the pods use, once for all tests.
var buildImagesOnce = sync.OnceValues(func() (string, error) {
	if existingTag := os.Getenv(imagesEnvVariable); existingTag != "" {
		for _, name := range []string{"fairlead-agent", "fairlead-bridge", "clouddriver-plugin"} {
			if out, err := exec.Command("docker", "tag", imagePrefix+"/"+name+":"+existingTag, imagePrefix+"/"+name+":"+
				imageVersion()).CombinedOutput(); err != nil {
				return "", fmt.Errorf("docker tag: %w: %s", err, out)
			}
		}
		return "", nil
	}
	// Building the plugin first lets the test skip if Java or Maven is missing.
	if _, err := testenv.PluginJar(context.Background(), &logbuffer.Buffer{}); err != nil {
		return "", err
	}
	build := exec.Command("make", "-s", "-C", "../..", "images", "PREFIX="+imagePrefix, "VERSION="+imageVersion(),
		"BASE=local")
	out, err := build.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("images: %w: %s", err, out)
	}
	return string(out), err
})

// requireImages makes the images available to a test. It fails without Docker, which -env=container asks for, and skips
// the test if the plugin cannot be built.
func requireImages(t *testing.T) {
	t.Helper()
	if err := testenv.CheckDocker(t.Context()); err != nil {
		t.Fatalf("-env=container needs Docker; use ./with-docker or -env=process: %v", err)
	}
	out, err := buildImagesOnce()
	testenv.SkipIfMissing(t, "the plugin", err)
	if os.Getenv(imagesEnvVariable) == "" {
		t.Logf("images:\n%s", out)
		checkImageSizes(t, out)
	}
}

// start runs a container, which is removed when the test ends.
func (c *containerEnv) start(name, image string,
	options ...testcontainers.ContainerCustomizer) testcontainers.Container {
	c.t.Helper()
	var output logbuffer.Buffer
	options = append(options, testcontainers.WithLogConsumers(&logConsumer{&output}),
		testcontainers.WithLabels(runLabels()))
	started, err := testcontainers.Run(c.t.Context(), image, options...)
	testcontainers.CleanupContainer(c.t, started, testcontainers.StopTimeout(2*time.Second))
	c.t.Cleanup(func() {
		if c.t.Failed() {
			c.t.Logf("end of the log of %s:\n%s", name, tail(output.String()))
		}
	})
	if err != nil {
		c.t.Fatalf("%s: %v\n%s", name, err, tail(output.String()))
	}
	return started
}

// runLabels returns the labels for everything that this run starts, so that ./run can clean up after an interrupt.
func runLabels() map[string]string {
	return map[string]string{"fairlead.run": os.Getenv("FAIRLEAD_RUN"), "fairlead.suite": "install"}
}

type logConsumer struct{ to io.Writer }

func (c *logConsumer) Accept(l testcontainers.Log) { _, _ = c.to.Write(l.Content) }

// withHostMounts mounts the directories that the host's programs need, and any additional binds.
func (c *containerEnv) withHostMounts(extraBinds ...string) testcontainers.CustomizeRequestOption {
	binds := []string{}
	for _, directory := range []string{"/usr", "/bin", "/lib", "/lib64", "/sbin", "/etc/alternatives",
		"/etc/java-17-openjdk"} {
		if _, err := os.Stat(directory); err == nil {
			binds = append(binds, directory+":"+directory+":ro")
		}
	}
	return withHostConfig(func(h *container.HostConfig) {
		h.Binds = append(h.Binds, append(binds, extraBinds...)...)
	}, "0:0")
}

func withHostConfig(change func(*container.HostConfig), user string) testcontainers.CustomizeRequestOption {
	return func(r *testcontainers.GenericContainerRequest) error {
		before := r.HostConfigModifier
		r.HostConfigModifier = func(h *container.HostConfig) {
			if before != nil {
				before(h)
			}
			change(h)
		}
		r.ConfigModifier = func(config *container.Config) { config.User = user }
		return nil
	}
}

func (c *containerEnv) newNetwork() *testcontainers.DockerNetwork {
	c.t.Helper()
	n, err := network.New(c.t.Context(), network.WithLabels(runLabels()))
	testcontainers.CleanupNetwork(c.t, n)
	must.NoError(c.t, err)
	return n
}

func newContainerEnv(t *testing.T, version string) *containerEnv {
	t.Helper()
	// Without these settings, testcontainers assumes that a containerized host is a sibling of its containers, and
	// pulls the reaper's image from a registry.
	t.Setenv("TESTCONTAINERS_HOST_OVERRIDE", "127.0.0.1")
	t.Setenv("TESTCONTAINERS_RYUK_DISABLED", "true")
	parts, err := testenv.FindContainerArtifacts(t.Context(), version, &logbuffer.Buffer{})
	testenv.SkipIfMissing(t, "an environment in containers", err)
	c := &containerEnv{t: t, parts: parts, password: "a-password-of-the-test", version: version,
		spinnakerContainers: map[string]testcontainers.Container{}}
	c.spinnakerNetwork, c.clusterNetwork = c.newNetwork(), c.newNetwork()
	c.startCluster()
	c.startDatabase()
	failIfRequested(t)
	return c
}

// startCluster starts the control plane, the relay in front of its API server, and the nodes.
func (c *containerEnv) startCluster() {
	dir := c.t.TempDir()
	relay := filepath.Join(sharedDir, "relay")
	build := exec.CommandContext(c.t.Context(), "go", "build", "-o", relay, "./cmd/relay")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		c.t.Fatalf("%v: %s", err, out)
	}
	binds := []string{c.parts.ControlPlane + ":/kube:ro", dir + ":" + dir}
	if components := c.parts.ControlPlaneArg; filepath.IsAbs(components) {
		binds = append(binds, components+":"+components+":ro")
	}
	kube := c.start("control plane", emptyImage, c.withHostMounts(binds...),
		testcontainers.WithCmd("/kube", c.parts.ControlPlaneArg, "--dir="+dir, "--port=16443", "--etcd-port=12379",
			"--etcd-peer-port=12380"),
		testcontainers.WithExposedPorts("6443/tcp"),
		network.WithNetwork([]string{"kubernetes.default.svc"}, c.clusterNetwork),
		testcontainers.WithWaitStrategyAndDeadline(3*time.Minute, wait.ForLog("kube ready")))
	sharedNetwork := c.withNetworkOf(kube)
	c.start("relay", emptyImage, c.withHostMounts(relay+":/relay:ro"), sharedNetwork, testcontainers.WithCmd("/relay",
		"0.0.0.0:6443", "127.0.0.1:16443"))
	c.start("nodes", emptyImage, c.withHostMounts(c.parts.NodeSimulator+":/nodes:ro", dir+":"+dir), sharedNetwork,
		testcontainers.WithCmd("/nodes", "--nodes-of="+filepath.Join(dir, "kubeconfig")))

	inspected, err := kube.Inspect(c.t.Context())
	must.NoError(c.t, err)
	c.apiServerIP = inspected.NetworkSettings.Networks[c.clusterNetwork.Name].IPAddress.String()
	published, err := kube.PortEndpoint(c.t.Context(), "6443/tcp", "https")
	must.NoError(c.t, err)
	config, err := clientcmd.LoadFromFile(filepath.Join(dir, "kubeconfig"))
	must.NoError(c.t, err)
	for _, cluster := range config.Clusters {
		cluster.Server, cluster.TLSServerName = published, "kubernetes.default.svc"
	}
	c.kubeconfig = filepath.Join(c.t.TempDir(), "kubeconfig")
	must.NoError(c.t, clientcmd.WriteToFile(*config, c.kubeconfig))
}

// withNetworkOf puts a container into the network namespace of other.
func (c *containerEnv) withNetworkOf(other testcontainers.Container) testcontainers.CustomizeRequestOption {
	return func(r *testcontainers.GenericContainerRequest) error {
		before := r.HostConfigModifier
		r.HostConfigModifier = func(h *container.HostConfig) {
			if before != nil {
				before(h)
			}
			h.NetworkMode = container.NetworkMode("container:" + other.GetContainerID())
		}
		return nil
	}
}

// startDatabase starts MariaDB with the host names mysql and mariadb, which the install manifests use.
func (c *containerEnv) startDatabase() {
	dir := c.t.TempDir()
	statements := []string{"CREATE DATABASE clouddriver CHARACTER SET utf8mb4 COLLATE utf8mb4_unicode_ci"}
	for user, privileges := range map[string]string{
		"clouddriver":         "ALL",
		"clouddriver_migrate": "SELECT, INSERT, UPDATE, DELETE, CREATE, DROP, REFERENCES, INDEX, ALTER, LOCK TABLES, EXECUTE, SHOW VIEW",
	} {
		statements = append(statements, "CREATE USER "+user+"@'%' IDENTIFIED BY '"+c.password+"'",
			"GRANT "+privileges+" ON clouddriver.* TO "+user+"@'%'")
	}
	initFile := filepath.Join(dir, "first.sql")
	must.NoError(c.t, os.WriteFile(initFile, []byte(strings.Join(statements, ";\n")+";\n"), 0o644))
	c.start("database", emptyImage, c.withHostMounts(initFile+":/first.sql:ro"),
		withHostConfig(func(h *container.HostConfig) {
			h.Tmpfs = map[string]string{"/data": "rw", "/tmp": "rw"}
		}, "0:0"),
		testcontainers.WithEnv(map[string]string{"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"}),
		testcontainers.WithCmd("/bin/bash",
			"-c", c.parts.MariaDBInstall+
				" --no-defaults --user=root --datadir=/data --tmpdir=/tmp --skip-test-db --auth-root-authentication-method=normal >/dev/null && exec "+
				c.parts.MariaDB+" --no-defaults --user=root --datadir=/data --tmpdir=/tmp --init-file=/first.sql --socket=/tmp/s --bind-address=0.0.0.0 --port=3306 --skip-name-resolve --skip-log-bin --innodb-flush-log-at-trx-commit=2 --max-connections=600"),
		testcontainers.WithExposedPorts("3306/tcp"),
		network.WithNetwork([]string{"mysql", "mariadb"}, c.spinnakerNetwork),
		// MariaDB logs this after the init file has run.
		testcontainers.WithWaitStrategyAndDeadline(2*time.Minute, wait.ForLog("ready for connections")))
}

// startAgent runs the agent for a mode from its image, on both networks.
func (c *containerEnv) startAgent(x *fixture, mode, account string) {
	c.t.Helper()
	all := renderObjects(c.t, func() ([]byte, error) { return buildAgentKustomization(c.t, x, mode, account) })
	d := deploymentOf(c.t, all, "fairlead-agent")
	pod := &Pod{Spec: d.Spec.Template.Spec, Namespace: d.Namespace, Objects: all, Dir: c.t.TempDir(), Verbatim: true}
	must.NoError(c.t, pod.Prepare())
	spec := &pod.Spec.Containers[0]
	if mode == "agent" {
		x.apply(c.t, all)
		c.mountServiceAccount(x, pod, spec)
	}
	c.runPodContainer(pod, spec, network.WithNetwork([]string{"agent-" + mode}, c.spinnakerNetwork),
		network.WithNetwork([]string{"agent-" + mode}, c.clusterNetwork),
		testcontainers.WithExposedPorts("8082/tcp"),
		testcontainers.WithWaitStrategyAndDeadline(time.Minute,
			wait.ForHTTP(spec.ReadinessProbe.HTTPGet.Path).WithPort("8082/tcp")))
}

// mountServiceAccount provides what the kubelet gives every pod: the service account token and the API server address.
func (c *containerEnv) mountServiceAccount(x *fixture, pod *Pod, spec *corev1.Container) {
	c.t.Helper()
	config, err := clientcmd.Load(serviceAccountKubeconfig(c.t, x.env, pod.Namespace, pod.Spec.ServiceAccountName))
	must.NoError(c.t, err)
	current := config.Contexts[config.CurrentContext]
	authority := config.Clusters[current.Cluster].CertificateAuthorityData
	if len(authority) == 0 {
		authority, err = os.ReadFile(config.Clusters[current.Cluster].CertificateAuthority)
		must.NoError(c.t, err)
	}
	must.NoError(c.t, pod.writeVolume("service-account",
		map[string][]byte{"token": []byte(config.AuthInfos[current.AuthInfo].Token),
			"ca.crt": authority, "namespace": []byte(pod.Namespace)}, 0o600))
	spec.VolumeMounts = append(spec.VolumeMounts,
		corev1.VolumeMount{Name: "service-account", MountPath: "/var/run/secrets/kubernetes.io/serviceaccount",
			ReadOnly: true})
	spec.Env = append(spec.Env, corev1.EnvVar{Name: "KUBERNETES_SERVICE_HOST", Value: "kubernetes.default.svc"},
		corev1.EnvVar{Name: "KUBERNETES_SERVICE_PORT", Value: "6443"})
}

// dialFrom returns an error unless a TCP connection to address succeeds from the container's network namespace.
func (c *containerEnv) dialFrom(from testcontainers.Container, address string) error {
	host, port, err := net.SplitHostPort(address)
	must.NoError(c.t, err)
	code, out, err := from.Exec(must.Context(c.t, time.Minute), []string{"/usr/bin/timeout", "3", "/bin/bash", "-c",
		"</dev/tcp/" + host + "/" + port}, tcexec.Multiplexed())
	must.NoError(c.t, err)
	if code == 0 {
		return nil
	}
	output, _ := io.ReadAll(out)
	return fmt.Errorf("exit code %d: %s", code, bytes.TrimSpace(output))
}

// runInContainers runs the end-to-end deploy for an install path in containers.
func runInContainers(t *testing.T, path installPath, version string, add func(mode string, m deployResult)) {
	t.Helper()
	c := newContainerEnv(t, version)
	bridge := c.startSpinnaker(path)
	url, err := c.pod.PortEndpoint(t.Context(), "7002/tcp", "http")
	must.NoError(t, err)
	env := &testenv.Env{Clouddriver: &testenv.Clouddriver{URL: url, Version: version}, Kubectl: c.parts.Kubectl,
		Clusters: []testenv.KubeCluster{{Name: "far", Kubeconfig: c.kubeconfig}}}
	must.NoError(t, testenv.Wait(must.Context(t, 5*time.Minute), func(ctx context.Context) error {
		return env.REST().Get(ctx, "/health", nil)
	}))
	x := newFixture(t, env, bridge)
	x.apiServer = "https://kubernetes.default.svc:6443"

	apiServerAddr := net.JoinHostPort(c.apiServerIP, "6443")
	for what, part := range c.spinnakerContainers {
		if err := c.dialFrom(part, apiServerAddr); err == nil {
			t.Errorf("%s reaches the API server at %s", what, apiServerAddr)
		}
	}
	neighbor := c.start("neighbour", emptyImage, c.withHostMounts(), testcontainers.WithCmd("/bin/sleep", "infinity"),
		network.WithNetwork([]string{"neighbour"}, c.clusterNetwork))
	if err := c.dialFrom(neighbor, apiServerAddr); err != nil {
		t.Errorf("%s is unreachable even from the cluster network: %v", apiServerAddr, err)
	}

	for _, mode := range agentModes {
		t.Run(mode, func(t *testing.T) {
			account := "by-" + mode
			c.startAgent(x, mode, account)
			add(mode, x.deployAndWait(t, account))
		})
	}
}

// checkNoLeftovers fails the test if any of the suite's containers or networks remain.
func checkNoLeftovers(t *testing.T) {
	t.Helper()
	for _, list := range [][]string{{"ps", "-aq", "--filter", "label=fairlead.run=" + os.Getenv("FAIRLEAD_RUN")},
		{"network", "ls", "-q", "--filter", "label=fairlead.run=" + os.Getenv("FAIRLEAD_RUN")}} {
		out, err := exec.Command("docker", append(list, "--filter", "label=fairlead.suite=install")...).Output()
		must.NoError(t, err)
		if left := strings.Fields(string(out)); len(left) > 0 {
			t.Errorf("docker %s: %v are left", strings.Join(list, " "), left)
		}
	}
}
