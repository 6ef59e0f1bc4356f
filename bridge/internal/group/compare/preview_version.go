package compare

import (
	"sync"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/substitution"
)

// This file predicts the versions that a deploy would use. Clouddriver chooses one version for the whole group from the
// merged list of all members (package query), so a change in one member creates a new version in all members.

// versionSurvey holds the existing versions of the versioned manifests of a preview.
type versionSurvey struct {
	spec *groupspec.Spec

	mu sync.Mutex
	// isReusable maps the key of a manifest and the name of a version to whether the version has the manifest's content
	// in every member that has the version.
	isReusable map[string]map[string]bool
}

// memberVersions is the part of a versionSurvey for one manifest in one member.
type memberVersions struct {
	diff.Versions

	// failure is set if the versions could not be listed.
	failure *diff.Result
}

// surveyVersions lists the versions of a plan's manifests in the member, and records them in survey and c.versions.
func (c *memberComparison) surveyVersions(survey *versionSurvey, p *plan.Plan) {
	stepsByList := map[kube.Ref][]plan.Step{}
	for _, step := range p.Unsubstituted().Steps {
		if step.Ref.Name != "" && kube.IsVersionedByDefault(step.Manifest) {
			list := kube.Ref{Kind: step.Ref.Kind, Namespace: step.Ref.Namespace}
			stepsByList[list], c.versions[step.Ref.Key()] = append(stepsByList[list], step), &memberVersions{}
		}
	}
	for list, steps := range stepsByList {
		result := c.forEachObject(list.Kind, list.Namespace, func(o kube.Object) {
			for _, step := range steps {
				if c.versions[step.Ref.Key()].Add(step.Manifest, o) {
					survey.record(step, o.Ref().Name, c.appliedTemplate(survey.spec, o))
				}
			}
		})
		if result.OK() {
			continue
		}
		for _, step := range steps {
			c.versions[step.Ref.Key()].failure = new(c.recordFailure(result, step.MayTouchSecret))
		}
		if c.problem.ReasonCode != "" {
			return
		}
	}
}

// appliedTemplate returns the last applied manifest of a version as query.listWithTemplates shows it to Clouddriver, or
// nil.
func (c *memberComparison) appliedTemplate(spec *groupspec.Spec, version kube.Object) kube.Object {
	applied := version.LastApplied()
	if applied == nil || !spec.Substitute ||
		!substitution.MayHaveTemplate([]byte(version.Annotation(kube.LastAppliedAnnotation))) {
		return applied
	}
	template, _ := substitution.RecoverTemplate(applied, c.comparer.Directory.LookupFor(c.ctx, spec, c.member))
	return template // It is nil if the member's values have changed.
}

func (s *versionSurvey) record(step plan.Step, version string, applied kube.Object) {
	key, matches := step.Ref.Key(), diff.IsReusable(applied, step.Manifest)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isReusable[key] == nil {
		s.isReusable[key] = map[string]bool{}
	}
	matchesElsewhere, isKnown := s.isReusable[key][version]
	s.isReusable[key][version] = matches && (matchesElsewhere || !isKnown)
}

// reusedVersions maps the key of each manifest that needs no new version to the name of its existing version.
func (s *versionSurvey) reusedVersions() map[string]string {
	reused := map[string]string{}
	for key, versions := range s.isReusable {
		for version, isReusable := range versions {
			if isReusable && (reused[key] == "" || version < reused[key]) {
				reused[key] = version
			}
		}
	}
	return reused
}

// selectVersion returns the object that a step would update or supersede. isSuperseded is true if the step would create
// a new version instead of updating that object. reused is the step's entry of reusedVersions.
func (c *memberComparison) selectVersion(step plan.Step, reused string) (ref kube.Ref, isSuperseded bool) {
	ref = step.Ref
	switch versions := c.versions[ref.Key()]; {
	case versions == nil || versions.IsDisabled(step.Manifest):
	case reused != "":
		ref.Name = reused
	case versions.Latest != "":
		ref.Name, isSuperseded = versions.Latest, true
	}
	return ref, isSuperseded
}
