package health

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
)

// workload holds the fields that the health checks read from a Deployment, ReplicaSet, StatefulSet, DaemonSet, Job or
// Pod.
type workload struct {
	Metadata struct {
		Generation        int64  `json:"generation"`
		DeletionTimestamp string `json:"deletionTimestamp"`
	} `json:"metadata"`
	Spec struct {
		Replicas        *int64 `json:"replicas"`
		MinReadySeconds int64  `json:"minReadySeconds"`
		Paused          bool   `json:"paused"`
		Completions     *int64 `json:"completions"`
		Suspend         bool   `json:"suspend"`
		UpdateStrategy  struct {
			Type          string `json:"type"`
			RollingUpdate *struct {
				Partition int64 `json:"partition"`
			} `json:"rollingUpdate"`
		} `json:"updateStrategy"`
	} `json:"spec"`
	Status struct {
		ObservedGeneration int64       `json:"observedGeneration"`
		Conditions         []condition `json:"conditions"`

		// Deployment, ReplicaSet, and StatefulSet
		Replicas             int64  `json:"replicas"`
		UpdatedReplicas      int64  `json:"updatedReplicas"`
		ReadyReplicas        int64  `json:"readyReplicas"`
		AvailableReplicas    int64  `json:"availableReplicas"`
		FullyLabeledReplicas int64  `json:"fullyLabeledReplicas"`
		CurrentReplicas      int64  `json:"currentReplicas"`
		CurrentRevision      string `json:"currentRevision"`
		UpdateRevision       string `json:"updateRevision"`

		// DaemonSet
		DesiredNumberScheduled int64 `json:"desiredNumberScheduled"`
		CurrentNumberScheduled int64 `json:"currentNumberScheduled"`
		UpdatedNumberScheduled int64 `json:"updatedNumberScheduled"`
		NumberReady            int64 `json:"numberReady"`
		NumberAvailable        int64 `json:"numberAvailable"`

		// Job
		Succeeded int64 `json:"succeeded"`

		// Pod
		Phase                 string            `json:"phase"`
		Reason                string            `json:"reason"`
		Message               string            `json:"message"`
		InitContainerStatuses []containerStatus `json:"initContainerStatuses"`
		ContainerStatuses     []containerStatus `json:"containerStatuses"`
	} `json:"status"`
}

type condition struct {
	Type    string `json:"type"`
	Status  string `json:"status"`
	Reason  string `json:"reason"`
	Message string `json:"message"`
}

type containerStatus struct {
	Name  string `json:"name"`
	State struct {
		Waiting struct {
			Reason string `json:"reason"`
		} `json:"waiting"`
		Terminated struct {
			ExitCode int64 `json:"exitCode"`
		} `json:"terminated"`
	} `json:"state"`
}

// decodeObject converts an object to a workload by encoding it as JSON and decoding the result. That round trip
// accepts every Go number type and rejects fields of a wrong type.
func decodeObject(object map[string]any, into any) error {
	// Omit the large fields that no check reads. They would take most of the time.
	object = maps.Clone(object)
	for parent, field := range map[string]string{"metadata": "annotations", "spec": "template"} {
		if fields, isObject := object[parent].(map[string]any); isObject {
			fields = maps.Clone(fields)
			delete(fields, field)
			object[parent] = fields
		}
	}
	data, err := json.Marshal(object)
	if err != nil {
		return err
	}
	return json.Unmarshal(data, into)
}

// generationObserved reports whether the status describes the current spec.
func (w *workload) generationObserved() bool {
	return w.Status.ObservedGeneration > 0 && w.Status.ObservedGeneration == w.Metadata.Generation
}

// condition returns the condition of a type, or the zero value if the workload has none.
func (w *workload) condition(conditionType string) condition {
	for _, c := range w.Status.Conditions {
		if c.Type == conditionType {
			return c
		}
	}
	return condition{}
}

// joinDetails joins the parts that are not empty with colons.
func joinDetails(parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), ": ")
}
