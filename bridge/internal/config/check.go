package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/internal/spelling"
	"github.com/fairlead/fairlead/proto/cats"
)

// unsetError says that a key which every bridge needs has no value.
type unsetError struct{ path, fix string }

func (e unsetError) Error() string {
	return fmt.Sprintf("%s: required setting is missing; %s (or set %s)", e.path, e.fix, find(e.path).Environment())
}

// Verdict is what Check finds in a file.
type Verdict struct {
	// Problems keep a bridge from starting with it.
	Problems []error
	// Unset are the variables that a bridge needs beside it. Installs set them in the bridge's container.
	Unset []string
	// Doubts are settings that a bridge takes, and that are probably not what was meant.
	Doubts []string
}

// Check looks at a file where no bridge runs, and so without the variables of a bridge's container.
func Check(file string, environment func(string) (string, bool)) (v Verdict) {
	content, err := content(file, environment)
	if err != nil {
		return Verdict{Problems: []error{err}}
	}
	_, err = parse(file, content, environment, func(c *Config) []error {
		v.Doubts = c.Doubts()
		return slices.DeleteFunc(c.validate(), func(problem error) bool {
			unset, is := errors.AsType[unsetError](problem)
			if is {
				v.Unset = append(v.Unset, find(unset.path).Environment())
			}
			return is
		})
	})
	if all, several := err.(interface{ Unwrap() []error }); several { // parse joins them
		v.Problems = all.Unwrap()
	}
	return v
}

// Doubts names kinds of cache.policies that look like misspelt ones. They are not refused, because only a cluster knows
// which kinds it has.
func (c *Config) Doubts() (doubts []string) {
	var known []string
	for _, t := range cats.NativeTypes() {
		known = append(known, string(t))
	}
	for i, p := range c.Cache.Policies {
		kinds := slices.Concat(p.Kinds, p.OmitKinds)
		for _, limited := range p.CachingPolicies {
			kinds = append(kinds, limited.KubernetesKind)
		}
		for _, kind := range kinds {
			// Agents take plurals, as kubectl does.
			if strings.Contains(kind, ".") || strings.HasSuffix(kind, "s") || cats.ParseType(kind).Native() {
				continue
			}
			if meant := spelling.Nearest(kind, known, min(len(kind)/2, 3)); meant != "" {
				doubts = append(doubts, fmt.Sprintf(
					"cache.policies[%d]: Clouddriver has no kind %q; did you mean %s?", i, kind, meant))
			}
		}
	}
	return doubts
}
