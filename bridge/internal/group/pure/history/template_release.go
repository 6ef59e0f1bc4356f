package history

import (
	"cmp"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
)

// templateRelease is the pod template that one release gave a workload. With substitution, it differs between members.
type templateRelease struct {
	// name describes the release in a message.
	name string
	// isOutside is true if no recorded rollout started the release, so that unknown releases can precede it.
	isOutside bool
	// isDisputed has the members that ran something else than comparable members during an outside release, so that
	// their template may be a failed or an outdated release.
	isDisputed map[string]bool
	// byMember has the fingerprint after the release, and after each later restart.
	byMember map[string][]kube.Fingerprint
	// common is the fingerprint of a member that the release did not reach. It is empty unless the release has
	// succeeded with the same template in all members.
	common []kube.Fingerprint
	// isRestored has the members in which a rollback has reverted the release.
	isRestored map[string]bool
	// bases has the deploy that a patch has modified in each member. It is empty for a deploy.
	bases map[string]templateBase
	// commonBase is the base of most members, or else the release itself.
	commonBase templateBase
}

// templateBase identifies what a member ran before any patches: a release, or else the version of an outside edit.
type templateBase struct {
	release *templateRelease
	version string
}

func newTemplateRelease(name string) *templateRelease {
	r := &templateRelease{name: name, byMember: map[string][]kube.Fingerprint{}, isRestored: map[string]bool{},
		bases: map[string]templateBase{}}
	r.commonBase = templateBase{release: r}
	return r
}

func newOutsideRelease(name string) *templateRelease {
	r := newTemplateRelease(name)
	r.isOutside = true
	r.isDisputed = map[string]bool{}
	return r
}

// hasEqualTemplate reports whether two workloads have exactly the same pod template.
func hasEqualTemplate(a, b *kube.Fingerprint) bool {
	if a == nil || b == nil || !a.Exists || !b.Exists {
		return false
	}
	return a.PodTemplateHash == b.PodTemplateHash
}

// isSameTemplate reports whether two workloads have the same pod template, apart from additions such as a restart's. A
// patch can also write an addition, so two releases can be the same in this sense.
func isSameTemplate(a, b *kube.Fingerprint) bool {
	if a == nil || b == nil || !a.Exists || !b.Exists {
		return false
	}
	return hasEqualTemplate(a, b) || a.HasSameVersion(*b)
}

// versionOf returns a hash that is equal for workloads with the same spec, apart from restarts and replicas.
func versionOf(f *kube.Fingerprint) string { return cmp.Or(f.VersionHash, f.ContentHash) }

func (r *templateRelease) add(member string, f *kube.Fingerprint) {
	if f != nil && f.Exists {
		r.byMember[member] = append(r.byMember[member], *f)
	}
}

func (r *templateRelease) templatesIn(member string) []kube.Fingerprint {
	if own := r.byMember[member]; len(own) > 0 {
		return own
	}
	return r.common
}

// includes reports whether a member's workload has the release's template, apart from additions. r and f may be nil.
func (r *templateRelease) includes(member string, f *kube.Fingerprint) bool {
	return r.findTemplate(member, f, isSameTemplate) != nil
}

// includesExactly is like includes, but also compares the additions.
func (r *templateRelease) includesExactly(member string, f *kube.Fingerprint) bool {
	return r.findTemplate(member, f, hasEqualTemplate) != nil
}

// findTemplate returns the release's first template in a member that matches f, or nil. r and f may be nil.
func (r *templateRelease) findTemplate(member string, f *kube.Fingerprint,
	matches func(a, b *kube.Fingerprint) bool) *kube.Fingerprint {
	if r == nil {
		return nil
	}
	for _, own := range r.templatesIn(member) {
		if matches(&own, f) {
			return &own
		}
	}
	return nil
}

// isResultOf reports whether a change left exactly a template of the release.
func (r *templateRelease) isResultOf(c Change) bool {
	return r.includesExactly(c.Member.Name, c.FingerprintAfter)
}

// mayBeResultOf is like isResultOf, but ignores the additions that the change itself has not written.
func (r *templateRelease) mayBeResultOf(c Change) bool {
	if c.changesVersion() && r.includes(c.Member.Name, c.FingerprintBefore) {
		return r.isResultOf(c)
	}
	return r.includes(c.Member.Name, c.FingerprintAfter)
}

// hasRevision reports whether a revision in a member has the release's template.
func (r *templateRelease) hasRevision(member string, revision kube.Revision) bool {
	return slices.ContainsFunc(r.templatesIn(member), func(own kube.Fingerprint) bool {
		return own.PodTemplateHash == revision.PodTemplateHash
	})
}

// isRepeatedBy reports whether changes gave some member the release's template, and gave no member another one.
func (r *templateRelease) isRepeatedBy(changes []Change, isResult func(Change) bool) bool {
	isRepeated := false
	for _, c := range changes {
		isComparable := c.FingerprintAfter != nil && len(r.templatesIn(c.Member.Name)) > 0
		if !isComparable {
			continue
		}
		if !isResult(c) {
			return false
		}
		isRepeated = true
	}
	return isRepeated
}

// updateCommon sets the template for other members, if all members of the release agree.
func (r *templateRelease) updateCommon() {
	var common []kube.Fingerprint
	for _, own := range r.byMember {
		if len(common) > 0 && !isSameTemplate(&common[0], &own[0]) {
			r.common = nil
			return
		}
		isListed := func(f kube.Fingerprint) bool { return f.PodTemplateHash == own[0].PodTemplateHash }
		if !slices.ContainsFunc(common, isListed) {
			common = append(common, own[0])
		}
	}
	r.common = common
}

// addBases records what a patch has modified in more members.
func (r *templateRelease) addBases(bases map[string]templateBase) {
	maps.Copy(r.bases, bases)
	agreeing := maps.Clone(r.bases)
	for _, member := range findOutliers(r.bases) {
		delete(agreeing, member)
	}
	r.commonBase = templateBase{release: r}
	for _, base := range agreeing {
		r.commonBase = base
	}
}

// baseIn returns the base of the release in a member. A member that got a patch from a sync has the common base.
func (r *templateRelease) baseIn(member string) templateBase {
	return cmp.Or(r.bases[member], r.commonBase)
}

// hasOtherBaseIn reports whether a patch has modified another release in a member than in most members.
func (r *templateRelease) hasOtherBaseIn(member string) bool { return r.baseIn(member) != r.commonBase }

// findOutliers returns the members whose value is not shared by more than half of all members.
func findOutliers[V comparable](valueByMember map[string]V) (outliers []string) {
	counts := map[V]int{}
	for _, value := range valueByMember {
		counts[value]++
	}
	for member, value := range valueByMember {
		if 2*counts[value] <= len(valueByMember) {
			outliers = append(outliers, member)
		}
	}
	return outliers
}
