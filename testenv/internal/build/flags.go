package build

import (
	"runtime"
	"strconv"
)

// buildTags disables plugin loading in kubectl's libraries, which would make the linker keep everything that a plugin
// could call. A build without the tag compiles those libraries again, and every package that imports them.
const buildTags = "kustomize_disable_go_plugin_support"

// Flags returns the environment for all builds without the race detector. The Makefile exports the same values, so that
// a package is compiled once for programs, tests and the linter.
//
// VCS stamping would rebuild every binary after each commit. Debug information takes a tenth of the compiler's time,
// and the linker discards it. Stack traces and profiles do not need it.
func Flags() []string {
	return []string{
		"CGO_ENABLED=0", "GOWORK=off", "GOFLAGS=-buildvcs=false -trimpath -gcflags=all=-dwarf=false -tags=" + buildTags,
	}
}

// CompilerEnv returns the environment that makes the compiler and the linker collect garbage only near a memory limit,
// which few packages reach. It does not affect their output.
func CompilerEnv() []string { return []string{"GOGC=off", "GOMEMLIMIT=1GiB"} }

// maxSingleThreadCores is the number of cores that separate packages keep busy during a build.
const maxSingleThreadCores = 4

// BulkCompiler returns the environment and the -p flag for a go command that compiles many packages. On a small
// machine, each compiler gets one thread, because additional threads would only compete for the same cores.
func BulkCompiler() (env []string, flag string) {
	env, cores := CompilerEnv(), runtime.GOMAXPROCS(0)
	if cores <= maxSingleThreadCores {
		env = append(env, "GOMAXPROCS=1")
	}
	return env, "-p=" + strconv.Itoa(cores)
}
