package history

import (
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
)

// Selection records what a dynamic target, such as "largest", meant in each member. The journal stores it, so JSON
// names never change.
type Selection struct {
	// Key is equal for the runs of the same stage.
	Key string `json:"key"`
	// Versions lists the names of all versions in the group, oldest first.
	Versions []string `json:"versions"`
	// Shown is the version that the first run of the stage showed, and Newest was the group's newest version then.
	Shown  string `json:"shown"`
	Newest string `json:"newest"`
	// Retires is true if the stage takes its target out of service.
	Retires bool `json:"retires,omitempty"`
	// Targets has each member that was resolved. An empty name means that the member has nothing to change.
	Targets map[string]string `json:"targets"`
}

// Rerun finds the rollout that a stage with a dynamic target finishes. A change alters what "largest" or "oldest" is,
// so resolving the target again would change a second version in the members that are already finished.
type Rerun struct {
	// Members lists the group's members. Pipeline and Stage identify the caller's stage, if there is one.
	Members         []string
	Pipeline, Stage string
	// Unfinished is the rollout to finish, or nil.
	Unfinished *Event
}

// Add adds the next older rollout of the same stage, and reports whether even older ones matter.
func (r *Rerun) Add(e *Event) bool {
	if len(e.AffectedMembers()) == 0 {
		return true // The rollout has changed nothing, or was rolled back.
	}
	isOtherStageOfPipeline := r.Pipeline != "" && e.Pipeline == r.Pipeline && e.Stage != r.Stage
	if !isOtherStageOfPipeline && r.hasWorkLeft(e) {
		r.Unfinished = e
	}
	return false
}

func (r *Rerun) hasWorkLeft(e *Event) bool {
	if !e.isStanding() {
		return true
	}
	return slices.ContainsFunc(e.State.Members, func(m rollout.Member) bool {
		isLeftBehind := m.Phase == rollout.Skipped || m.Phase == rollout.Failed
		return isLeftBehind && slices.Contains(r.Members, m.Name)
	})
}

func (t Timeline) latestDeploy() *Event {
	i := slices.IndexFunc(t.Events, func(e *Event) bool { return e.Action == Deploy && e.HasStarted })
	if i < 0 {
		return nil
	}
	return t.Events[i]
}

// FindWithdrawnDeploy returns the latest deploy of the timeline's object if it has failed or was rolled back, or nil.
func (t Timeline) FindWithdrawnDeploy() *Event {
	latest := t.latestDeploy()
	if latest == nil || latest.isStanding() {
		return nil
	}
	return latest
}

// FindOtherReleases returns, for each member whose object is another release than the latest deploy, the rollout that
// it is from. Clouddriver numbers a version from the connected members, so it can reuse a name that another member has.
func (t Timeline) FindOtherReleases() map[string]*Event {
	latest := t.latestDeploy()
	if latest == nil {
		return nil
	}
	deployed := latest.Changes(t.Object)

	others := map[string]*Event{}
	isDecided := map[string]bool{} // No older event matters in these members.
	for _, e := range t.Events {
		if e.Action != Deploy && e.Action != Sync {
			continue
		}
		for _, c := range e.Changes(t.Object) {
			if isDecided[c.Member.Name] || !c.IsInEffect() {
				continue
			}
			isDecided[c.Member.Name] = true
			if !e.StartedAt.Before(latest.StartedAt) || slices.ContainsFunc(deployed, c.isSameRelease) {
				continue
			}
			others[c.Member.Name] = e
		}
	}
	return others
}

// isSameRelease reports whether two changes have the same manifest, or have resulted in the same pod template.
func (c Change) isSameRelease(other Change) bool {
	hasSameManifest := c.hasManifestDigest() && c.Digest == other.Digest
	return hasSameManifest || isSameTemplate(c.result(), other.result())
}
