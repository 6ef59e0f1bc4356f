package console

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"connectrpc.com/connect"
	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rolloutview"
	"github.com/fairlead/fairlead/internal/humantime"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// maxGroupRollouts limits the rollouts that a group's page lists.
const maxGroupRollouts = 5

// groupsPage is the template data for the group list.
type groupsPage struct {
	Groups []groupSummary
	// CircuitBreakerReason explains why the circuit breaker blocks changes to all groups. It is empty if changes are
	// allowed.
	CircuitBreakerReason string
	// CanCreate is true if the user is allowed to create groups.
	CanCreate bool
	// HealthWarnings explain why the current problems of some members may be unknown.
	HealthWarnings []string
}

// groupSummary is the template data that every view of a group needs.
type groupSummary struct {
	*adminv1.Group

	MemberCount int
	// Disconnected names the members that no agent serves.
	Disconnected []string
	// WithFailingApps names the members that have a failed or degraded application now.
	WithFailingApps []string
	// LastRollout has only the members that failed. It is nil if the group has no recent rollout.
	LastRollout *rolloutSummary
}

func summarizeGroup(g *adminv1.Group, health memberHealth) groupSummary {
	s := groupSummary{Group: g}
	for _, wave := range g.GetWaves() {
		s.MemberCount += len(wave.GetAccounts())
		for _, name := range wave.GetAccounts() {
			if health.withFailingApps[name] {
				s.WithFailingApps = append(s.WithFailingApps, name)
			}
			if health.disconnected[name] {
				s.Disconnected = append(s.Disconnected, name)
			}
		}
	}
	if last := g.GetLast(); last != nil {
		r := &adminv1.Rollout{Id: last.GetId(), Verb: last.GetVerb(), Target: last.GetTarget(), User: last.GetUser(),
			Started: last.GetBegan(), State: last.GetState(), Reason: last.GetReason(),
			ReasonCode: last.GetReasonCode()}
		if last.GetRollbackState() != "" {
			r.Rollback = &adminv1.Rollback{State: last.GetRollbackState(), Summary: last.GetRollback()}
		}
		for _, name := range slices.Sorted(maps.Keys(last.GetAccounts())) {
			if reason := last.GetAccounts()[name]; reason != "" {
				r.WithoutWave = append(r.WithoutWave,
					&adminv1.Rollout_Member{Account: name, State: string(rollout.Failed), Reason: reason})
			}
		}
		s.LastRollout = new(summarizeRollout(r))
	}
	return s
}

func (c *Console) handleGroups(req *pageRequest) error {
	r, err := c.api.ListGroups(req.Context(), &adminv1.ListGroupsRequest{})
	if err != nil {
		return err
	}
	health := c.loadMemberHealth(req.Context())
	p := groupsPage{CircuitBreakerReason: r.GetStopped(), CanCreate: canEditGroups(req),
		HealthWarnings: health.warnings}
	for _, g := range r.GetGroups() {
		p.Groups = append(p.Groups, summarizeGroup(g, health))
	}
	return c.render(req, http.StatusOK, "groups", page{Title: "Groups", ActiveTab: "groups", Body: p})
}

// groupPage is the template data for a group.
type groupPage struct {
	groupSummary

	CircuitBreakerReason string
	Settings             groupspec.Definition
	YAML                 string
	// Steps has the members of each wave, with their current problems or their states in the last rollout. Counts
	// counts these states.
	Steps  []rolloutStep
	Counts []markCount
	// History is empty if HistoryError is set. The rest of the page works without the database.
	History      rolloutTable
	HistoryError string
	HistoryURL   string
	// HealthWarnings explain why the current problems of some members may be unknown.
	HealthWarnings []string
}

func (c *Console) handleGroup(req *pageRequest) error {
	r, err := c.api.ListGroups(req.Context(), &adminv1.ListGroupsRequest{})
	if err != nil {
		return err
	}
	name := req.PathValue("name")
	i := slices.IndexFunc(r.GetGroups(), func(g *adminv1.Group) bool { return g.GetName() == name })
	if i < 0 {
		return connect.NewError(connect.CodeNotFound, fmt.Errorf("group %q not found", name))
	}
	health := c.loadMemberHealth(req.Context())
	p := groupPage{groupSummary: summarizeGroup(r.GetGroups()[i], health), HealthWarnings: health.warnings,
		CircuitBreakerReason: r.GetStopped(), HistoryURL: rolloutsURL(name, "", "")}
	if err := p.setDefinition(); err != nil {
		return fmt.Errorf("cannot read the definition of group %q: %w", name, err)
	}
	var last *adminv1.Rollout
	history, err := c.api.ListRollouts(req.Context(),
		&adminv1.ListRolloutsRequest{Group: name, Limit: maxGroupRollouts})
	if err != nil {
		p.HistoryError = errorMessage(err)
	} else if rollouts := history.GetRollouts(); len(rollouts) > 0 {
		p.History.Rows, last = summarizeRollouts(rollouts), rollouts[0]
	}
	p.setMembers(last, health)
	if !c.opts.Polling && !canViewAllMembers(req.user, p.Group) {
		p.HealthWarnings = append(p.HealthWarnings, "Application health covers only the accounts that you manage.")
	}
	return c.render(req, http.StatusOK, "group", page{Title: name, ActiveTab: "groups", Body: p})
}

// canViewAllMembers reports whether the user may see the applications of every member.
func canViewAllMembers(user identity.Identity, g *adminv1.Group) bool {
	for _, wave := range g.GetWaves() {
		for _, name := range wave.GetAccounts() {
			if user.Role == identity.RoleAccountManager && !user.Allows(name) {
				return false
			}
		}
	}
	return true
}

func (p *groupPage) setDefinition() error {
	if err := json.Unmarshal([]byte(p.GetEffectiveDefinition()), &p.Settings); err != nil {
		return err
	}
	text, err := yaml.Marshal(groupspec.FileSettings(p.GetEffectiveDefinition()))
	p.YAML = string(text)
	return err
}

// setMembers builds a band for each wave. last is the group's newest rollout, or nil.
func (p *groupPage) setMembers(last *adminv1.Rollout, health memberHealth) {
	absent := stateMark{shapeWaiting, "Not in the last rollout"}
	if last == nil {
		absent.Label = "No rollout data"
	}
	lastMarks, marks := latestMarks(last), map[string]stateMark{}
	for i, wave := range p.GetWaves() {
		step := rolloutStep{ID: waveStepID(i), Title: fmt.Sprint("Wave ", i+1),
			Summary: pluralize(len(wave.GetAccounts()), "cluster")}
		var cells []clusterCell
		for _, name := range wave.GetAccounts() {
			marks[name] = health.currentMark(name, cmp.Or(lastMarks[name], absent))
			cells = append(cells, clusterCell{stateMark: marks[name], Name: name, URL: pagePath("accounts", name)})
		}
		step.Cells = newCellList("Clusters in "+strings.ToLower(step.Title), cells)
		step.Cells.InPlace = false
		settings := describeConcurrency(wave.GetMaxConcurrent(), len(cells))
		if soak := rolloutview.Milliseconds(wave.GetSoakMs()); soak > 0 {
			settings = append(settings, "soak "+humantime.Format(soak))
		}
		step.Settings = strings.Join(settings, " · ")
		p.Steps = append(p.Steps, step)
	}
	if last != nil {
		p.Counts = countMarks(marks)
	}
}

// DefaultReadinessTimeouts describes the readiness timeouts of a group that does not set them.
func (groupPage) DefaultReadinessTimeouts() string {
	spec := groupspec.Default()
	return fmt.Sprintf("%s (%s in the last wave)", humantime.Format(spec.ReadinessTimeout),
		humantime.Format(spec.LastWaveReadinessTimeout))
}
