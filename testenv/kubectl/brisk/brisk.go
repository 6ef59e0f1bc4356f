// Package brisk halves the CPU time that kubectl needs to start, for suites that run it thousands of times. kubectl's
// behavior and output are unchanged. The package only skips loading translations, which do not change English messages,
// and garbage collection, which a short-lived process does not need.
//
// It must be initialized before kubectl's command packages, which load translations during their initialization. Go
// initializes packages in import path order, dependencies first. TestFastKubectl_MatchesKubectlOutput verifies the
// result.
package brisk

import (
	"runtime/debug"

	"k8s.io/kubectl/pkg/util/i18n"
)

// wanted is set by the linker to enable the optimizations for tests. Benchmarks compare against an unmodified kubectl.
var wanted string

// memoryLimit is the memory use, in bytes, at which garbage collection resumes.
const memoryLimit = 256 << 20

func init() {
	if wanted == "" {
		return
	}
	debug.SetGCPercent(-1)
	debug.SetMemoryLimit(memoryLimit)
	if err := i18n.SetLoadTranslationsFunc(func() error { return nil }); err != nil {
		panic(err) // kubectl's commands were initialized first
	}
}
