package readiness

import (
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/internal/health"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Policy holds the health settings of one account. The zero value has the default settings.
type Policy struct {
	// FailAfter is how long a definite cause may last before the workload fails. Zero means that there is no limit.
	FailAfter time.Duration
	// FailAfterSettingName names the setting that FailAfter comes from. If it is empty, that setting is
	// health.failAfter.
	FailAfterSettingName string
	// MaxLogLines is the number of container log lines to report. Zero disables log lines.
	MaxLogLines uint32
	// Rules are the configured rules for custom resources. If Rules is nil, only the built-in rules apply.
	Rules *Rules

	// isRollout is true for the policy of a group's waves and rollbacks, which need no opt-in.
	isRollout bool
}

// PolicyFunc returns the current policy of an account. A nil PolicyFunc means the default settings.
//
// The wiring in package bridge passes b.policies.Health (reload.Policies.Health), which follows changes of the
// configuration file. Call the function for each assessment instead of keeping its result.
type PolicyFunc func(account string) Policy

// For returns the policy of an account. It is safe to call on a nil PolicyFunc.
func (f PolicyFunc) For(account string) Policy {
	if f == nil {
		return Policy{}
	}
	return f(account)
}

// ForRollouts returns the policies for the waves and rollbacks of a group. A stage on one account may treat a custom
// resource as stable, as Clouddriver does. A wave must not, because it decides whether more clusters get the change.
func (f PolicyFunc) ForRollouts() PolicyFunc {
	return func(account string) Policy {
		policy := f.For(account)
		policy.isRollout = true
		return policy
	}
}

// Assessment is the health of a resource under a policy.
type Assessment struct {
	// Status has a Reason that names the pod, the container and the cause.
	health.Status
	// Summary is Reason without pod names and pod counts, so that equal reasons of different clusters can be folded.
	Summary string
	// OverridesClouddriver is true if State comes from a rule that Clouddriver does not have, and therefore overrides
	// Clouddriver's status. It is always false for a healthy resource.
	OverridesClouddriver bool
	// IsDegraded is true if a workload has a cause that is not transient, such as a crash loop.
	IsDegraded bool
	// IsUnknown is true if the resource is Progressing because an object on which it depends could not be read.
	IsUnknown bool
	// MayBeRoutine is true if the resource has not opted in to health checks. Its controller may then report
	// Progressing without any problem, as in a periodic reconciliation.
	MayBeRoutine bool
	// HasNoPods is true if the resource is healthy, but proves nothing, because no replica runs its pod template.
	HasNoPods bool
	// HasOutdatedFailure is true if a Deployment's status has a failure that may be from before the reader's change.
	HasOutdatedFailure bool
	// TimeUntilFailure is the time until fail-after expires for a current cause, or until an outdated failure counts.
	// It is 0 if there is neither.
	TimeUntilFailure time.Duration
	// TimeUntilHealthy is positive if the resource is Progressing only because its ready containers have not stayed up
	// long enough. Callers must read the resource again after that time, because its resourceVersion will not change.
	TimeUntilHealthy time.Duration
	// LogLines are the last log lines of a failing container. They must not be stored or logged.
	LogLines []string
	// causeType is the type of the first cause in Reason.
	causeType linkv1.Cause_Type
}

// Assess is like AssessIn, but reads no other object. Its result is final unless NeedsCluster is true.
func (p Policy) Assess(object map[string]any, causes []*linkv1.Cause) Assessment {
	return p.AssessIn(nil, object, causes)
}

// AssessIn returns the health of an object, which is decoded JSON. causes are the causes that the agent reported for
// the object, with the most serious first.
func (p Policy) AssessIn(cluster Cluster, object map[string]any, causes []*linkv1.Cause) Assessment {
	var a Assessment
	switch t := typeOf(object); {
	case t.isWorkload():
		a = p.assessWorkload(object, causes)
		if a.State == health.Healthy && cluster != nil {
			a = p.assessThroughUsers(cluster, object)
		}
	case p.ShouldWaitFor(object):
		a = p.assessCustomResource(cluster, object)
	default:
		a = newAssessment(health.Check(object))
	}
	if a.State == health.Healthy {
		return a
	}
	a.HasNoPods = false
	// An object can have an invalid annotation if it was deployed by other means.
	if problems := annotationProblems(object); len(problems) > 0 {
		note := " (ignored " + problems[0] + ")"
		a.Reason += note
		a.Summary += note
	}
	return a
}

// assessCustomResource returns the health of an awaited resource that is no workload. cluster may be nil.
func (p Policy) assessCustomResource(cluster Cluster, object map[string]any) (a Assessment) {
	switch {
	case typeOf(object).isAutoscaler():
		a = newAssessment(checkAutoscaler(object))
	case isTemplateUser(object):
		a = p.assessTemplateUser(cluster, object)
	case p.HasRule(object):
		a = overridingAssessment(p.findRule(object).check(object))
	default:
		a = newAssessment(checkConventions(object))
	}
	a.HasNoPods = IsScaledToZero(object)
	a.MayBeRoutine = !p.hasOptedIn(object)
	return a
}

// ShouldWaitFor reports whether the object's health is checked. That of a built-in workload always is. A stage also
// waits for the custom resources that have opted in. A rollout waits for every resource that can have a health, unless
// WaitAnnotation opts it out.
func (p Policy) ShouldWaitFor(object map[string]any) bool {
	t := typeOf(object)
	if t.isWorkload() {
		return true
	}
	if !p.isRollout {
		return p.hasOptedIn(object)
	}
	if t.kind == "" || annotations(object)[WaitAnnotation] == "false" {
		return false
	}
	return MayHaveHealth(kube.Object(object).Ref())
}

// MayHaveHealth reports whether Clouddriver or a rule can report a resource of this kind as unhealthy.
func MayHaveHealth(ref kube.Ref) bool {
	return ref.IsWorkload() || ref.HasKind("horizontalpodautoscaler") || !ref.IsNativeKind()
}

// hasOptedIn reports whether an annotation or a rule makes every stage wait for a custom resource.
func (p Policy) hasOptedIn(object map[string]any) bool {
	t := typeOf(object)
	if !t.isCustom() {
		return false
	}
	if wait, err := parseWaitAnnotation(annotations(object)[WaitAnnotation]); err == nil {
		return wait
	}
	return p.Rules.find(t).Wait
}

// HasRule reports whether a custom resource is healthy only once its status says so. That is true if it has opted in,
// or if its kind has a built-in rule or an expression.
func (p Policy) HasRule(object map[string]any) bool {
	if !typeOf(object).isCustom() {
		return false
	}
	_, hasBuiltInRule := findKindRule(object)
	return hasBuiltInRule || p.findRule(object).hasExpression() || p.hasOptedIn(object)
}

// findRule returns the configured rule of a custom resource, or the zero Rule. A rule for any kind does not describe a
// particular one, so it applies only after an opt-in.
func (p Policy) findRule(object map[string]any) Rule {
	rule := p.Rules.find(typeOf(object))
	if rule.Kind == "*" && !p.hasOptedIn(object) {
		return Rule{}
	}
	return rule
}

// NeedsWholeObject reports whether the object's health depends on an expression, which can read the fields that a
// reduced row lacks.
func (p Policy) NeedsWholeObject(object map[string]any) bool {
	t := typeOf(object)
	if !t.isCustom() || !p.ShouldWaitFor(object) {
		return false
	}
	return p.findRule(object).hasExpression()
}

func newAssessment(status health.Status) Assessment {
	return Assessment{Status: status, Summary: status.Reason}
}

// overridingAssessment returns the assessment for the result of a rule that Clouddriver does not have.
func overridingAssessment(status health.Status) Assessment {
	a := newAssessment(status)
	a.OverridesClouddriver = status.State != health.Healthy
	return a
}

func unknownAssessment(err error) Assessment {
	a := overridingAssessment(progressing("health is unknown: " + err.Error()))
	a.IsUnknown = true
	return a
}
