package delivery

// GapKind is how a member differs from the desired state of an object.
type GapKind int

const (
	// Missed means that the member missed a deploy or a scale, or joined after it.
	Missed GapKind = iota
	// MissedPatch and MissedDelete cannot be repaired by a sync.
	MissedPatch
	MissedDelete
	// Unknown means that the last deploy was not recorded.
	Unknown
)

// Gap is an object for which a member is not known to be current.
type Gap struct {
	Object

	Key        string
	Kind       GapKind
	Blocker    Blocker
	DeployerID string
	// WasTargeted is false if the member joined after the deploy.
	WasTargeted bool
	// WasReceived is true if the member may have had the object. If it is missing now, someone has deleted it.
	WasReceived bool
	// WrittenAt is when the group last wrote the object in the member, in Unix milliseconds, or 0.
	WrittenAt int64
	// IsUndo is true for a MissedPatch that is only an undo, and IsEarlierVersion for one of an earlier version.
	IsUndo, IsEarlierVersion bool
	// HasOtherVersion is true if the object is a version of a workload, and the member has only other versions.
	HasOtherVersion bool
}

// Gaps returns the gaps of a member, sorted by key. It omits the earlier versions of an object, except for those in the
// set inUse, which can be nil.
func (r *Record) Gaps(c Cluster, inUse map[string]bool) (gaps []Gap) {
	slot := r.findSlot(c)
	for _, key := range r.trackedKeys {
		if gap, found := r.findGap(slot, key, inUse[key]); found {
			gaps = append(gaps, gap)
		}
	}
	if len(gaps) == 0 {
		return nil
	}

	mayHaveVersionOf := r.receivedWorkloads(slot)
	for i, gap := range gaps {
		gaps[i].HasOtherVersion = !gap.WasReceived && mayHaveVersionOf[versionedName(gap.Key, r.Entries[gap.Key])]
	}
	return gaps
}

// findGap returns the gap of a member for one object, and reports whether there is one.
func (r *Record) findGap(slot int, key string, isInUse bool) (Gap, bool) {
	e := r.validEntry(key)
	isStranded := e.has(slot, stranded)
	if e.isCurrent(slot) && !isStranded {
		return Gap{}, false
	}

	o, exists := r.objects[key]
	isAbsent := !exists || e.isAbsent()
	gap := Gap{Object: o, Key: key, WasTargeted: e.has(slot, targeted), WasReceived: e.has(slot, received)}
	switch {
	case isStranded && isAbsent:
		gap.Kind = MissedDelete
		gap.DeployedAt = e.DeployedAt
	case isStranded:
		gap.Kind = MissedPatch
		gap.IsUndo = e.MissedUndo[slot]
		gap.IsEarlierVersion = r.isEarlierVersion(key)
	case isAbsent:
		return Gap{}, false
	case r.isEarlierVersion(key) && !isInUse:
		return Gap{}, false
	case e.isUnknown(slot):
		gap.Kind = Unknown
	default:
		gap.Kind = Missed
		gap.Blocker = r.syncBlocker(e, slot)
		gap.WrittenAt = e.writtenAt(slot)
		if !e.HasSeveralAuthors {
			gap.DeployerID = e.DeployerID
		}
	}

	// A sync applies only the newest version, even if its rollout has not succeeded.
	if r.newerVersions[key] == attemptedVersion && !isInUse {
		gap.IsOutdated = true
	}
	return gap, true
}
