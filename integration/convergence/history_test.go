package convergence

import (
	"slices"
)

// route is how a change reached a cluster.
type route int

const (
	groupRoute route = iota
	// otherRoute is another group or a single account.
	otherRoute
	syncRoute
)

// record is a change through Fairlead, with the states that the oracle read around it.
type record struct {
	change

	route route
	// id is empty if the sequence does not roll the change back.
	id            string
	step          int
	clusters      []int
	before, after snapshot
	// isIncomplete is true if the rollout stopped, or if its rollback was refused.
	isIncomplete bool
	// restored lists the clusters in which the change was rolled back.
	restored []int
}

func (r *record) touches(n int, k kind) bool {
	return r.stated[k] != nil && slices.Contains(r.clusters, n)
}

// history lists the changes that were not completely rolled back, oldest first.
type history []*record

func (h history) without(r *record) history {
	return slices.DeleteFunc(h, func(other *record) bool { return other == r })
}

func (h history) after(r *record) history { return h[slices.Index(h, r)+1:] }

// hasIncompleteBefore reports whether cluster n has an incomplete change from before r to one of the same resources.
func (h history) hasIncompleteBefore(r *record, n int) bool {
	for _, earlier := range h[:slices.Index(h, r)] {
		for k := range r.stated {
			if earlier.isIncomplete && earlier.touches(n, k) && !slices.Contains(earlier.restored, n) {
				return true
			}
		}
	}
	return false
}

// desiredState is what a group states about a resource.
type desiredState struct {
	// stated is nil if the resource was never deployed or was deleted, or if isUnknown is true.
	stated fields
	source *record
	// isUnknown is true after an incomplete rollout, or a patch that a sync cannot repeat.
	isUnknown bool
	// patched has the values that patches and scales have set, and that no later manifest has stated.
	patched fields
	// unrepeatable has those of the values that a sync may refuse to copy.
	unrepeatable fields
}

func (h history) desired(k kind) (d desiredState) {
	for _, r := range h {
		switch {
		case r.route != groupRoute || r.stated[k] == nil:
		case r.isIncomplete:
			d = d.unknown()
		case r.verb == deleteVerb:
			d = desiredState{}
		case r.verb == patchVerb:
			d = d.afterPatch(r, k)
		case r.verb == deployVerb:
			d = d.afterDeploy(r, k)
		case r.verb == scaleVerb:
			d = d.with(r.stated[k])
		}
	}
	return d
}

func (d desiredState) hasUnrepeatableAddition() bool {
	return d.unrepeatable[addedLabelPath] != "" || d.unrepeatable[addedVariablePath+".value"] != ""
}

func (d desiredState) unknown() desiredState {
	return desiredState{isUnknown: true, patched: d.patched, unrepeatable: d.unrepeatable}
}

// with returns the state after a patch or a scale that sets the values.
func (d desiredState) with(values fields) desiredState {
	d.patched = merged(d.patched, values)
	if d.stated == nil {
		d.unrepeatable = merged(d.unrepeatable, values)
	} else {
		d.stated = merged(d.stated, values)
	}
	return d
}

func (d desiredState) afterPatch(r *record, k kind) desiredState {
	if d.stated == nil || r.addsToServerSideApply {
		return d.unknown().with(r.stated[k])
	}
	return d.with(r.expected(k, d.stated))
}

// afterDeploy returns the manifest of a deploy with the patched values that a member still has.
func (d desiredState) afterDeploy(r *record, k kind) desiredState {
	next := desiredState{source: r, patched: fields{}, unrepeatable: fields{}}
	for path, value := range d.patched {
		isDefault := path == replicasPath && value == "1"
		isKept := slices.ContainsFunc(r.clusters, func(n int) bool { return r.after[n][k][path] == value })
		if r.stated[k][path] != "" || isDefault || !isKept {
			continue
		}
		next.patched[path] = value
		if d.unrepeatable[path] != "" {
			next.unrepeatable[path] = value
		}
	}
	if len(next.unrepeatable) > 0 {
		return next.unknown()
	}
	next.stated = merged(r.stated[k], next.patched)
	return next
}

// hasReceived reports whether cluster n got a resource of r, from r itself or from a sync.
func (h history) hasReceived(r *record, n int, k kind) bool {
	return r.touches(n, k) || slices.ContainsFunc(h.after(r), func(later *record) bool {
		return later.route == syncRoute && later.touches(n, k)
	})
}

// endsWithDelete reports whether the newest change of a resource in cluster n is a delete.
func (h history) endsWithDelete(n int, k kind) bool {
	for _, r := range slices.Backward(h) {
		if r.touches(n, k) {
			return r.verb == deleteVerb
		}
	}
	return false
}

// lastDeploy returns the newest deploy or sync of a resource in cluster n, or nil.
func (h history) lastDeploy(n int, k kind) *record {
	for _, r := range slices.Backward(h) {
		if r.verb == deployVerb && r.touches(n, k) {
			return r
		}
	}
	return nil
}
