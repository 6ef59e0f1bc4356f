package node

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"os"
	"slices"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// shellFunctions are available to every script. The function "once" succeeds only in the first run of a pod.
const shellFunctions = `serve() { echo ok >/tmp/index.html; httpd -p 8080 -h /tmp; }
idle() { trap 'exit 143' TERM; sleep 86400 & wait; }
allocate() { exec dd if=/dev/zero of=/dev/null bs=200M count=1; }
once() { mkdir /data/ran; }
`

// releaseLabel is the pod label that has the name of the workload.
const releaseLabel = "release"

// object is a JSON object: a manifest, a stage, or a part of one.
type object = map[string]any

// workload is a row of testdata/workloads.yaml.
type workload struct {
	Name string
	// In adds the workload to TestCanary ("gate"), or to TestOrca with -runs ("orca") or -race-runs ("race") runs.
	In []string
	// Tag adds the workload to TestSimulator. It is the image tag that simulates Run.
	Tag string

	// Kind is Deployment by default, and FailAfter is 30s.
	Kind, FailAfter string
	// Run, Init and Sidecar are the scripts of the containers. By default, the only container is a healthy server.
	Run, Init, Sidecar string
	// Container, Pod and Spec replace fields. Volume is the source of /data. $NAME is the name of the resource.
	Container, Pod, Spec, Volume object

	// Alone deploys to a group of one, in a new namespace that enforces the baseline Pod Security level.
	Alone bool
	// Needs is a resource to create first. It implies Alone.
	Needs object
	// Waves replaces the group's default waves.
	Waves []object
	// During names what happens in the cluster during the deploy. See interfere.
	During string

	// Reason is a pattern that the error must match. Without it, the deploy must succeed.
	Reason string
	// RollsBack is the number of members that autoRollback must restore to a healthy previous release.
	RollsBack int
	// NeedsSoak is true if the workload fails so late that a stage on a single account can succeed.
	NeedsSoak bool
}

// loadWorkloads returns the workloads that keep selects.
func loadWorkloads(t *testing.T, keep func(workload) bool) (workloads []workload) {
	t.Helper()
	content, err := os.ReadFile("testdata/workloads.yaml")
	must.NoError(t, err)
	content, err = yaml.YAMLToJSON(content)
	must.NoError(t, err)
	must.NoError(t, yaml.UnmarshalStrict(content, &workloads))
	return slices.DeleteFunc(workloads, func(w workload) bool { return !keep(w) })
}

func (w workload) testName() string { return w.Name }

func (w workload) isIn(set string) bool { return slices.Contains(w.In, set) }

func (w workload) kind() string { return cmp.Or(w.Kind, "Deployment") }

// manifest returns the workload as JSON. Without a namespace, each account uses its default namespace.
func (w workload) manifest(t *testing.T, namespace, name, image string) json.RawMessage {
	t.Helper()
	apiVersion, spec := "batch/v1", object{"template": object{
		"metadata": object{"labels": object{"app": name, releaseLabel: w.Name}}, "spec": w.podSpec(image),
	}}
	if w.Kind != "Job" {
		apiVersion, spec["selector"] = "apps/v1", object{"matchLabels": object{"app": name}}
	}
	maps.Copy(spec, w.Spec)
	metadata := object{"name": name, "annotations": object{"fairlead.io/fail-after": cmp.Or(w.FailAfter, "30s")}}
	if namespace != "" {
		metadata["namespace"] = namespace
	}
	manifest := marshal(t, object{"apiVersion": apiVersion, "kind": w.kind(), "metadata": metadata, "spec": spec})
	return bytes.ReplaceAll(manifest, []byte("$NAME"), []byte(name))
}

func (w workload) podSpec(image string) object {
	container := func(name, script string, fields object) []object {
		c := object{
			"name": name, "image": image, "command": []string{"sh", "-c", shellFunctions + script},
			// Without a CPU request, a container starves on a busy machine.
			"resources":    object{"requests": object{"cpu": "20m"}, "limits": object{"memory": "64Mi"}},
			"volumeMounts": []object{{"name": "data", "mountPath": "/data"}},
		}
		maps.Copy(c, fields)
		return []object{c}
	}
	volume := object{"name": "data"} // The default source is an empty directory.
	maps.Copy(volume, w.Volume)
	pod := object{
		"containers": container("app", cmp.Or(w.Run, "serve; idle"), w.Container), "volumes": []object{volume},
		"terminationGracePeriodSeconds": 1,
	}
	if w.Init != "" {
		pod["initContainers"] = container("init", w.Init, nil)
	} else if w.Sidecar != "" {
		pod["initContainers"] = container("sidecar", w.Sidecar, object{"restartPolicy": "Always"})
	}
	if w.Kind == "Job" {
		pod["restartPolicy"] = "Never"
	}
	maps.Copy(pod, w.Pod)
	return pod
}

func marshal(t *testing.T, value any) []byte {
	t.Helper()
	content, err := json.Marshal(value)
	must.NoError(t, err)
	return content
}
