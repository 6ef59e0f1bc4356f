package readiness

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/fairlead/fairlead/internal/health"
)

const gatewayGroup = "gateway.networking.k8s.io"

// gatewayConditions returns the rule for any list of Gateway API conditions. Only an error in the resource's own spec
// fails it, because a backend, a certificate or a listener that it refers to can appear later.
func gatewayConditions(required ...string) conditionRule {
	return conditionRule{
		required: required,
		blocking: patterns{whenFalse("Accepted"), whenFalse("ResolvedRefs"), whenTrue("Conflicted"),
			whenTrue("PartiallyInvalid"), whenFalse("Programmed")},
		failing: patterns{whenFalse("Accepted", "IncompatibleFilters", "Unsupported", "UnsupportedAddress",
			"UnsupportedProtocol", "UnsupportedValue")},
	}
}

// checkListeners checks each listener, because a Gateway is accepted if any of its listeners is valid.
func checkListeners(object map[string]any, result health.Status) health.Status {
	for _, listener := range listField(mapField(object, "status"), "listeners") {
		result = addPart(result, "listener", listener, gatewayConditions("Programmed").check(object, listener))
	}
	return result
}

// checkAttachments returns the check for a resource that has conditions for each "parent" or "ancestor". Each parent
// in the spec needs a current entry, and the outdated entries of removed parents do not count. A spec names no
// ancestors, so all of their entries count.
func checkAttachments(role string) func(map[string]any, health.Status) health.Status {
	return func(object map[string]any, result health.Status) health.Status {
		namespace := stringField(mapField(object, "metadata"), "namespace")
		qualifiedName := func(ref map[string]any) string {
			return cmp.Or(stringField(ref, "namespace"), namespace) + "/" + stringField(ref, "name")
		}
		expected := listField(mapField(object, "spec"), role+"Refs")
		var reported []string
		for _, entry := range listField(mapField(object, "status"), role+"s") {
			if len(expected) == 0 || !isStale(object, conditionOf(entry, "Accepted")) {
				ref := mapField(entry, role+"Ref")
				reported = append(reported, qualifiedName(ref))
				result = addPart(result, role, ref, gatewayConditions("Accepted").check(object, entry))
			}
		}
		if result.State != health.Healthy {
			return result
		}
		for _, ref := range expected {
			if !slices.Contains(reported, qualifiedName(ref)) {
				return progressing(fmt.Sprintf("%s %q has not reported on the latest generation", role,
					stringField(ref, "name")))
			}
		}
		if len(reported) == 0 {
			return progressing("no " + role + " has reported on the latest generation")
		}
		return result
	}
}

// addPart returns the health of a part, with the part's name, if it is worse than result. Otherwise, it returns result.
func addPart(result health.Status, role string, part map[string]any, partHealth health.Status) health.Status {
	if result.State == health.Failed || partHealth.State == health.Healthy || partHealth.State == result.State {
		return result
	}
	reason := fmt.Sprintf("%s %q: %s", role, stringField(part, "name"), partHealth.Reason)
	return health.Status{State: partHealth.State, Reason: oneLine(reason, maxMessageLength)}
}
