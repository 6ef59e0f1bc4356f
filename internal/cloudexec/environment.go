package cloudexec

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
)

// Environment holds the variables that a kubeconfig sets for its command (exec.env). They override the process's
// variables, as they would for the real command. Some settings have several names, such as AWS_REGION and
// AWS_DEFAULT_REGION. If the kubeconfig sets any one of the names, the process's values for all of them are ignored,
// because one agent process serves many clusters.
type Environment map[string]string

// Has reports whether any of the variables has a non-empty value.
func (e Environment) Has(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return e[name] != "" })
}

// Digest returns a hash that identifies the environment without retaining its values.
func (e Environment) Digest() [sha256.Size]byte {
	var all []byte
	for _, name := range slices.Sorted(maps.Keys(e)) {
		all = fmt.Appendf(all, "%q=%q\n", name, e[name])
	}
	return sha256.Sum256(all)
}

// EnvLookup returns an environment variable of the process that fetches the token, or "" if the variable is not set.
type EnvLookup func(name string) string

// Lookup returns the first non-empty value of the variables, from the kubeconfig or else from the process. An empty
// variable in the kubeconfig masks the process's variable of the same name. process may be nil.
func (e Environment) Lookup(process EnvLookup, names ...string) string {
	for _, name := range names {
		if e[name] != "" {
			return e[name]
		}
	}
	for _, name := range names {
		if _, masked := e[name]; masked || process == nil {
			continue
		}
		if value := process(name); value != "" {
			return value
		}
	}
	return ""
}
