package readiness

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/internal/health"
)

const (
	notObservedReason = "the controller has not observed the latest generation"
	skipWaitAdvice    = "set " + WaitAnnotation + ` to "false"`
)

// checkObservedGeneration returns the status of a custom resource whose own status cannot be used yet, because the
// resource is being deleted or its controller has not reported on the latest spec. Otherwise, observed is true.
func checkObservedGeneration(object map[string]any) (status health.Status, observed bool) {
	kind := typeOf(object).kind
	switch {
	case isBeingDeleted(object):
		return progressing(kind + " is being deleted"), false
	case len(mapField(object, "status")) == 0:
		return progressing(kind + " has no status yet; if it never gets one, check that its controller is running, " +
			"or " + skipWaitAdvice), false
	case !isStale(object, mapField(object, "status")):
		return health.Status{}, true
	}
	// Some controllers, such as Flux's, update status.observedGeneration only when they finish. Until then, only their
	// conditions show what is happening.
	if ready := findCondition(object, "Ready"); hasGeneration(ready) && !isStale(object, ready) && !isTrue(ready) {
		return progressing(describeCondition(ready)), false
	}
	return progressing(notObservedReason), false
}

// conditionPattern matches a condition by its type, its status and any of the reasons, if there are any.
type conditionPattern struct {
	conditionType, status string
	reasons               []string
}

type patterns []conditionPattern

func whenTrue(conditionType string, reasons ...string) conditionPattern {
	return conditionPattern{conditionType, "True", reasons}
}

func whenFalse(conditionType string, reasons ...string) conditionPattern {
	return conditionPattern{conditionType, "False", reasons}
}

// find returns the matching condition of a status, or nil if there is none.
func (p conditionPattern) find(status map[string]any) map[string]any {
	condition := conditionOf(status, p.conditionType)
	if stringField(condition, "status") != p.status ||
		len(p.reasons) > 0 && !slices.Contains(p.reasons, stringField(condition, "reason")) {
		return nil
	}
	return condition
}

// conditionRule defines health in terms of conditions.
type conditionRule struct {
	// required are the types of the conditions that must be true for the latest generation.
	required []string
	// blocking are the conditions that keep a resource from being healthy.
	blocking patterns
	// failing are the conditions that fail a resource that is not healthy, if they are for the latest generation.
	failing patterns
}

// check returns the health that the conditions in status show. status is the object's status or a part of it.
func (r conditionRule) check(object, status map[string]any) health.Status {
	reason := r.waitReason(object, status)
	if reason == "" {
		return healthy()
	}
	for _, pattern := range r.failing {
		if condition := pattern.find(status); condition != nil && !isStale(object, condition) {
			return failed(describeWithReady(condition, status))
		}
	}
	return progressing(reason)
}

// waitReason returns why the conditions in status do not show health, or "" if they do.
func (r conditionRule) waitReason(object, status map[string]any) string {
	for _, pattern := range r.blocking {
		if condition := pattern.find(status); isStale(object, condition) {
			return notObservedReason
		} else if condition != nil {
			return describeWithReady(condition, status)
		}
	}
	for _, conditionType := range r.required {
		switch condition := conditionOf(status, conditionType); {
		case condition == nil:
			return "the status has no " + conditionType + " condition yet"
		case isStale(object, condition):
			return notObservedReason
		case !isTrue(condition):
			return describeCondition(condition)
		}
	}
	return ""
}

// describeWithReady describes a condition, and also Ready if that is false. A condition such as Stalled often says only
// that the controller stopped retrying, and Ready has the error.
func describeWithReady(condition, status map[string]any) string {
	if ready := conditionOf(status, "Ready"); isFalse(ready) && stringField(condition, "type") != "Ready" {
		return describeCondition(condition) + "; " + describeCondition(ready)
	}
	return describeCondition(condition)
}

// findCondition returns the condition of a type, or nil if the object has none.
func findCondition(object map[string]any, conditionType string) map[string]any {
	return conditionOf(mapField(object, "status"), conditionType)
}

// conditionOf is like findCondition, for a status or a part of it.
func conditionOf(status map[string]any, conditionType string) map[string]any {
	for _, condition := range listField(status, "conditions") {
		if stringField(condition, "type") == conditionType {
			return condition
		}
	}
	return nil
}

func isTrue(condition map[string]any) bool { return stringField(condition, "status") == "True" }

func isFalse(condition map[string]any) bool { return stringField(condition, "status") == "False" }

func hasGeneration(statusOrCondition map[string]any) bool {
	_, found := intField(statusOrCondition, "observedGeneration")
	return found
}

// describeCondition returns text such as "Ready is False: Pending: waiting for the issuer".
func describeCondition(condition map[string]any) string {
	return joinDetails(fmt.Sprintf("%s is %v", stringField(condition, "type"), condition["status"]),
		stringField(condition, "reason"), stringField(condition, "message"))
}

// describeStatus describes the status of any custom resource by its Ready condition, or else by its phase and message.
// It returns "" if the status has none of these.
func describeStatus(object map[string]any) string {
	if ready := findCondition(object, "Ready"); ready != nil && !isTrue(ready) {
		return describeCondition(ready)
	}
	status := mapField(object, "status")
	if phase := stringField(status, "phase"); phase != "" {
		return joinDetails("phase is "+phase, stringField(status, "message"))
	}
	return stringField(status, "message")
}

// joinDetails joins the parts that are not empty with colons.
func joinDetails(parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), ": ")
}

func healthy() health.Status { return health.Status{State: health.Healthy} }

func progressing(reason string) health.Status {
	return health.Status{State: health.Progressing, Reason: oneLine(reason, maxMessageLength)}
}

func failed(reason string) health.Status {
	return health.Status{State: health.Failed, Reason: oneLine(reason, maxMessageLength)}
}
