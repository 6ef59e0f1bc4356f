package dynamictarget

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
)

const deployAgain = "deploy to the group again, or run the stage on the member accounts"

// Resolution is the meaning of a stage's target in a group.
type Resolution struct {
	history.Selection

	// Refusals has the reason for each member in which the stage must not run.
	Refusals map[string]string
	// IsRerun is true if the stage finishes an earlier rollout.
	IsRerun bool

	stage   Stage
	members map[string][]Version
}

// Resolve returns the target of each member. members has the versions of the members that could be read. unfinished is
// the selection of the rollout that the stage may finish, or nil.
func (s Stage) Resolve(members map[string][]Version, unfinished *history.Selection) *Resolution {
	r := &Resolution{Refusals: map[string]string{}, stage: s, members: members}
	r.IsRerun = unfinished != nil && !hasNewVersion(members, unfinished)
	if r.IsRerun {
		r.continueSelection(unfinished)
	} else {
		r.startSelection()
	}

	for member, versions := range members {
		if _, isResolved := r.Targets[member]; !isResolved {
			r.resolveIn(member, versions)
		}
	}
	r.requireRunningVersion(Version.hasReplicas)
	r.requireRunningVersion(Version.servesTraffic)
	r.requireOnePreviousVersion()
	return r
}

// hasNewVersion reports whether a version was deployed after a selection, so that the stage now has another meaning.
func hasNewVersion(members map[string][]Version, earlier *history.Selection) bool {
	isNew := func(v Version) bool { return !slices.Contains(earlier.Versions, v.Name) }
	for member := range earlier.Targets { // The versions of other members were never seen.
		if slices.ContainsFunc(members[member], isNew) {
			return true
		}
	}
	return false
}

func (r *Resolution) startSelection() {
	r.Selection = history.Selection{Key: r.stage.Key(), Versions: orderByAge(r.members), Shown: r.stage.Shown.Name,
		Retires: r.stage.retiresTarget(r.members), Targets: map[string]string{}}
	if len(r.Versions) > 0 {
		r.Newest = r.Versions[len(r.Versions)-1]
	}
}

// continueSelection starts from an earlier selection. A version that only a returning member has counts as older than
// the others, because that member has missed the group's changes.
func (r *Resolution) continueSelection(earlier *history.Selection) {
	r.Selection = *earlier
	r.Targets = map[string]string{}
	maps.Copy(r.Targets, earlier.Targets)

	isKnown := func(name string) bool { return slices.Contains(earlier.Versions, name) }
	r.Versions = slices.Concat(slices.DeleteFunc(orderByAge(r.members), isKnown), earlier.Versions)
}

func (r *Resolution) resolveIn(member string, versions []Version) {
	kind := r.stage.Shown.Kind
	if !slices.Contains(r.Versions, r.Shown) {
		r.Refusals[member] = fmt.Sprintf("cannot find %s %s in any member that responded; run the stage again", kind,
			r.Shown)
		return
	}
	if r.wasScaledByName(versions) {
		r.Targets[member] = r.Shown
		return
	}
	if r.stage.Criteria == Newest && r.Shown != r.Newest {
		r.Refusals[member] = fmt.Sprintf("the stage shows %s, but %s is the newest version; select the version by name",
			r.Shown, r.Newest)
		return
	}

	byAge := slices.SortedFunc(slices.Values(versions), func(a, b Version) int {
		return cmp.Compare(slices.Index(r.Versions, a.Name), slices.Index(r.Versions, b.Name))
	})
	name := r.selectVersion(byAge)
	_, hasNewest := findVersion(versions, r.Newest)
	isOwnNewest := name != "" && name == byAge[len(byAge)-1].Name
	switch {
	case name == "" && !r.Retires:
		r.Refusals[member] = fmt.Sprintf("%s has no %s version here, such as %s; %s", r.stage.Cluster,
			r.stage.Criteria, r.Shown, deployAgain)
	case r.Retires && isOwnNewest && !hasNewest:
		r.Refusals[member] = fmt.Sprintf("%s %s is still the newest version here, because %s is missing; %s", kind, name,
			r.Newest, deployAgain)
	default:
		r.Targets[member] = name
	}
}

// wasScaledByName reports whether someone has finished the earlier run of a Scale stage in a member that it missed. The
// criteria would now select a second version there.
func (r *Resolution) wasScaledByName(versions []Version) bool {
	isBySize := r.stage.Criteria == Largest || r.stage.Criteria == Smallest
	if !r.IsRerun || !isBySize || r.stage.Action != history.Scale {
		return false
	}
	shown, found := findVersion(versions, r.Shown)
	return found && shown.Replicas == r.stage.Replicas
}

// selectVersion returns the name that the criteria select among a member's versions, which are oldest first, or "".
func (r *Resolution) selectVersion(byAge []Version) string {
	if r.stage.Criteria == Newest {
		newest, _ := findVersion(byAge, r.Newest)
		return newest.Name
	}
	if r.stage.Criteria == SecondNewest {
		byAge = slices.DeleteFunc(slices.Clone(byAge), func(v Version) bool { return v.Name == r.Newest })
	}
	if len(byAge) == 0 || r.meansEarlierRelease(byAge) {
		return ""
	}

	// Like Clouddriver, order versions of the same size by name.
	bySize := func(a, b Version) int {
		return cmp.Or(cmp.Compare(a.Replicas, b.Replicas), cmp.Compare(a.Name, b.Name))
	}
	switch r.stage.Criteria {
	case Oldest:
		return byAge[0].Name
	case Smallest:
		return slices.MinFunc(byAge, bySize).Name
	case Largest:
		return slices.MaxFunc(byAge, bySize).Name
	}
	return byAge[len(byAge)-1].Name
}

// meansEarlierRelease reports whether a member has only the newest version, as a new member does, while the stage shows
// an earlier one. That version is the member's oldest and smallest too, but the stage does not mean it.
func (r *Resolution) meansEarlierRelease(versions []Version) bool {
	hasOnlyNewest := len(versions) == 1 && versions[0].Name == r.Newest
	if !hasOnlyNewest || r.Shown == r.Newest {
		return false
	}
	needsServingVersion := r.stage.Criteria == Largest && !r.Retires
	return !needsServingVersion
}

// requireRunningVersion refuses the members that would lose their last running version, unless all members would.
func (r *Resolution) requireRunningVersion(isRunning func(Version) bool) {
	if !r.stage.stopsTarget() {
		return
	}

	var losing []string
	isKeptAnywhere := false
	for member, versions := range r.members {
		running := slices.DeleteFunc(slices.Clone(versions), func(v Version) bool { return !isRunning(v) })
		losesLast := len(running) == 1 && running[0].Name == r.Targets[member]
		if losesLast {
			losing = append(losing, member)
		} else if len(running) > 0 {
			isKeptAnywhere = true
		}
	}
	if !isKeptAnywhere {
		return
	}
	for _, member := range losing {
		r.Refusals[member] = fmt.Sprintf("%s %s is the last running version here, while other members keep one; %s",
			r.stage.Shown.Kind, r.Targets[member], deployAgain)
	}
}

// NeedsPreviousVersion reports whether the stage puts the previous release into service, as an undo does.
func (r *Resolution) NeedsPreviousVersion() bool {
	return r.stage.Criteria == SecondNewest && !r.Retires
}

// requireOnePreviousVersion refuses the members that would run another previous release than the stage shows.
func (r *Resolution) requireOnePreviousVersion() {
	if !r.NeedsPreviousVersion() {
		return
	}
	for member := range r.members {
		if name := r.Targets[member]; name != "" && name != r.Shown {
			r.Refusals[member] = fmt.Sprintf("the second newest version is %s here, but the stage shows %s; "+
				"select the version by name, or deploy the version that you want", name, r.Shown)
		}
	}
}
