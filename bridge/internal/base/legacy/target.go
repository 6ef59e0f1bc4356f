package legacy

import "strings"

// TargetNameSQL is the name in the target of a rollout of release 0.2.0.
const TargetNameSQL = `SUBSTRING(target FROM POSITION(' ' IN target) + 1)`

// ParseTarget returns the object in the target of an operation or a rollout that 0.4.0 or an earlier release stored.
// A target has the form "[NAMESPACE/]KIND NAME[ and N more]" or "[NAMESPACE/]KIND -l SELECTOR", and the kind of a
// manifest has no API group. The name is empty for a selector.
func ParseTarget(target string) (kind, namespace, name string) {
	kind, name, _ = strings.Cut(target, " ")
	if name, _, _ = strings.Cut(name, " "); name == "-l" {
		name = ""
	}
	if before, after, found := strings.Cut(kind, "/"); found {
		namespace, kind = before, after
	}
	return kind, namespace, name
}
