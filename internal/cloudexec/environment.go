package cloudexec

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
)

// Environment holds the variables that a kubeconfig gives to the command that it names (exec.env).
// They lie over the process's, as they do for the command. Where programs know one thing by several names
// (AWS_REGION, AWS_DEFAULT_REGION), any of them in the kubeconfig wins over all of the process's: the
// process's are the agent's own, and one agent has many clusters.
type Environment map[string]string

// Has tells whether one of the variables is set here, and not empty.
func (e Environment) Has(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return e[name] != "" })
}

// Digest tells environments apart without keeping what is in them.
func (e Environment) Digest() [sha256.Size]byte {
	var all []byte
	for _, name := range slices.Sorted(maps.Keys(e)) {
		all = fmt.Appendf(all, "%q=%q\n", name, e[name])
	}
	return sha256.Sum256(all)
}

// Process reads a variable of the process that stands for the command; "": it has none.
type EnvLookup func(name string) string

// Variable returns the first of the variables that has a value: the kubeconfig's, else the process's. An empty one
// in the kubeconfig hides the process's of the same name. process may be nil.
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
