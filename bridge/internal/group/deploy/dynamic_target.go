package deploy

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/dynamictarget"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// This file resolves a stage's dynamic target before the plugin plans the stage. The plugin returns the resolution
// with its plans, and the rollout records it.

type memberTargets = map[string]*clouddriverv1.RolloutResponse_Target

// parseDynamicTarget returns the stage that a request describes.
func parseDynamicTarget(action history.Action, m *clouddriverv1.RolloutRequest_DynamicTarget) (dynamictarget.Stage,
	error) {
	kind, name, _ := strings.Cut(m.GetManifestName(), " ")
	stage := dynamictarget.Stage{Action: action, Criteria: dynamictarget.Criteria(m.GetCriteria()),
		Shown:   kube.Ref{Kind: kind, Namespace: m.GetLocation(), Name: name},
		Cluster: m.GetCluster(), Application: m.GetApplication()}
	if action == history.Scale {
		replicas, err := strconv.ParseFloat(strings.TrimSpace(m.GetReplicas()), 64) // An expression can yield 2.0.
		if err != nil {
			return stage, fmt.Errorf("invalid replicas %q: set a whole number", m.GetReplicas())
		}
		stage.Replicas = int64(replicas)
	}
	return stage, stage.Validate()
}

// setSelection stores the resolution that the plugin has returned, if any.
func (r *rolloutRequest) setSelection(resolution string) error {
	if resolution == "" {
		return nil
	}
	if err := json.Unmarshal([]byte(resolution), &r.selection); err != nil {
		return errors.New("invalid rollout plan: the resolution of the dynamic target is damaged")
	}
	return nil
}

// resolveDynamicTarget returns the request for the first plans, with each member's target. allMembers includes the
// members that an earlier stage has excluded.
func (d *Deployer) resolveDynamicTarget(ctx context.Context, r *rolloutRequest, stage dynamictarget.Stage,
	allMembers []string) (*clouddriverv1.RolloutResponse_PlanRequest, error) {
	unfinished, err := d.Journal.FindUnfinished(ctx, r.Spec.Name, allMembers, stage.Key())
	if err != nil {
		return nil, err
	}
	var earlier *history.Selection
	if unfinished != nil {
		earlier = unfinished.Selection
	}

	versions, targets := d.listVersions(ctx, r, stage)
	resolution := stage.Resolve(versions, earlier)
	if err := d.refuseWithdrawnVersion(ctx, r, stage, resolution); err != nil {
		return nil, err
	}
	for name := range versions {
		target := &clouddriverv1.RolloutResponse_Target{Error: resolution.Refusals[name]}
		if version := resolution.Targets[name]; version != "" && target.GetError() == "" {
			target.ManifestName = stage.Shown.Kind + " " + version
		}
		targets[name] = target
	}

	if resolution.IsRerun {
		r.warn(fmt.Sprintf("this run finishes %s, so each member keeps the target that it had then",
			unfinished.Description))
	}
	r.reportOtherTargets(stage, targets)
	encoded, err := json.Marshal(resolution.Selection)
	if err != nil {
		return nil, err
	}
	return &clouddriverv1.RolloutResponse_PlanRequest{Members: r.Members, Wave: 1, Targets: targets,
		Resolution: string(encoded)}, ctx.Err()
}

// listVersions returns the versions in each member, and the errors of the members that cannot be read.
func (d *Deployer) listVersions(ctx context.Context, r *rolloutRequest,
	stage dynamictarget.Stage) (map[string][]dynamictarget.Version, memberTargets) {
	client := d.Pool.Client(r.Spec.Name).BeforeFirstWave(r.Spec)
	lists := make([][]dynamictarget.Version, len(r.Members))
	results := make([]member.Result, len(r.Members))
	member.ForEach(r.Members, func(i int, name string) {
		lists[i], results[i] = readVersions(ctx, client, name, stage)
	})

	versions, failures := map[string][]dynamictarget.Version{}, memberTargets{}
	for i, name := range r.Members {
		if results[i].OK() {
			versions[name] = lists[i]
			continue
		}
		failures[name] = &clouddriverv1.RolloutResponse_Target{Disconnected: results[i].IsDisconnected(),
			Error: "cannot list the versions of " + stage.Cluster + ": " + results[i].ToProblem(nil, false).Reason}
	}
	return versions, failures
}

// readVersions reads the versions in one member, and whether their Services select them.
func readVersions(ctx context.Context, client member.Client, account string,
	stage dynamictarget.Stage) (versions []dynamictarget.Version, result member.Result) {
	namespace := stage.Shown.Namespace
	result = client.VisitObjects(ctx, account, namespace, rollback.Query{Kind: stage.Shown.Kind}, func(o kube.Object) {
		if version, found := stage.VersionOf(o); found {
			versions = append(versions, version)
		}
	})
	if !result.OK() {
		return nil, result
	}

	services := map[string]kube.Object{}
	for i := range versions {
		for _, name := range versions[i].Services {
			if _, isRead := services[name]; isRead {
				continue
			}
			service, read := client.Get(ctx, account, kube.Ref{Kind: "service", Namespace: namespace, Name: name})
			if !read.OK() {
				return nil, read
			}
			services[name] = service
		}
		versions[i].CheckTraffic(services)
	}
	return versions, result
}

// refuseWithdrawnVersion keeps a stage from returning the members to a version whose deploy has not succeeded, or
// to different releases with the same name.
func (d *Deployer) refuseWithdrawnVersion(ctx context.Context, r *rolloutRequest, stage dynamictarget.Stage,
	resolution *dynamictarget.Resolution) error {
	if !resolution.NeedsPreviousVersion() {
		return nil
	}
	ref := stage.Shown
	ref.Name = resolution.Shown
	timeline, err := d.Journal.LoadTimeline(ctx, r.Spec.Name, r.Members, ref)
	if err != nil {
		return err
	}

	const advice = "select the version by name, or deploy the version that you want"
	withdrawn := timeline.FindWithdrawnDeploy()
	otherReleases := timeline.FindOtherReleases()
	for name, version := range resolution.Targets {
		if version != ref.Name {
			continue
		}
		if withdrawn != nil {
			resolution.Refusals[name] = fmt.Sprintf("the second newest version is from %s, which has failed or was "+
				"rolled back; %s", withdrawn.Description, advice)
		} else if source := otherReleases[name]; source != nil {
			resolution.Refusals[name] = fmt.Sprintf("%s is another release here than in the group, from %s; %s", version,
				source.Description, advice)
		}
	}
	return nil
}

// reportOtherTargets warns about each target other than the one that the stage shows.
func (r *rolloutRequest) reportOtherTargets(stage dynamictarget.Stage, targets memberTargets) {
	membersByTarget := map[string][]string{}
	for _, name := range r.Members {
		target := targets[name]
		isShown := target.GetManifestName() == stage.Shown.Kind+" "+stage.Shown.Name
		if target.GetError() == "" && !isShown {
			membersByTarget[target.GetManifestName()] = append(membersByTarget[target.GetManifestName()], name)
		}
	}

	for _, manifestName := range slices.Sorted(maps.Keys(membersByTarget)) {
		predicate := "is " + manifestName
		if manifestName == "" {
			predicate = "does not exist"
		}
		r.warn(fmt.Sprintf("the %s version %s in %s", stage.Criteria, predicate,
			rollout.FormatNames(membersByTarget[manifestName])))
	}
}
