package deploy

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/english"
)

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
