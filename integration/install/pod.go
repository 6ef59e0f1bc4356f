package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// Pod runs a pod as ordinary local processes. Like a kubelet, it fills volumes from ConfigMaps and Secrets, and passes
// the arguments and environment from each container's spec.
//
// Two things differ, because the processes share the host's files and ports. Every reference to a mount path is
// rewritten to a directory of the pod, and Edit can change the ports on which the processes listen.
type Pod struct {
	Spec      corev1.PodSpec
	Namespace string
	// Objects holds the resources that volumes and environment variables refer to.
	Objects []*unstructured.Unstructured
	// Dir is the pod's private directory.
	Dir string
	// Verbatim disables the rewriting of paths in files and variables. It is for real containers, which mount the
	// volumes at the paths in the spec.
	Verbatim bool
	// Token creates a service account token for an audience. If Token is nil, projected token volumes are unsupported.
	Token func(audience string) ([]byte, error)
	// Programs maps an image name, without registry, path or tag, to the image's entry point and its arguments.
	Programs map[string][]string
	// Edit, if not nil, modifies each file of a volume before it is written.
	Edit func(name string, content []byte) ([]byte, error)
	// Variables maps the name of an environment variable to a function that rewrites its value. The function receives
	// "" for a variable that is not set.
	Variables map[string]func(string) string
	// Ports maps the ports in the spec to the ports on which the processes listen.
	Ports map[int32]int
}

// Path returns the local path for a path in the pod's containers.
func (p *Pod) Path(path string) string { return p.localizePaths(path) }

func (p *Pod) volumeDir(name string) string { return filepath.Join(p.Dir, "volumes", name) }

func (p *Pod) localizeUnlessVerbatim(text string) string {
	if p.Verbatim {
		return text
	}
	return p.localizePaths(text)
}

// localizePaths replaces the mount paths in text with the local directories of their volumes.
func (p *Pod) localizePaths(text string) string {
	localDirs := map[string]string{}
	for _, c := range slices.Concat(p.Spec.InitContainers, p.Spec.Containers) {
		for _, m := range c.VolumeMounts {
			localDirs[strings.TrimRight(m.MountPath, "/")] = filepath.Join(p.volumeDir(m.Name), m.SubPath)
			// For a file that is mounted individually, also map its parent directory.
			if directory, file := filepath.Split(m.MountPath); file != "" && file == m.SubPath {
				directory = strings.TrimRight(directory, "/")
				localDirs[directory] = cmp.Or(localDirs[directory], p.volumeDir(m.Name))
			}
		}
	}
	if len(localDirs) == 0 {
		return text
	}
	paths := slices.SortedFunc(maps.Keys(localDirs), func(a, b string) int { return len(b) - len(a) })
	for i := range paths {
		paths[i] = regexp.QuoteMeta(paths[i])
	}
	// Match only the start of a path, not the middle of a longer one.
	mounted := regexp.MustCompile(`(^|file://|[^\w./-])(` + strings.Join(paths, "|") + `)(/|[^\w.-]|$)`)
	return mounted.ReplaceAllStringFunc(text, func(found string) string {
		part := mounted.FindStringSubmatch(found)
		return part[1] + localDirs[part[2]] + part[3]
	})
}

// Container returns the container or init container with the given name.
func (p *Pod) Container(name string) (*corev1.Container, error) {
	for _, c := range slices.Concat(p.Spec.InitContainers, p.Spec.Containers) {
		if c.Name == name {
			return &c, nil
		}
	}
	return nil, fmt.Errorf("the pod has no container %s", name)
}

// Command returns the command that runs a container as a local process.
func (p *Pod) Command(ctx context.Context, c *corev1.Container, output io.Writer) (*exec.Cmd, error) {
	image := c.Image[strings.LastIndex(c.Image, "/")+1:]
	image, _, _ = strings.Cut(image, "@")
	image, _, _ = strings.Cut(image, ":")
	program, ok := p.Programs[image]
	if !ok {
		return nil, fmt.Errorf("container %s: image %s is not one of ours", c.Name, c.Image)
	}
	if len(c.Command) > 0 {
		// The container overrides the image's entry point with another program from the image.
		if program, ok = p.Programs[filepath.Base(c.Command[0])]; !ok || len(c.Command) > 1 {
			return nil, fmt.Errorf("container %s: command %v is not a program of ours", c.Name, c.Command)
		}
	}
	arguments := append([]string{}, program[1:]...)
	for _, a := range c.Args {
		arguments = append(arguments, p.localizeUnlessVerbatim(a))
	}
	cmd := exec.CommandContext(ctx, program[0], arguments...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = p.Dir, output, output
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = 30 * time.Second
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	cmd.Env = []string{"PATH=" + os.Getenv("PATH")}
	for _, e := range c.Env {
		value, err := p.envValue(e)
		if err != nil {
			return nil, fmt.Errorf("container %s: %s: %w", c.Name, e.Name, err)
		}
		cmd.Env = append(cmd.Env, e.Name+"="+value)
	}
	for name, change := range p.Variables {
		i := slices.IndexFunc(cmd.Env, func(e string) bool { return strings.HasPrefix(e, name+"=") })
		if i < 0 {
			cmd.Env, i = append(cmd.Env, name+"="), len(cmd.Env)
		}
		cmd.Env[i] = name + "=" + change(strings.TrimPrefix(cmd.Env[i], name+"="))
	}
	return cmd, nil
}

// envValue resolves the value of a container's environment variable.
func (p *Pod) envValue(e corev1.EnvVar) (string, error) {
	from := e.ValueFrom
	switch {
	case from == nil:
		return p.localizeUnlessVerbatim(e.Value), nil
	case from.FieldRef != nil && from.FieldRef.FieldPath == "metadata.namespace":
		return p.Namespace, nil
	case from.SecretKeyRef != nil:
		data, err := p.objectData("Secret", from.SecretKeyRef.Name)
		return string(data[from.SecretKeyRef.Key]), err
	case from.ConfigMapKeyRef != nil:
		data, err := p.objectData("ConfigMap", from.ConfigMapKeyRef.Name)
		return string(data[from.ConfigMapKeyRef.Key]), err
	}
	return "", errors.New("a source that is not known here")
}

// Probe evaluates an HTTP probe of a container as the kubelet does: any status from 200 to 399 within the probe's time
// is success. An attempt that times out is repeated, because the machine may have stalled. An endpoint that blocks
// times out on every attempt, and an error response fails at once.
func (p *Pod) Probe(ctx context.Context, c *corev1.Container, probe *corev1.Probe) error {
	for deadline := time.Now().Add(probeRetryTimeout); ; {
		err := p.probeOnce(ctx, c, probe)
		if !errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil || time.Now().After(deadline) {
			return err
		}
	}
}

// probeRetryTimeout is how long Probe repeats attempts that time out.
const probeRetryTimeout = time.Minute

func (p *Pod) probeOnce(ctx context.Context, c *corev1.Container, probe *corev1.Probe) error {
	if probe == nil || probe.HTTPGet == nil {
		return errors.New("no HTTP probe")
	}
	port, err := p.resolvePort(c, probe.HTTPGet.Port)
	if err != nil {
		return err
	}
	timeout := time.Duration(max(probe.TimeoutSeconds, 1)) * time.Second
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet,
		fmt.Sprintf("http://127.0.0.1:%d%s", port, probe.HTTPGet.Path), nil)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(io.LimitReader(response.Body, 10<<10))
	if err != nil {
		return err
	}
	if response.StatusCode < 200 || response.StatusCode >= 400 {
		return fmt.Errorf("HTTP %d: %s", response.StatusCode, body)
	}
	return nil
}

func (p *Pod) resolvePort(c *corev1.Container, ref intstr.IntOrString) (int, error) {
	number := ref.IntVal
	if ref.Type == intstr.String {
		for _, port := range c.Ports {
			if port.Name == ref.StrVal {
				number = port.ContainerPort
			}
		}
	}
	if number == 0 {
		return 0, fmt.Errorf("container %s has no port %s", c.Name, ref.String())
	}
	if mapped, ok := p.Ports[number]; ok {
		return mapped, nil
	}
	return int(number), nil
}
