package stagetest

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// template has the parts of a pod template that identify a release. A restart changes neither.
type template struct {
	image string
	// setting is the value of a variable that only patches set.
	setting string
}

func isCrashing(image string) bool { return strings.HasSuffix(image, crashingTag) }

func (t template) crashes() bool { return isCrashing(t.image) }

func (t template) String() string {
	if t.setting == "" {
		return t.image
	}
	return t.image + "+" + t.setting
}

// workload is the state of the Deployment or of one version.
type workload struct {
	template

	replicas    int
	restartedAt string
	// isEnabled is true if the pods have the label that a Service selects. note is a label that only patches set.
	isEnabled bool
	note      string
}

func (w workload) String() string {
	text := fmt.Sprintf("%s x%d %s", w.template, w.replicas, w.note)
	if !w.isEnabled {
		text += " disabled"
	}
	return strings.Join(strings.Fields(text), " ")
}

// cluster has the workloads of one cluster by name. It is never modified.
type cluster map[string]workload

// template returns the pod template of the Deployment, or the zero value if there is no Deployment.
func (c cluster) template() template { return c[deploymentName].template }

func (c cluster) names() []string { return slices.Sorted(maps.Keys(c)) }

func (c cluster) has(matches func(workload) bool) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(c)), matches)
}

func (c cluster) isRunning() bool { return c.has(func(w workload) bool { return w.replicas > 0 }) }

func (c cluster) crashes() bool { return c.has(workload.crashes) }

func (c cluster) String() string {
	var parts []string
	for _, name := range c.names() {
		parts = append(parts, name+"="+c[name].String())
	}
	return "[" + strings.Join(parts, ", ") + "]"
}

// snapshot has the state of each cluster.
type snapshot []cluster

// changedSince returns the clusters whose state differs from an earlier one.
func (s snapshot) changedSince(before snapshot) (clusters []int) {
	for n := range s {
		if !maps.Equal(s[n], before[n]) {
			clusters = append(clusters, n)
		}
	}
	return clusters
}

// object has the fields of a Deployment or a ReplicaSet that the oracle and the fake plugin read.
type object struct {
	Metadata struct {
		Name, CreationTimestamp string
		Labels, Annotations     map[string]string
	}
	Spec struct {
		Replicas int
		Template struct {
			Metadata struct{ Labels, Annotations map[string]string }
			Spec     struct {
				Containers []struct {
					Image string
					Env   []struct{ Name, Value string }
				}
			}
		}
	}
}

func (o object) workload() workload {
	pod := o.Spec.Template
	container := pod.Spec.Containers[0]
	w := workload{
		template:    template{image: container.Image},
		replicas:    o.Spec.Replicas,
		restartedAt: pod.Metadata.Annotations["kubectl.kubernetes.io/restartedAt"],
		isEnabled:   pod.Metadata.Labels[trafficLabel] != "",
		note:        o.Metadata.Labels[noteLabel],
	}
	for _, variable := range container.Env {
		if variable.Name == settingVariable {
			w.setting = variable.Value
		}
	}
	return w
}

func decodeObjects(items []unstructured.Unstructured) (objects []object, err error) {
	content, err := json.Marshal(items)
	if err != nil {
		return nil, err
	}
	err = json.Unmarshal(content, &objects)
	return objects, err
}

func (s *sequence) list(n int, kind string) ([]object, error) {
	items, err := s.env.List(n, kind)
	if err != nil {
		return nil, err
	}
	return decodeObjects(items)
}

func (s *sequence) readCluster(n int) (cluster, error) {
	objects, err := s.list(n, s.kind)
	c := cluster{}
	for _, o := range objects {
		c[o.Metadata.Name] = o.workload()
	}
	return c, err
}

// refresh reads the clusters, and returns their previous state.
func (s *sequence) refresh() (previous snapshot) {
	previous = s.live
	s.live = nil
	for n := range s.accounts {
		c, err := s.readCluster(n)
		must.NoError(s.t, err)
		s.live = append(s.live, c)
	}
	return previous
}

// hasRevision reports whether a cluster keeps a revision of the Deployment with a template.
func (s *sequence) hasRevision(n int, t template) bool {
	objects, err := s.list(n, replicaSetKind)
	must.NoError(s.t, err)
	return slices.ContainsFunc(objects, func(o object) bool { return o.workload().template == t })
}

// readRevisions returns the revision numbers of the Deployment in a cluster, in ascending order.
func (s *sequence) readRevisions(n int) (revisions []int) {
	objects, err := s.list(n, replicaSetKind)
	must.NoError(s.t, err)
	for _, o := range objects {
		revision, err := strconv.Atoi(o.Metadata.Annotations["deployment.kubernetes.io/revision"])
		must.NoError(s.t, err)
		revisions = append(revisions, revision)
	}
	slices.Sort(revisions)
	return revisions
}
