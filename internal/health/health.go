package health

import (
	"fmt"
	"strings"

	"github.com/fairlead/fairlead/internal/truncate"
)

// State is the health of an object. The zero value is Progressing, so an unknown state is never healthy.
type State int

const (
	// Progressing means that the object is not healthy yet, or that its health is unknown.
	Progressing State = iota
	// Healthy means that the object has reached the state that its spec describes.
	Healthy
	// Failed means that Kubernetes has reported a failure, so there is no reason to wait any longer.
	Failed
)

// String returns the name of the state.
func (s State) String() string {
	switch s {
	case Progressing:
		return "Progressing"
	case Healthy:
		return "Healthy"
	case Failed:
		return "Failed"
	}
	return fmt.Sprintf("State(%d)", int(s))
}

// Status is the result of a health check.
type Status struct {
	State State
	// Reason is one short line, such as "0 of 2 pods are ready". It is empty only when State is Healthy.
	Reason string
}

// maxReasonLength limits a reason, in characters, because a reason can quote a message of any length from the object.
const maxReasonLength = 240

// HasRule reports whether Check reads the status of this kind. Objects of all other kinds are always Healthy.
func HasRule(apiVersion, kind string) bool {
	return findRule(apiVersion, kind) != nil
}

// Check returns the health of an object, which is decoded JSON. Numbers may be float64, int64, or json.Number. An
// object that cannot be decoded or has no apiVersion or kind is Progressing.
func Check(object map[string]any) Status {
	apiVersion, _ := object["apiVersion"].(string)
	kind, _ := object["kind"].(string)
	return CheckEncoded(apiVersion, kind, func(into any) error { return decodeObject(object, into) })
}

// CheckEncoded is like Check, for callers that have the object as JSON. decode must unmarshal the object into its
// argument.
func CheckEncoded(apiVersion, kind string, decode func(into any) error) Status {
	if apiVersion == "" || kind == "" {
		return progressingStatus("resource has no apiVersion or kind")
	}
	rule := findRule(apiVersion, kind)
	if rule == nil {
		return healthyStatus()
	}
	w := &workload{}
	switch err := decode(w); {
	case err != nil:
		return progressingStatus("cannot decode %s: %v", kind, err)
	case w.Metadata.DeletionTimestamp != "":
		return progressingStatus("%s is being deleted", kind)
	}
	return rule(w)
}

// findRule returns the rule for a kind, or nil if there is none.
func findRule(apiVersion, kind string) func(*workload) Status {
	group, _, hasGroup := strings.Cut(apiVersion, "/")
	switch {
	case apiVersion == "v1" && kind == "Pod":
		return checkPod
	case !hasGroup:
		return nil
	case group == "batch" && kind == "Job":
		return checkJob
	case group == "apps" && kind == "Deployment":
		return checkDeployment
	case group == "apps" && kind == "ReplicaSet":
		return checkReplicaSet
	case group == "apps" && kind == "StatefulSet":
		return checkStatefulSet
	case group == "apps" && kind == "DaemonSet":
		return checkDaemonSet
	}
	return nil
}

func healthyStatus() Status {
	return Status{State: Healthy}
}

func progressingStatus(format string, args ...any) Status {
	return Status{State: Progressing, Reason: formatReason(format, args...)}
}

func failedStatus(format string, args ...any) Status {
	return Status{State: Failed, Reason: formatReason(format, args...)}
}

// formatReason formats a reason as one line of at most maxReasonLength characters.
func formatReason(format string, args ...any) string {
	return truncate.Message(strings.Join(strings.Fields(fmt.Sprintf(format, args...)), " "), maxReasonLength)
}
