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

// Pod is a pod that runs as ordinary processes of this machine. What a kubelet does is done: volumes are filled from
// ConfigMaps and Secrets, containers get the arguments and variables of their specification. Two things differ, because
// processes share the machine's files and ports: each path of a mount is a directory of the pod's own, wherever it is
// named, and Edit may give other ports to what listens.
type Pod struct {
	Spec      corev1.PodSpec
	Namespace string
	// Objects are what volumes and variables refer to.
	Objects []*unstructured.Unstructured
	// Dir is the pod's own.
	Dir string
	// Verbatim leaves paths in files and variables as they are: the containers are real ones, which mount the volumes
	// where the specification says.
	Verbatim bool
	// Token makes the service account's token for an audience, for volumes that project one; nil: none can.
	Token func(audience string) ([]byte, error)
	// Programs are what images start, with the arguments of the image's entry point, by the image's name without
	// registry, path and tag.
	Programs map[string][]string
	// Edit changes a file of a ConfigMap before it is written; nil changes nothing.
	Edit func(name string, content []byte) ([]byte, error)
	// Variables changes those of containers; a variable that is not there is "" before.
	Variables map[string]func(string) string
	// Ports are those that processes listen on in place of those of the specification.
	Ports map[int32]int
}

// Path is where a path of the pod's containers is.
func (p *Pod) Path(path string) string { return p.localizePaths(path) }

func (p *Pod) volumeDir(name string) string { return filepath.Join(p.Dir, "volumes", name) }

func (p *Pod) localizeUnlessVerbatim(text string) string {
	if p.Verbatim {
		return text
	}
	return p.localizePaths(text)
}

// local puts the directories of volumes in the place of the paths where containers mount them.
func (p *Pod) localizePaths(text string) string {
	localDirs := map[string]string{}
	for _, c := range slices.Concat(p.Spec.InitContainers, p.Spec.Containers) {
		for _, m := range c.VolumeMounts {
			localDirs[strings.TrimRight(m.MountPath, "/")] = filepath.Join(p.volumeDir(m.Name), m.SubPath)
			// A file that is mounted by itself is seen in its directory, too.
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
	// A path, and not the middle of a longer one.
	mounted := regexp.MustCompile(`(^|[^\w./-])(` + strings.Join(paths, "|") + `)(/|[^\w.-]|$)`)
	return mounted.ReplaceAllStringFunc(text, func(found string) string {
		part := mounted.FindStringSubmatch(found)
		return part[1] + localDirs[part[2]] + part[3]
	})
}

// Container is a container of the pod, of either sort.
func (p *Pod) Container(name string) (*corev1.Container, error) {
	for _, c := range slices.Concat(p.Spec.InitContainers, p.Spec.Containers) {
		if c.Name == name {
			return &c, nil
		}
	}
	return nil, fmt.Errorf("the pod has no container %s", name)
}

// Command is the process of a container.
func (p *Pod) Command(ctx context.Context, c *corev1.Container, output io.Writer) (*exec.Cmd, error) {
	image := c.Image[strings.LastIndex(c.Image, "/")+1:]
	image, _, _ = strings.Cut(image, "@")
	image, _, _ = strings.Cut(image, ":")
	program, ok := p.Programs[image]
	if !ok {
		return nil, fmt.Errorf("container %s: image %s is not one of ours", c.Name, c.Image)
	}
	if len(c.Command) > 0 {
		// Another program of the image in the place of the one that it starts by itself.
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

// Variable is the value of a container's variable.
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
