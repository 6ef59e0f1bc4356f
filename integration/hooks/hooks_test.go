// Package hooks checks the plugin against the jars of each provided Clouddriver, without starting one.
package hooks

import (
	"testing"

	"github.com/fairlead/fairlead/testenv"
)

func TestHooks_ResolveInClouddriver(t *testing.T) {
	for _, release := range testenv.ProvidedReleases(t) {
		t.Run(release, func(t *testing.T) {
			for _, hook := range testenv.BrokenHooks(t, release) {
				t.Error(hook)
			}
		})
	}
}
