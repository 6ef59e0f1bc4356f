// Package brisk has kubectl start in half the processor time, for suites that start it thousands of times. What kubectl
// does and says stays the same: only the loading of translations, which have no other words for English, and the
// collection of garbage that a short process does not need are left out.
//
// It works by being initialised before kubectl's commands, which ask for translations when they are. Go initialises
// packages in the order of their paths, those that others need first; TestKubectlSaysTheSameWithoutTranslations holds
// it to that.
package brisk

import (
	"runtime/debug"

	"k8s.io/kubectl/pkg/util/i18n"
)

// wanted is set by the linker where tests are to have it. Benchmarks compare with kubectl as people have it.
var wanted string

// memoryBytes is from where on garbage is collected all the same.
const memoryLimit = 256 << 20

func init() {
	if wanted == "" {
		return
	}
	debug.SetGCPercent(-1)
	debug.SetMemoryLimit(memoryLimit)
	if err := i18n.SetLoadTranslationsFunc(func() error { return nil }); err != nil {
		panic(err) // kubectl's commands were there first
	}
}
