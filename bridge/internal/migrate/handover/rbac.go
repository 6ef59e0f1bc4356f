package handover

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/fairlead/fairlead/internal/english"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// maxListedNames limits the names in one message.
const maxListedNames = 5

// rule is the missing access to one resource.
type rule struct {
	// first is the first missing access, which identifies the resource.
	first             access
	verbs, namespaces []string
}

func groupByResource(missing accessSet) []*rule {
	var rules []*rule
	byResource := map[string]*rule{}
	for _, a := range missing.sorted() {
		r := byResource[a.qualifiedResource()]
		if r == nil {
			r = &rule{first: a}
			byResource[a.qualifiedResource()] = r
			rules = append(rules, r)
		}
		r.verbs = union(r.verbs, []string{a.verb})
		r.namespaces = union(r.namespaces, []string{a.namespace})
	}
	return rules
}

func (r *rule) String() string {
	text := fmt.Sprintf("the agent cannot %s %s", strings.Join(r.verbs, ", "), r.first.qualifiedResource())
	if slices.Contains(r.namespaces, "") {
		return text
	}
	return text + " in " + english.List(r.namespaces, maxListedNames)
}

func isEscalation(verb string) bool { return verb == "escalate" || verb == "bind" }

// withoutUnprovenEscalation omits "escalate" and "bind" from the result of a dry run that also lacked other access.
// They make the agent an administrator, and only the next dry run shows whether it needs them.
func withoutUnprovenEscalation(denied []*linkv1.Access) []*linkv1.Access {
	others := slices.DeleteFunc(slices.Clone(denied), func(a *linkv1.Access) bool { return isEscalation(a.GetVerb()) })
	if len(others) > 0 {
		return others
	}
	return denied
}

func quoteList(values ...string) string {
	quoted := make([]string, len(values))
	for i, value := range values {
		quoted[i] = strconv.Quote(value)
	}
	return "[" + strings.Join(quoted, ", ") + "]"
}

// union returns the sorted values of both lists.
func union(a, b []string) []string {
	all := slices.Concat(a, b)
	slices.Sort(all)
	return slices.Compact(all)
}

// without returns the values of a that are not in b.
func without(a, b []string) []string {
	return slices.DeleteFunc(slices.Clone(a), func(value string) bool { return slices.Contains(b, value) })
}
