package groupspec

import (
	"fmt"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/internal/spelling"
)

// ValuesWithoutDefault returns a message for each name that only overrides set, if the name resembles a name with a
// default or if some members have no value for it. labelsByMember has the labels of every member.
func (s *Spec) ValuesWithoutDefault(labelsByMember map[string]map[string]string) (messages []string) {
	const maxTypoDistance = 2 // This is the distance from which a name is no longer suggested.
	memberCounts := map[string]int{}
	for member, labels := range labelsByMember {
		for name := range s.ValuesFor(member, labels) {
			memberCounts[name]++
		}
	}
	defaults := slices.Sorted(maps.Keys(s.Values))
	for _, name := range s.ValueNames() {
		if _, hasDefault := s.Values[name]; hasDefault {
			continue
		}
		prefix := fmt.Sprintf("overrides: value %q has no default", name)
		if similar := spelling.ClosestMatch(name, defaults, maxTypoDistance); similar != "" {
			messages = append(messages, fmt.Sprintf("%s; did you mean %q?", prefix, similar))
		} else if missing := len(labelsByMember) - memberCounts[name]; missing > 0 {
			messages = append(messages, fmt.Sprintf(
				"%s, so %d of %d members would reject a manifest that uses it; correct the name or add a default",
				prefix, missing, len(labelsByMember)))
		}
	}
	return messages
}
