package readiness

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fairlead/fairlead/internal/health"
)

// kindRule is the built-in rule for some kinds of an API group.
type kindRule struct {
	// kinds are separated by spaces.
	group, kinds string
	conditions   conditionRule
	// refine corrects the result of conditions with other parts of the object. It may be nil.
	refine func(object map[string]any, result health.Status) health.Status
}

var (
	onlyReady = []string{"Ready"}

	// standardConditions follows kstatus, but requires Ready and does not trust it if another condition contradicts it.
	standardConditions = conditionRule{required: onlyReady, failing: patterns{whenTrue("Stalled")},
		blocking: patterns{whenTrue("Stalled"), whenTrue("Reconciling"), whenTrue("Degraded"), whenFalse("Synced")}}
)

// kindRules lists a condition as failing only if it cannot occur while a dependency starts, and only if the controller
// reports a generation. Without one, the failure of the previous spec would fail the stage that corrects it.
var kindRules = []kindRule{
	{"argoproj.io", "Rollout", conditionRule{}, checkArgoRollout},
	{"bitnami.com", "SealedSecret",
		conditionRule{required: []string{"Synced"}, failing: patterns{whenFalse("Synced")}}, nil},
	// After a failed issuance, cert-manager waits an hour before it retries.
	{"cert-manager.io", "Certificate",
		conditionRule{required: onlyReady, failing: patterns{whenFalse("Issuing")}}, nil},
	{"external-secrets.io", "ExternalSecret PushSecret", conditionRule{required: onlyReady}, checkSyncedVersion},
	{"external-secrets.io", "SecretStore ClusterSecretStore ClusterExternalSecret",
		conditionRule{required: onlyReady}, nil},
	{gatewayGroup, "GatewayClass", gatewayConditions("Accepted"), nil},
	{gatewayGroup, "Gateway", gatewayConditions("Accepted", "Programmed"), checkListeners},
	{gatewayGroup, "HTTPRoute GRPCRoute TLSRoute TCPRoute UDPRoute", conditionRule{}, checkAttachments("parent")},
	{gatewayGroup, "BackendTLSPolicy", conditionRule{}, checkAttachments("ancestor")},
	{"helm.toolkit.fluxcd.io", "HelmRelease", standardConditions, checkHelmRetry},
	// NotReady is not a failure. Strimzi calls a resource invalid even if a node pool or a Secret does not exist yet.
	{"kafka.strimzi.io", "Kafka KafkaBridge KafkaConnect KafkaConnector KafkaMirrorMaker2 KafkaTopic KafkaUser",
		conditionRule{required: onlyReady, failing: patterns{whenFalse("Ready", "NotSupported", "ResourceConflict")},
			blocking: patterns{whenTrue("NotReady"), whenTrue("ReconciliationPaused"), whenTrue("Unmanaged")}}, nil},
	{"keda.sh", "ScaledObject ScaledJob",
		conditionRule{required: onlyReady, blocking: patterns{whenTrue("Fallback")}}, nil},
	{"monitoring.coreos.com", "Alertmanager Prometheus PrometheusAgent ThanosRuler",
		conditionRule{required: []string{"Reconciled", "Available"}}, checkUpdatedReplicas},
	// Ready is Unknown during a Knative rollout.
	{"serving.knative.dev", "Service",
		conditionRule{required: onlyReady, failing: patterns{whenFalse("Ready")}}, requireGeneration},
}

// checkKind returns the health of a custom resource according to the built-in rule for its kind, or according to its
// standard conditions if there is no such rule. checkObservedGeneration must have accepted the object.
func checkKind(object map[string]any) health.Status {
	rule, found := findKindRule(object)
	if !found {
		rule = kindRule{conditions: standardConditions, refine: explainMissingRule}
	}
	result := rule.conditions.check(object, mapField(object, "status"))
	if rule.refine == nil {
		return result
	}
	return rule.refine(object, result)
}

func findKindRule(object map[string]any) (kindRule, bool) {
	t := typeOf(object)
	for _, rule := range kindRules {
		if rule.group == t.group && slices.Contains(strings.Fields(rule.kinds), t.kind) {
			return rule, true
		}
	}
	return findCrossplaneRule(object)
}

// explainMissingRule names the fix for a status without any kstatus condition. It does not fail the resource, because
// many controllers add Ready only after other fields.
func explainMissingRule(object map[string]any, result health.Status) health.Status {
	if findCondition(object, "Ready") != nil || isTrue(findCondition(object, "Stalled")) ||
		isTrue(findCondition(object, "Reconciling")) {
		return result
	}
	return progressing("health is unknown: this kind has no built-in rule, and the status has no Ready condition; " +
		"unless its controller sets Ready later, " + addRuleAdvice(object))
}

func addRuleAdvice(object map[string]any) string {
	t := typeOf(object)
	return fmt.Sprintf(`add a "healthy" rule for %s.%s to health.rules, or %s`, t.kind, t.group, skipWaitAdvice)
}

func requireGeneration(object map[string]any, result health.Status) health.Status {
	if !hasGeneration(mapField(object, "status")) {
		return progressing(notObservedReason)
	}
	return result
}

// checkHelmRetry fails a release with the strategy RetryOnFailure, which never stalls. Flux updates
// status.observedGeneration between those retries, but not between the limited retries of the other strategy.
func checkHelmRetry(object map[string]any, result health.Status) health.Status {
	status := mapField(object, "status")
	ready := whenFalse("Ready", "InstallFailed", "UpgradeFailed", "TestFailed").find(status)
	if ready != nil && !isStale(object, ready) && whenTrue("Reconciling", "ProgressingWithRetry").find(status) != nil {
		return failed(describeCondition(ready))
	}
	return result
}

// checkSyncedVersion waits for External Secrets to sync the latest generation, which is the first part of
// status.syncedResourceVersion. An ExternalSecret that is never refreshed keeps its first version.
func checkSyncedVersion(object map[string]any, result health.Status) health.Status {
	spec := mapField(object, "spec")
	policy := stringField(spec, "refreshPolicy")
	interval, err := time.ParseDuration(stringField(spec, "refreshInterval"))
	isSyncedOnce := policy == "CreatedOnce" || policy != "OnChange" && err == nil && interval <= 0
	if result.State != health.Healthy || isSyncedOnce && typeOf(object).kind == "ExternalSecret" {
		return result
	}
	prefix, _, _ := strings.Cut(stringField(mapField(object, "status"), "syncedResourceVersion"), "-")
	synced, _ := strconv.ParseInt(prefix, 10, 64) // Without a version, only the first generation is known to be synced.
	if generation, _ := intField(mapField(object, "metadata"), "generation"); max(synced, 1) < generation {
		return progressing(notObservedReason)
	}
	return result
}

// checkUpdatedReplicas waits for a rolling update, because the Prometheus operator counts old pods as available.
func checkUpdatedReplicas(object map[string]any, result health.Status) health.Status {
	replicas, _ := intField(mapField(object, "status"), "replicas")
	updated, _ := intField(mapField(object, "status"), "updatedReplicas")
	if result.State == health.Healthy && updated < replicas {
		return progressing(fmt.Sprintf("%d of %d pods are updated", updated, replicas))
	}
	return result
}
