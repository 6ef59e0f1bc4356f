package agentupgrade

import (
	"encoding/json"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/fairlead/fairlead/internal/reasoncode"
)

const (
	recordAnnotation = "fairlead.io/agent-upgrade"
	// gateSeconds is the minReadySeconds of an unverified version. Its pod never becomes available, whatever its probes
	// report, so Kubernetes keeps the old pods. Their ReplicaSet keeps its own minReadySeconds.
	gateSeconds = 10 * 365 * 24 * 60 * 60
)

// record is the value of recordAnnotation during an upgrade. Later releases must be able to read it.
type record struct {
	ID       string    `json:"id"`
	Bridge   string    `json:"bridge"`
	Expires  time.Time `json:"expires"`
	Image    string    `json:"image"`
	Previous settings  `json:"previous"`
}

// settings are the fields of a Deployment that an upgrade changes.
type settings struct {
	Image                   string                    `json:"image"`
	Strategy                appsv1.DeploymentStrategy `json:"strategy"`
	MinReadySeconds         int32                     `json:"minReadySeconds"`
	ProgressDeadlineSeconds *int32                    `json:"progressDeadlineSeconds"`
}

func newRecord(s *snapshot, image string) *record {
	spec := s.deployment.Spec
	return &record{Image: image,
		Previous: settings{s.container.Image, spec.Strategy, spec.MinReadySeconds, spec.ProgressDeadlineSeconds}}
}

func parseRecord(d *appsv1.Deployment) (*record, error) {
	text, found := d.Annotations[recordAnnotation]
	if !found {
		return nil, nil
	}
	r := &record{}
	if json.Unmarshal([]byte(text), r) != nil || r.Previous.Image == "" {
		return nil, errorf(reasoncode.InvalidConfiguration,
			"annotation %s of the Deployment is invalid; remove it, and check spec.minReadySeconds", recordAnnotation)
	}
	return r, nil
}

// change is one patch of an upgrade. A nil record removes the annotation.
type change struct {
	settings
	record *record
}

// gate returns the first change, which adds one new pod and keeps all old pods.
func (r *record) gate() change {
	c := r.promote(r.Image)
	c.MinReadySeconds, c.ProgressDeadlineSeconds = gateSeconds, new(int32(gateSeconds+1))
	return c
}

// promote returns the second change, which lets the pods of an image replace the others one at a time.
func (r *record) promote(image string) change {
	c := r.finish(image)
	c.record = r
	c.Strategy = appsv1.DeploymentStrategy{Type: appsv1.RollingUpdateDeploymentStrategyType,
		RollingUpdate: &appsv1.RollingUpdateDeployment{
			MaxUnavailable: new(intstr.FromInt32(0)), MaxSurge: new(intstr.FromInt32(1))}}
	return c
}

// finish returns the last change, which restores every setting except the image.
func (r *record) finish(image string) change {
	c := change{settings: r.Previous}
	c.Image = image
	return c
}

// marshalPatch returns the change as a strategic merge patch.
func (c change) marshalPatch(container, resourceVersion string) ([]byte, error) {
	type object = map[string]any
	var annotation any
	if c.record != nil {
		text, err := json.Marshal(c.record)
		if err != nil {
			return nil, err
		}
		annotation = string(text)
	}
	metadata := object{"annotations": object{recordAnnotation: annotation}}
	if resourceVersion != "" {
		metadata["resourceVersion"] = resourceVersion
	}
	pod := object{"containers": []object{{"name": container, "image": c.Image}}}
	return json.Marshal(object{"metadata": metadata, "spec": object{
		"minReadySeconds":         c.MinReadySeconds,
		"progressDeadlineSeconds": c.ProgressDeadlineSeconds,
		"strategy":                object{"type": c.Strategy.Type, "rollingUpdate": c.Strategy.RollingUpdate},
		"template":                object{"spec": pod},
	}})
}
