package readiness

import (
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/internal/health"
)

// crossplaneCreationPeriod is the time after its creation in which a resource's changes count as Crossplane's own.
const crossplaneCreationPeriod = 5 * time.Second

// findCrossplaneRule returns the rule for a claim, a composite resource or a managed resource. Users and providers
// choose their API groups, so each is recognized by its finalizer, or by a field that Crossplane adds to its schema.
func findCrossplaneRule(object map[string]any) (rule kindRule, found bool) {
	finalizers, _ := mapField(object, "metadata")["finalizers"].([]any)
	has := func(finalizer, specField string) bool {
		return slices.Contains(finalizers, any(finalizer)) || mapField(object, "spec")[specField] != nil
	}
	rule.conditions.required = []string{"Synced", "Ready"}
	switch {
	case has("finalizer.apiextensions.crossplane.io", "compositeDeletePolicy"):
		rule.conditions.failing = patterns{whenFalse("Synced", "ReconcileError")}
		rule.refine = checkComposedReadiness
	case has("composite.apiextensions.crossplane.io", "crossplane"):
		// A composite resource reports ReconcileError while one of its resources waits for the output of another.
		rule.refine = checkComposedReadiness
	case has("finalizer.managedresource.crossplane.io", "forProvider"):
		rule.conditions.blocking = patterns{whenFalse("AsyncOperation"), whenFalse("LastAsyncOperation")}
		rule.refine = checkManagedUpdate
	default:
		return kindRule{}, false
	}
	return rule, true
}

// checkComposedReadiness accepts Ready only if it became true after Crossplane applied the latest spec. After an
// update, Crossplane stamps Synced and the previous readiness with the new generation and the current time, and the
// errors of composed resources change neither condition. The generation does not identify an update, because Crossplane
// itself writes to the spec of a new resource.
func checkComposedReadiness(object map[string]any, result health.Status) health.Status {
	metadata := mapField(object, "metadata")
	if generation, _ := intField(metadata, "generation"); result.State != health.Healthy || generation <= 1 {
		return result
	}
	synced, readyAt := findCondition(object, "Synced"), timeField(findCondition(object, "Ready"), "lastTransitionTime")
	// Before Crossplane 2.0, conditions have no generation, and an update leaves their times unchanged.
	changedAt := specChangeTime(metadata)
	if !hasGeneration(synced) && !changedAt.IsZero() && readyAt.After(changedAt) {
		return result
	}
	if syncedAt := timeField(synced, "lastTransitionTime"); hasGeneration(synced) && !syncedAt.IsZero() {
		// Times have whole seconds, so those of one reconciliation can differ by a second.
		becameReady := readyAt.Sub(syncedAt) > time.Second
		if becameReady || syncedAt.Sub(timeField(metadata, "creationTimestamp")) <= crossplaneCreationPeriod {
			return result
		}
	}
	return progressing("health is unknown: Ready may describe the previous spec, because Crossplane keeps it true " +
		"if an update fails; " + addRuleAdvice(object))
}

// specChangeTime returns when a client other than Crossplane last wrote to the spec, or the zero time.
func specChangeTime(metadata map[string]any) (last time.Time) {
	for _, entry := range listField(metadata, "managedFields") {
		if at := timeField(entry, "time"); mapField(entry, "fieldsV1")["f:spec"] != nil && at.After(last) &&
			!strings.Contains(stringField(entry, "manager"), "crossplane") {
			last = at
		}
	}
	return last
}

// checkManagedUpdate fails a managed resource that exists but cannot be updated. Errors are normal during creation, and
// while a resource that the spec refers to is not ready. Crossplane has no separate reason for the latter.
func checkManagedUpdate(object map[string]any, result health.Status) health.Status {
	synced := whenFalse("Synced", "ReconcileError").find(mapField(object, "status"))
	if synced != nil && !isStale(object, synced) && isTrue(findCondition(object, "Ready")) &&
		!strings.HasPrefix(stringField(synced, "message"), "cannot resolve references") {
		return failed(describeCondition(synced))
	}
	return result
}

// timeField returns a timestamp, or the zero time if the field is missing or invalid.
func timeField(object map[string]any, name string) time.Time {
	value, _ := time.Parse(time.RFC3339, stringField(object, name))
	return value
}
