package syncer

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/group/desired"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/delivery"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
)

// Monitor finds the members that are behind. It reads only the database: two queries, the changed records, and
// the objects of those records that wait for an automatic sync.
type Monitor struct {
	desiredState *desired.State
	guard        *registry.Guard
	pool         *member.Pool
	gauge        *prometheus.GaugeVec
	// records maps the name of a group to its *cachedRecord.
	records sync.Map
}

// cachedRecord is shared, so its record must not be modified.
type cachedRecord struct {
	*delivery.Record

	revision string
	// current is a set of members that have no gaps in this revision. It is replaced instead of modified.
	current atomic.Pointer[map[delivery.Cluster]bool]
	// releases maps the key of an object that a waiting member has missed to its storedRelease.
	releases sync.Map
}

// GroupStatus lists the members of a group that are not known to be current.
type GroupStatus struct {
	Lags []Lag
	// MissedBy lists the members that are known to be behind, by object.
	MissedBy map[ObjectVersion][]string
	// RepairedStages has the rollout IDs of the failed verification stages whose Jobs all members have passed in syncs.
	RepairedStages []string

	lease delivery.SyncLease
	// isDue is true if a member can be synced automatically once no rollout is running.
	isDue bool
}

// ObjectVersion identifies one stored manifest of a group.
type ObjectVersion struct {
	Key        string
	DeployedAt int64
}

// NewMonitor returns a Monitor. Its gauge is updated by AutoSyncer.Run.
func NewMonitor(state *desired.State, guard *registry.Guard, pool *member.Pool,
	metrics prometheus.Registerer) *Monitor {
	gauge := prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Namespace: "fairlead", Subsystem: "bridge", Name: "group_members_behind",
		Help: "Members of all groups that are not known to have their group's desired state, by state: behind, or unknown.",
	}, []string{"state"})
	metrics.MustRegister(gauge)
	m := &Monitor{desiredState: state, guard: guard, pool: pool, gauge: gauge}
	m.setGauge(nil)
	return m
}

// Check returns the status of each visible group that has a desired state.
func (m *Monitor) Check(ctx context.Context, visible registry.Visibility) (map[string]GroupStatus, error) {
	statuses := map[string]GroupStatus{}
	specs := m.guard.Directory.Specs()
	if len(specs) == 0 {
		return statuses, nil
	}

	// List the accounts first, so that they cannot include a hidden member that joined after the visibility check.
	all, complete := m.guard.Directory.Accounts.List()
	if !complete {
		return nil, errors.New("the bridge has not loaded all accounts yet")
	}
	var isVisible map[string]bool
	if visible.IsLimited() {
		isVisible = m.guard.Directory.Visibilities(visible.Includes)
	}

	ctx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	revisions, err := m.desiredState.GroupDeliveryRevisions(ctx)
	if err != nil {
		return nil, err
	}
	restoredAt, err := m.desiredState.RestoredAt(ctx)
	if err != nil {
		return nil, err
	}
	// Load all records, because a hidden group can also bring a member up to date.
	records, err := m.loadRecords(ctx, specs, revisions)
	if err != nil {
		return nil, err
	}

	for _, spec := range specs {
		isHidden := visible.IsLimited() && !isVisible[spec.Name]
		if records[spec.Name] == nil || isHidden {
			continue
		}
		members := registry.MembersOf(&spec, all)
		statuses[spec.Name] = m.newAdvisor(&spec, restoredAt).checkGroup(ctx, records, members)
	}
	return statuses, nil
}

// loadRecords returns the record of each group that has one, and removes the others from the cache.
func (m *Monitor) loadRecords(ctx context.Context, specs []groupspec.Spec,
	revisions map[string]string) (map[string]*cachedRecord, error) {
	for name := range m.records.Range {
		if group, _ := name.(string); revisions[group] == "" {
			m.records.Delete(name)
		}
	}

	records := map[string]*cachedRecord{}
	for _, spec := range specs {
		if revisions[spec.Name] == "" {
			continue
		}
		record, err := m.loadRecord(ctx, spec.Name, revisions[spec.Name])
		if err != nil {
			return nil, err
		}
		records[spec.Name] = record
	}
	return records, nil
}

func (m *Monitor) loadRecord(ctx context.Context, group, revision string) (*cachedRecord, error) {
	value, _ := m.records.Load(group)
	if cached, found := value.(*cachedRecord); found && cached.revision == revision {
		return cached, nil
	}
	record, err := m.desiredState.LoadDeliveries(ctx, group)
	if err != nil {
		return nil, err
	}
	cached := &cachedRecord{Record: record, revision: revision}
	cached.current.Store(&map[delivery.Cluster]bool{})
	m.records.Store(group, cached)
	return cached, nil
}

func (a advisor) checkGroup(ctx context.Context, records map[string]*cachedRecord, members []call.Account) GroupStatus {
	record := records[a.spec.Name]
	status := GroupStatus{lease: record.Lease, MissedBy: map[ObjectVersion][]string{}}
	isFromBackup := record.HasRestoredObject(a.restoredAt)
	wasCurrent := *record.current.Load()
	isCurrent := make(map[delivery.Cluster]bool, len(members))
	for _, account := range members {
		var gaps []delivery.Gap
		cluster := desired.ClusterOf(account)
		if !wasCurrent[cluster] {
			gaps = record.Gaps(cluster, nil)
		}
		isCurrent[cluster] = len(gaps) == 0

		gaps = withoutReplaced(gaps, cluster, record, records)
		if len(gaps) > 0 {
			lag, isDue := a.explain(ctx, record, account, gaps)
			status.addMember(cluster.Name, gaps, lag, isDue)
		} else if isFromBackup {
			status.Lags = addLag(status.Lags, a.explainRestore(), cluster.Name)
		}
	}
	record.current.Store(&isCurrent)

	for _, stage := range record.FailedStages {
		if isRepaired(stage, record.Record, members) {
			status.RepairedStages = append(status.RepairedStages, stage.RolloutID)
		}
	}
	return status
}

// addMember adds a member that has gaps.
func (s *GroupStatus) addMember(name string, gaps []delivery.Gap, lag Lag, isDue bool) {
	for _, gap := range gaps {
		if gap.Kind != delivery.Unknown {
			version := ObjectVersion{gap.Key, gap.DeployedAt}
			s.MissedBy[version] = append(s.MissedBy[version], name)
		}
	}
	s.Lags = addLag(s.Lags, lag, name)
	if isDue {
		s.isDue = true
	}
}

// isRepaired reports whether every member is current for the version that a failed stage has tested.
func isRepaired(stage delivery.FailedStage, r *delivery.Record, members []call.Account) bool {
	return stage.Key != "" && !slices.ContainsFunc(members, func(m call.Account) bool {
		return r.ReceivedVersion(desired.ClusterOf(m), stage.Key).DeployedAt != stage.DeployedAt
	})
}

func (m *Monitor) setGauge(statuses map[string]GroupStatus) {
	var behind, unknown int
	for _, status := range statuses {
		for _, lag := range status.Lags {
			if lag.IsUnknown {
				unknown += len(lag.Accounts)
			} else {
				behind += len(lag.Accounts)
			}
		}
	}
	m.gauge.WithLabelValues("behind").Set(float64(behind))
	m.gauge.WithLabelValues("unknown").Set(float64(unknown))
}
