package install

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/testcontainers/testcontainers-go"
	tcexec "github.com/testcontainers/testcontainers-go/exec"
	"github.com/testcontainers/testcontainers-go/network"
	"github.com/testcontainers/testcontainers-go/wait"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// runPodContainer starts one of a pod's containers with the image, arguments, environment, user, root file system and
// capabilities from its spec.
func (c *containerEnv) runPodContainer(pod *Pod, spec *corev1.Container,
	options ...testcontainers.ContainerCustomizer) testcontainers.Container {
	c.t.Helper()
	image := spec.Image[strings.LastIndex(spec.Image, "/")+1:]
	image, _, _ = strings.Cut(image, "@")
	image, _, _ = strings.Cut(image, ":")
	variables := map[string]string{}
	for _, e := range spec.Env {
		value, err := pod.envValue(e)
		must.NoError(c.t, err)
		variables[e.Name] = value
	}
	user := ""
	if s := pod.Spec.SecurityContext; s != nil && s.RunAsUser != nil {
		user = fmt.Sprintf("%d:%d", *s.RunAsUser, *s.RunAsUser)
	}
	change := func(h *container.HostConfig) {
		for _, m := range spec.VolumeMounts {
			bind := pod.volumeDir(m.Name) + ":" + m.MountPath
			if m.ReadOnly {
				bind += ":ro"
			}
			h.Binds = append(h.Binds, bind)
		}
		if s := spec.SecurityContext; s != nil {
			h.ReadonlyRootfs = s.ReadOnlyRootFilesystem != nil && *s.ReadOnlyRootFilesystem
			if s.Capabilities != nil {
				for _, capability := range s.Capabilities.Drop {
					h.CapDrop = append(h.CapDrop, string(capability))
				}
			}
			h.SecurityOpt = append(h.SecurityOpt, "no-new-privileges")
		}
	}
	if s := spec.SecurityContext; s != nil && s.RunAsUser != nil {
		user = fmt.Sprintf("%d:%d", *s.RunAsUser, *s.RunAsUser)
	}
	all := append([]testcontainers.ContainerCustomizer{withHostConfig(change, user), testcontainers.WithEnv(variables),
		testcontainers.WithCmd(spec.Args...)}, options...)
	return c.start(spec.Name, imagePrefix+"/"+image+":"+imageVersion(), all...)
}

// preparePod creates the volumes of a pod that runs in real containers.
func (c *containerEnv) preparePod(spec corev1.PodSpec, all []*object) *Pod {
	c.t.Helper()
	pod := &Pod{Spec: spec, Namespace: "spinnaker", Objects: all, Dir: c.t.TempDir(), Verbatim: true}
	must.NoError(c.t, pod.Prepare())
	return pod
}

// startSpinnaker starts Clouddriver's pod: the pause container, the init container, the bridge and Clouddriver. If the
// path has standalone bridges, they start first, instead of the sidecar.
func (c *containerEnv) startSpinnaker(path installPath) testenv.Bridge {
	c.t.Helper()
	d, all := path.deployment(c.t)
	all = append(all, newSecret("fairlead-keys", map[string]string{"key": "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=",
		"database-password": c.password}))
	var bridge testenv.Bridge
	names := []string{"spin-clouddriver"}
	if path.bridges == nil {
		names = append(names, "spin-clouddriver-grpc")
	} else {
		var certificate []*object
		bridge, certificate = c.startBridges(path.bridges(c.t, all), all)
		all = append(all, certificate...)
	}
	pod := c.preparePod(d.Spec.Template.Spec, all)
	c.pod = c.start("pod", emptyImage, c.withHostMounts(), testcontainers.WithCmd("/bin/sleep", "infinity"),
		testcontainers.WithExposedPorts("7002/tcp", "8082/tcp"), network.WithNetwork(names, c.spinnakerNetwork))
	plugin, err := pod.Container("fairlead-plugin")
	must.NoError(c.t, err)
	c.runPodContainer(pod, plugin, testcontainers.WithWaitStrategyAndDeadline(time.Minute, wait.ForExit()))
	if path.bridges == nil {
		sidecar, err := pod.Container("fairlead-bridge")
		must.NoError(c.t, err)
		c.runPodContainer(pod, sidecar, c.withNetworkOf(c.pod), waitForBridge)
		bridge = c.bridgeEndpoints(c.pod, pod, "spin-clouddriver-grpc:9091")
	}
	c.spinnakerContainers["Clouddriver's pod"] = c.pod
	c.startClouddriver(pod)
	return bridge
}

var waitForBridge = testcontainers.WithWaitStrategyAndDeadline(2*time.Minute, wait.ForLog("bridge is ready"))

// startBridges starts standalone bridges under the names of their Services, and creates the plugin's certificate as the
// guide describes.
func (c *containerEnv) startBridges(d *appsv1.Deployment, all []*object) (first testenv.Bridge, certificate []*object) {
	c.t.Helper()
	var last testcontainers.Container
	for range *d.Spec.Replicas {
		pod := c.preparePod(d.Spec.Template.Spec, all)
		spec, err := pod.Container("fairlead-bridge")
		must.NoError(c.t, err)
		last = c.runPodContainer(pod, spec, testcontainers.WithExposedPorts("8082/tcp"),
			network.WithNetwork([]string{"fairlead-bridge", "fairlead-bridge-grpc"}, c.spinnakerNetwork), waitForBridge)
		first = c.bridgeEndpoints(last, pod, "fairlead-bridge-grpc:9091")
	}
	code, out, err := last.Exec(must.Context(c.t, time.Minute), []string{"fairlead", "plugin", "certificate",
		"--secret", "fairlead-plugin-certificate"}, tcexec.Multiplexed())
	must.NoError(c.t, err)
	text, err := io.ReadAll(out)
	must.NoError(c.t, err)
	if code != 0 {
		c.t.Fatalf("fairlead plugin certificate exited with %d: %s", code, text)
	}
	certificate, err = ParseObjects(text)
	must.NoError(c.t, err)
	// The bridge image has no shell, so start a container with one in the same network namespace.
	c.spinnakerContainers["a bridge"] = c.start("beside a bridge", emptyImage, c.withHostMounts(),
		c.withNetworkOf(last), testcontainers.WithCmd("/bin/sleep", "infinity"))
	return first, certificate
}

// bridgeEndpoints returns the addresses at which tests and agents reach a bridge. publisher is the container that
// publishes the admin API.
func (c *containerEnv) bridgeEndpoints(publisher testcontainers.Container, pod *Pod, agents string) testenv.Bridge {
	c.t.Helper()
	// HTTPS, because the test is a remote client for the bridge
	admin, err := publisher.PortEndpoint(c.t.Context(), "8082/tcp", "https")
	must.NoError(c.t, err)
	return testenv.Bridge{Admin: admin, Agents: agents, AdminTokenFile: pod.Path("/var/run/fairlead/admin-token")}
}

// startClouddriver runs Clouddriver with the pod's volume mounts, and with a base configuration for the test
// environment.
func (c *containerEnv) startClouddriver(pod *Pod) {
	c.t.Helper()
	spec, err := pod.Container("clouddriver")
	must.NoError(c.t, err)
	dir := c.t.TempDir()
	artifacts := c.parts.ClouddriverArtifacts
	baseConfig, err := yaml.Marshal(clouddriverBaseConfig(c.password, artifacts.Jakarta))
	must.NoError(c.t, err)
	must.NoError(c.t, os.WriteFile(filepath.Join(dir, "clouddriver.yml"), baseConfig, 0o644))
	jars := map[string]bool{}
	for _, jar := range filepath.SplitList(artifacts.ClassPath) {
		// Two levels are mounted, because a read-only /opt would prevent mounting the pod's /opt/spinnaker.
		levels := strings.Split(strings.TrimPrefix(filepath.Dir(jar), "/"), "/")
		jars["/"+filepath.Join(levels[:min(len(levels), 2)]...)] = true
	}
	// Run as root, which can read the host's Maven repository. In a cluster, Clouddriver has its own user and reads the
	// same secret.
	change := func(h *container.HostConfig) {
		for directory := range jars {
			if !strings.HasPrefix(directory+"/", "/usr/") {
				h.Binds = append(h.Binds, directory+":"+directory+":ro")
			}
		}
		for _, m := range spec.VolumeMounts {
			h.Binds = append(h.Binds, filepath.Join(pod.volumeDir(m.Name), m.SubPath)+":"+m.MountPath)
		}
		h.Binds = append(h.Binds, dir+":/surroundings:ro")
		h.Tmpfs = map[string]string{"/tmp": "rw"}
	}
	c.start("clouddriver", emptyImage, c.withHostMounts(), withHostConfig(change, "0:0"), c.withNetworkOf(c.pod),
		testcontainers.WithCmd(artifacts.Java, "-Xmx768m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1",
			"-Dspring.config.additional-location=optional:file:/surroundings/,optional:file:/opt/spinnaker/config/,optional:file:/opt/spinnaker/config/*/",
			"-cp", artifacts.ClassPath, artifacts.ClouddriverMain))
}

// clouddriverBaseConfig returns Clouddriver's configuration without the settings that the install path adds.
func clouddriverBaseConfig(password string, jakarta bool) map[string]any {
	pool := map[string]any{"jdbcUrl": "jdbc:mysql://mysql:3306/clouddriver", "user": "clouddriver",
		"password": password}
	if jakarta {
		pool["dialect"] = "MARIADB"
	}
	primary := map[string]any{"default": true}
	deepMerge(primary, pool)
	off := map[string]any{"enabled": false}
	return map[string]any{
		"server": map[string]any{"port": 7002},
		"spring": map[string]any{"application": map[string]any{"name": "clouddriver"}},
		"sql": map[string]any{
			"enabled": true, "taskRepository": map[string]any{"enabled": true},
			"cache": map[string]any{"enabled": true}, "scheduler": map[string]any{"enabled": true},
			"connectionPools": map[string]any{"default": primary, "tasks": pool}, "migration": pool,
		},
		"redis": map[string]any{"enabled": false, "cache": off, "scheduler": off, "taskRepository": off},
		// Neither service runs. The addresses are in the pod's own network.
		"services": map[string]any{"fiat": map[string]any{"baseUrl": "http://127.0.0.1:7003"},
			"front50": map[string]any{"baseUrl": "http://127.0.0.1:8080"}},
		"spinnaker": map[string]any{"extensibility": map[string]any{"enable-default-repositories": false}},
	}
}
