package stagetest

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// This file is a fake of what Orca, Clouddriver and the plugin do for a dynamic target.

// criteria select a version.
type criteria string

const (
	newest       criteria = "newest"
	secondNewest criteria = "second_newest"
	oldest       criteria = "oldest"
	largest      criteria = "largest"
	smallest     criteria = "smallest"
)

// choose returns the name that the criteria select, or "". byAge starts with the oldest version.
func (c criteria) choose(versions cluster, byAge []string) string {
	bySize := versions.names()
	slices.SortStableFunc(bySize, func(a, b string) int { return versions[a].replicas - versions[b].replicas })
	count := len(byAge)
	switch {
	case count == 0:
		return ""
	case c == newest:
		return byAge[count-1]
	case c == oldest:
		return byAge[0]
	case c == largest:
		return bySize[count-1]
	case c == smallest:
		return bySize[0]
	case count == 1:
		return ""
	default:
		return byAge[count-2]
	}
}

// selection has the fields of a stage with a dynamic target.
type selection struct {
	criteria criteria
	// replicas is set for a Scale stage.
	replicas *int
}

// memberTarget is the dynamic target in one member. Without a name or an error, there is nothing to change.
type memberTarget struct {
	name           string
	err            error
	isDisconnected bool
}

var (
	errNoVersion      = errors.New("no version matches the criteria")
	errTargetNotFound = errors.New("the target does not exist")
)

// listVersions returns the merged list of all members.
func listVersions(p planner) ([]object, error) {
	output, err := p.read("-o json get replicaSet")
	if err != nil {
		return nil, err
	}
	var list struct{ Items []object }
	err = json.Unmarshal(output, &list)
	return list.Items, err
}

// selectTarget chooses the name that the stage shows, as Orca does.
func (t *task) selectTarget() error {
	objects, err := listVersions(planner{env: t.env})
	if err != nil {
		return err
	}
	slices.SortFunc(objects, func(a, b object) int {
		return cmp.Or(cmp.Compare(a.Metadata.CreationTimestamp, b.Metadata.CreationTimestamp),
			cmp.Compare(a.Metadata.Name, b.Metadata.Name))
	})
	versions := cluster{}
	var byAge []string
	for _, o := range objects {
		versions[o.Metadata.Name] = o.workload()
		byAge = append(byAge, o.Metadata.Name)
	}

	name := t.selection.criteria.choose(versions, byAge)
	if name == "" {
		return errNoVersion
	}
	t.sendTarget("replicaSet " + name)
	return nil
}

func (t *task) sendTarget(manifestName string) {
	t.request.DynamicTarget = &clouddriverv1.RolloutRequest_DynamicTarget{
		Criteria: string(t.selection.criteria), ManifestName: manifestName, Location: t.env.Name(),
		Cluster: versionCluster, Application: application,
	}
	if t.selection.replicas != nil {
		t.request.DynamicTarget.Replicas = strconv.Itoa(*t.selection.replicas)
	}
}

// shownTarget returns the name that the stage shows, or "".
func (t *task) shownTarget() string {
	return strings.TrimPrefix(t.request.GetDynamicTarget().GetManifestName(), "replicaSet ")
}

// receiveTargets keeps the targets that the bridge has chosen, if the request has them.
func (t *task) receiveTargets(request *clouddriverv1.RolloutResponse_PlanRequest) {
	if len(request.GetTargets()) == 0 {
		return
	}
	t.request.DynamicTarget.Resolution = request.GetResolution()
	t.targets = map[string]memberTarget{}
	for member, received := range request.GetTargets() {
		target := memberTarget{name: strings.TrimPrefix(received.GetManifestName(), "replicaSet "),
			isDisconnected: received.GetDisconnected()}
		if received.GetError() != "" {
			target.err = errors.New(received.GetError())
		}
		t.targets[member] = target
	}
}

// planTraffic returns the patch of an Enable or a Disable stage. It leaves out the patches of the pods.
func planTraffic(p planner, enables bool) ([]*command, error) {
	output, err := p.read("-o json get replicaSet " + p.target)
	if err != nil && strings.Contains(err.Error(), "not found") {
		return nil, errTargetNotFound
	}
	if err != nil {
		return nil, err
	}
	var target object
	if err := json.Unmarshal(output, &target); err != nil {
		return nil, err
	}

	const path = "/spec/template/metadata/labels/" + trafficLabel
	patch := "[]"
	if enables {
		patch = fmt.Sprintf(`[{"op":"add","path":%q,"value":"on"}]`, path)
	} else if target.workload().isEnabled {
		patch = fmt.Sprintf(`[{"op":"remove","path":%q}]`, path)
	}
	return []*command{p.command("patch replicaSet " + p.target + " --type json --patch " + patch)}, nil
}
