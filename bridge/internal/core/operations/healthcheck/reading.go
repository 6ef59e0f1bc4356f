package healthcheck

import (
	"encoding/json"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/readiness"
	"github.com/fairlead/fairlead/internal/health"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Reading is one account's response to a Get. It does not keep the decoded object, which is much larger than its JSON.
type Reading struct {
	// Assessment is valid only if IsAssessed returns true.
	readiness.Assessment

	Account string
	Outcome *linkv1.Outcome
	Output  []byte
	// Application is the Spinnaker application of the object.
	Application string

	assessed bool
	// needsCluster is true if the assessment depends on other objects, which Checker.Complete has yet to read.
	needsCluster bool
	// orcaWouldPollAgain is true if Orca would poll again after this reading.
	orcaWouldPollAgain bool
	resourceVersion    string
	// namespace is the namespace of the object, which can differ between the members of a group.
	namespace string
	// failsAt is when fail-after expires for a current cause. It is zero if there is no such cause.
	failsAt time.Time
	// healthyAt is when the ready containers will have stayed up long enough. It is zero if there is no such wait.
	healthyAt time.Time
	// isUnconfirmed is true if a workload is healthy, but a container has no readiness probe and the agent did not read
	// the pods, because it lacks the permission.
	isUnconfirmed bool
}

// Assess returns the reading for a response that an account has just sent. It reads no other object, so a caller
// that reports the health must also call Complete.
func (c *Checker) Assess(account string, outcome *linkv1.Outcome, output []byte) Reading {
	return c.assessIn(nil, account, outcome, output)
}

// assessIn is like Assess, but reads the objects on which the health depends unless cluster is nil.
func (c *Checker) assessIn(cluster readiness.Cluster, account string, outcome *linkv1.Outcome, output []byte) Reading {
	r := Reading{Account: account, Outcome: outcome, Output: output}
	if outcome.GetState() != linkv1.Outcome_STATE_DONE || len(outcome.GetFailures()) > 0 {
		return r
	}
	object, err := kube.Decode(output)
	if err != nil {
		return r
	}
	policy := c.opts.Policy.For(account)
	r.Assessment, r.assessed = policy.AssessIn(cluster, object, outcome.GetCauses()), true
	r.needsCluster = cluster == nil && policy.NeedsCluster(object)
	r.stripOutput(object)
	r.resourceVersion = object.NestedObject("metadata").StringField("resourceVersion")
	r.namespace, r.Application = object.Ref().Namespace, object.Application()
	r.orcaWouldPollAgain = r.State == health.Progressing && (r.OverridesClouddriver || !isFinalInClouddriver(object))
	if r.TimeUntilFailure > 0 {
		r.failsAt = time.Now().Add(r.TimeUntilFailure)
	}
	if r.TimeUntilHealthy > 0 {
		r.healthyAt = time.Now().Add(r.TimeUntilHealthy)
	}
	r.isUnconfirmed = r.State == health.Healthy && outcome.RestartCount == nil && lacksReadinessProbe(object)
	return r
}

// stripOutput removes the fields that Clouddriver must not see from the decoded object and from Output.
func (r *Reading) stripOutput(object kube.Object) {
	metadata := object.NestedObject("metadata")
	if metadata["managedFields"] == nil && !r.HasOutdatedFailure {
		return
	}
	delete(metadata, "managedFields") // Clouddriver expects the output of kubectl, which omits them.
	if r.HasOutdatedFailure {
		readiness.RemoveOutdatedFailure(object) // Clouddriver would fail the stage.
	}
	if stripped, err := json.Marshal(object); err == nil {
		r.Output = stripped
	}
}

// lacksReadinessProbe reports whether a Pod or a controller has a container or sidecar that is ready whenever it runs.
func lacksReadinessProbe(object kube.Object) bool {
	spec := object.NestedObject("spec")
	if ref := object.Ref(); ref.IsController() {
		spec = spec.NestedObject("template", "spec")
	} else if !ref.HasKind("pod") {
		return false
	}
	for _, field := range []string{"containers", "initContainers"} {
		for _, container := range spec.ListField(field) {
			if container["readinessProbe"] == nil && (field == "containers" || container["restartPolicy"] == "Always") {
				return true
			}
		}
	}
	return false
}

// MillisUntilFailure returns the time until the first of the readings reaches its fail-after limit, rounded up. It
// returns 0 if no limit is running.
func MillisUntilFailure(readings ...Reading) uint64 {
	var first time.Time
	for i := range readings {
		first = earliest(first, readings[i].failsAt)
	}
	if first.IsZero() {
		return 0
	}
	return uint64(max(time.Until(first), 0).Milliseconds()) + 1
}

// IsAssessed reports whether the read returned an object.
func (r *Reading) IsAssessed() bool { return r.assessed }

// IsPending reports whether Orca would poll again after this reading.
func (r *Reading) IsPending() bool { return r.orcaWouldPollAgain }

// IsNotFound reports whether the object does not exist.
func (r *Reading) IsNotFound() bool {
	failures := r.Outcome.GetFailures()
	return len(failures) == 1 && failures[0].GetReason() == "NotFound"
}

// Severity ranks assessed readings by their effect on a stage. A healthy object has the lowest severity, which is 0.
func (r *Reading) Severity() int {
	switch {
	case r.State == health.Failed && r.OverridesClouddriver:
		return 4
	case r.State == health.Failed:
		return 3
	case r.orcaWouldPollAgain:
		return 2
	case r.State == health.Progressing:
		return 1
	}
	return 0
}

// isFinalInClouddriver reports whether Clouddriver considers an object stable or failed, although package health
// considers it progressing. The comment of that package lists these cases. It may modify the object.
func isFinalInClouddriver(object kube.Object) bool {
	if metadata := object.NestedObject("metadata"); metadata["deletionTimestamp"] != nil {
		delete(metadata, "deletionTimestamp")
		if health.Check(object).State != health.Progressing {
			return true
		}
	}
	spec, status := object.NestedObject("spec"), object.NestedObject("status")
	switch ref := object.Ref(); {
	case ref.HasKind("pod"):
		return status.StringField("phase") == "Running"
	case ref.HasKind("statefulSet"):
		return spec.NestedObject("updateStrategy").StringField("type") == "OnDelete"
	case ref.HasKind("job"):
		return intFieldOrDefault(status, "succeeded", 0) >= intFieldOrDefault(spec, "completions", 1)
	}
	return false
}

func intFieldOrDefault(object kube.Object, field string, fallback int64) int64 {
	number, _ := object[field].(json.Number)
	if count, err := number.Int64(); err == nil {
		return count
	}
	return fallback
}
