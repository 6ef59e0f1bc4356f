package deploy

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file has the part of the preflight that needs the results of all members.

// conclude runs when no dry run has rejected the rollout. members lists the members that take part.
func (pf *preflight) conclude(members []string) (warnings []string, err error) {
	for _, accounts := range pf.directory.FindSharedClusters(members) {
		if err := pf.checkSharedCluster(accounts); err != nil {
			return nil, reasoncode.PreflightFailed.Wrap(err)
		}
	}
	return pf.inconclusive.warnings(), nil
}

// checkSharedCluster returns an error if members of one cluster would interfere with each other. Each dry run has
// passed alone, but the second member would fail after the first one has made the change.
func (pf *preflight) checkSharedCluster(accounts []call.Account) error {
	firstWriters := map[string]string{}
	firstSteps := map[string][]plan.Step{}
	for _, account := range accounts {
		name := account.Declaration.GetName()
		stepsByKey := map[string][]plan.Step{}
		for _, step := range pf.Plans[name].Steps {
			ref := step.Ref
			ref.Namespace = cmp.Or(ref.Namespace, account.Declaration.GetDefaultNamespace())
			stepsByKey[ref.Key()] = append(stepsByKey[ref.Key()], step)
		}

		for _, key := range slices.Sorted(maps.Keys(stepsByKey)) {
			steps := stepsByKey[key]
			if firstWriters[key] == "" {
				firstWriters[key] = name
				firstSteps[key] = steps
			} else if !slices.EqualFunc(firstSteps[key], steps, isHarmlessRepeat) {
				return fmt.Errorf("%s and %s are the same cluster, and cannot both change %s; "+
					"exclude one of them from the group", firstWriters[key], name, steps[0].Ref)
			}
		}
	}
	return nil
}

// isHarmlessRepeat reports whether a step succeeds after another member has run the first step on the same object.
func isHarmlessRepeat(first, second plan.Step) bool {
	if !proto.Equal(first.Op, second.Op) {
		return false
	}
	if second.IsRoutine() {
		return true
	}
	// The dry run of a patch returns no object, so the first patch of a workload looks like someone else's change.
	patchesWorkload := plan.AsPatch(second.Op) != nil && second.Ref.IsController()
	return second.IsIdempotent() && !patchesWorkload
}

// inconclusiveSteps collects the steps whose dry runs have neither passed nor rejected the rollout.
type inconclusiveSteps struct {
	mu      sync.Mutex
	members map[string]bool
	objects map[string]bool
}

func (s *inconclusiveSteps) add(member string, ref kube.Ref) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.members == nil {
		s.members = map[string]bool{}
		s.objects = map[string]bool{}
	}
	s.members[member] = true
	s.objects[strings.TrimSpace(ref.String())] = true // A delete by selector has no name.
}

// warnings omits the messages of the clusters, because the task log is visible to users who cannot read the members.
func (s *inconclusiveSteps) warnings() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.members) == 0 {
		return nil
	}

	objects := slices.Sorted(maps.Keys(s.objects))
	return []string{fmt.Sprintf("the dry run of %s was inconclusive in %s, so only the waves test that change",
		english.AndMore(objects[0], len(objects)-1), rollout.FormatNames(slices.Sorted(maps.Keys(s.members))))}
}
