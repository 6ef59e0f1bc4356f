package inventory

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/utils/ptr"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/health"
	"github.com/fairlead/fairlead/proto/cats"
)

// These are the indexed kinds.
const (
	kindDeployment  cats.Type = "deployment"
	kindStatefulSet cats.Type = "statefulSet"
	kindDaemonSet   cats.Type = "daemonSet"
	kindCronJob     cats.Type = "cronJob"
	kindReplicaSet  cats.Type = "replicaSet"
	kindJob         cats.Type = "job"
	kindPod         cats.Type = "pod"
	kindNamespace   cats.Type = "namespace"
)

// kinds lists the indexed kinds, owners before the kinds that they control.
var kinds = [...]cats.Type{kindDeployment, kindStatefulSet, kindDaemonSet, kindCronJob, kindReplicaSet, kindJob,
	kindPod, kindNamespace}

// ParseKind returns the kind of a pod or workload with the given name, ignoring case.
func ParseKind(name string) (cats.Type, bool) {
	for _, kind := range kinds {
		if kind != kindNamespace && strings.EqualFold(name, string(kind)) {
			return kind, true
		}
	}
	return "", false
}

// Resource is the summary of one row.
type Resource struct {
	Kind            cats.Type
	Namespace, Name string
	// Application and Cluster are Spinnaker's names for the resource.
	Application, Cluster string
	// OwnerKind and OwnerName identify the resource's controller, if there is one.
	OwnerKind      cats.Type
	OwnerName      string
	Phase          string
	Ready, Desired uint32
	Created        time.Time

	hash uint64
	// containers has the form "NAME=IMAGE NAME=IMAGE". Many resources of an account have the same value.
	containers string
	status     health.Status
	failAfter  string
	// since is when a pod stopped being ready, or when a workload's row last changed.
	since time.Time
	flags flags
}

type flags uint8

const (
	// flagBlocked marks a problem that waiting does not resolve, such as a crash loop.
	flagBlocked flags = 1 << iota
	// flagUpdating marks a workload that has pods of a previous revision.
	flagUpdating
	flagDeleting
	// flagPaused marks a paused Deployment or a suspended Job.
	flagPaused
	// flagScaledDown marks a ReplicaSet that neither has nor wants pods.
	flagScaledDown
	// flagInactive marks an unfinished Job without a pending or running pod.
	flagInactive
)

// Images returns the distinct images in the resource's spec. Those of init containers come last.
func (r Resource) Images() []string { return imagesOf(r.containers) }

func imagesOf(containers string) (images []string) {
	for container := range strings.FieldsSeq(containers) {
		if _, image, _ := strings.Cut(container, "="); image != "" && !slices.Contains(images, image) {
			images = append(images, image)
		}
	}
	return images
}

// Container is a container in a pod's spec.
type Container struct {
	Name  string `json:"name"`
	Image string `json:"image"`
}

// PodSpec holds the containers of a pod or of a pod template.
type PodSpec struct {
	Containers     []Container `json:"containers"`
	InitContainers []Container `json:"initContainers"`
	NodeName       string      `json:"nodeName"`
}

// ContainerState is the current or previous state of a container. It omits the messages, which can contain log lines.
type ContainerState struct {
	Running *struct{} `json:"running"`
	Waiting *struct {
		Reason string `json:"reason"`
	} `json:"waiting"`
	Terminated *struct {
		Reason   string `json:"reason"`
		ExitCode int64  `json:"exitCode"`
	} `json:"terminated"`
}

// ContainerStatus is the status of a container in a pod.
type ContainerStatus struct {
	Name         string         `json:"name"`
	ImageID      string         `json:"imageID"`
	Ready        bool           `json:"ready"`
	RestartCount uint32         `json:"restartCount"`
	State        ContainerState `json:"state"`
	LastState    ContainerState `json:"lastState"`
}

// isBlocked reports whether the container cannot start or keeps crashing.
func (c ContainerStatus) isBlocked() bool {
	if waiting := c.State.Waiting; waiting != nil {
		switch waiting.Reason {
		case "CrashLoopBackOff", "ErrImagePull", "ImagePullBackOff", "ErrImageNeverPull", "InvalidImageName",
			"CreateContainerConfigError", "CreateContainerError", "RunContainerError":
			return true
		}
	}
	return c.State.Terminated != nil && c.State.Terminated.ExitCode != 0 && c.RestartCount > 0
}

// Condition is an entry in status.conditions.
type Condition struct {
	Type               string    `json:"type"`
	Status             string    `json:"status"`
	Reason             string    `json:"reason"`
	Message            string    `json:"message"`
	LastTransitionTime time.Time `json:"lastTransitionTime"`
}

type podTemplate struct {
	Spec PodSpec `json:"spec"`
}

// Manifest holds the fields of a pod, workload or Service that the bridge reads. It has no field that can hold a
// secret, such as environment variables or arguments.
type Manifest struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`
	Metadata   struct {
		CreationTimestamp time.Time `json:"creationTimestamp"`
		DeletionTimestamp time.Time `json:"deletionTimestamp"`
		Annotations       struct {
			FailAfter string `json:"fairlead.io/fail-after"`
		} `json:"annotations"`
		OwnerReferences []struct {
			APIVersion string `json:"apiVersion"`
			Kind       string `json:"kind"`
			Name       string `json:"name"`
			Controller bool   `json:"controller"`
		} `json:"ownerReferences"`
	} `json:"metadata"`
	Spec struct {
		PodSpec
		Replicas    *uint32     `json:"replicas"`
		Completions *uint32     `json:"completions"`
		Type        string      `json:"type"`
		Paused      bool        `json:"paused"`
		Suspend     bool        `json:"suspend"`
		Template    podTemplate `json:"template"`
		JobTemplate struct {
			Spec struct {
				Template podTemplate `json:"template"`
			} `json:"spec"`
		} `json:"jobTemplate"`
	} `json:"spec"`
	Status struct {
		Phase                  string            `json:"phase"`
		Replicas               uint32            `json:"replicas"`
		ReadyReplicas          uint32            `json:"readyReplicas"`
		UpdatedReplicas        uint32            `json:"updatedReplicas"`
		DesiredNumberScheduled uint32            `json:"desiredNumberScheduled"`
		UpdatedNumberScheduled uint32            `json:"updatedNumberScheduled"`
		NumberReady            uint32            `json:"numberReady"`
		Active                 activeCount       `json:"active"`
		Succeeded              uint32            `json:"succeeded"`
		Conditions             []Condition       `json:"conditions"`
		ContainerStatuses      []ContainerStatus `json:"containerStatuses"`
		InitContainerStatuses  []ContainerStatus `json:"initContainerStatuses"`
	} `json:"status"`
}

// PodSpec returns the spec of a pod, or of a workload's pod template.
func (m *Manifest) PodSpec() PodSpec {
	switch m.Kind {
	case "Pod":
		return m.Spec.PodSpec
	case "CronJob":
		return m.Spec.JobTemplate.Spec.Template.Spec
	}
	return m.Spec.Template.Spec
}

func (m *Manifest) condition(conditionType string) Condition {
	for _, c := range m.Status.Conditions {
		if c.Type == conditionType {
			return c
		}
	}
	return Condition{}
}

// RowBody is the layout of a row's body, with a manifest of type M.
type RowBody[M any] struct {
	Attributes struct {
		Manifest M `json:"manifest"`
		Moniker  struct {
			App     string `json:"app"`
			Cluster string `json:"cluster"`
		} `json:"moniker"`
	} `json:"attributes"`
}

// Decode returns the summary and the manifest of a row. A row that cannot be decoded yields a resource that is not
// healthy, and an empty manifest.
func Decode(key cats.Key, row store.RowBody) (Resource, *Manifest) {
	r := Resource{Kind: key.Type, Namespace: key.Scope, Name: key.Name, since: time.UnixMilli(row.UpdatedAt)}
	if key.Type == kindNamespace {
		r.Namespace = key.Name
		return r, &Manifest{}
	}
	var body RowBody[Manifest]
	if UnmarshalRow(row.Body, &body) != nil {
		r.status.Reason = "cannot decode the cached resource"
		return r, &Manifest{}
	}
	m := &body.Attributes.Manifest
	r.Application, r.Cluster = body.Attributes.Moniker.App, body.Attributes.Moniker.Cluster
	r.Created, r.failAfter = m.Metadata.CreationTimestamp, m.Metadata.Annotations.FailAfter
	r.status = health.CheckEncoded(m.APIVersion, m.Kind, func(into any) error {
		var body RowBody[any]
		body.Attributes.Manifest = into
		return UnmarshalRow(row.Body, &body)
	})
	for _, owner := range m.Metadata.OwnerReferences {
		if owner.Controller {
			r.OwnerKind, r.OwnerName = cats.TypeOf(owner.APIVersion, owner.Kind), owner.Name
		}
	}
	var containers []string
	for _, c := range slices.Concat(m.PodSpec().Containers, m.PodSpec().InitContainers) {
		containers = append(containers, c.Name+"="+strings.TrimSpace(c.Image))
	}
	r.containers = strings.Join(containers, " ")
	if key.Type == kindPod {
		r.readPodStatus(m)
	} else {
		r.readWorkloadStatus(m)
	}
	if deleted := m.Metadata.DeletionTimestamp; !deleted.IsZero() {
		r.flags, r.since = r.flags&^flagBlocked|flagDeleting, deleted
	}
	return r, m
}

func (r *Resource) readPodStatus(m *Manifest) {
	r.Phase, r.Desired = m.Status.Phase, 1
	ready := m.condition("Ready")
	if ready.Status == "True" || r.Phase == "Succeeded" {
		r.Ready = 1
	}
	if ready.Status != "True" {
		r.since = cmp.Or(ready.LastTransitionTime, r.Created, r.since)
	}
	r.setFlag(flagBlocked, slices.ContainsFunc(m.Status.ContainerStatuses, ContainerStatus.isBlocked) ||
		slices.ContainsFunc(m.Status.InitContainerStatuses, ContainerStatus.isBlocked))
}

func (r *Resource) readWorkloadStatus(m *Manifest) {
	s := &m.Status
	switch r.Kind {
	case kindDeployment, kindStatefulSet:
		r.Ready, r.Desired = s.ReadyReplicas, ptr.Deref(m.Spec.Replicas, 1)
		r.setFlag(flagUpdating, s.UpdatedReplicas < s.Replicas)
	case kindReplicaSet:
		r.Ready, r.Desired = s.ReadyReplicas, ptr.Deref(m.Spec.Replicas, 1)
		r.setFlag(flagScaledDown, r.Desired == 0 && s.Replicas == 0)
	case kindDaemonSet:
		r.Ready, r.Desired = s.NumberReady, s.DesiredNumberScheduled
		r.setFlag(flagUpdating, s.UpdatedNumberScheduled < s.DesiredNumberScheduled)
	case kindJob:
		r.Ready, r.Desired = s.Succeeded, ptr.Deref(m.Spec.Completions, 1)
		if r.status.State == health.Progressing && s.Active == 0 && !m.Spec.Suspend &&
			m.condition("Complete").Status != "True" {
			r.flags |= flagInactive
			r.status.Reason += ", and no pod is active"
		}
	}
	// With the OnDelete strategy, package health ignores readiness, because a deploy does not replace the pods.
	if (r.Kind == kindStatefulSet || r.Kind == kindDaemonSet) && r.status.State == health.Healthy &&
		r.Ready < r.Desired {
		r.status = health.Status{State: health.Progressing,
			Reason: fmt.Sprintf("%d of %d pods are ready", r.Ready, r.Desired)}
	}
	r.setFlag(flagPaused, m.Spec.Paused || m.Spec.Suspend)
	r.setFlag(flagBlocked, m.condition("ReplicaFailure").Status == "True")
}

func (r *Resource) setFlag(flag flags, isSet bool) {
	if isSet {
		r.flags |= flag
	}
}
