// Package build finds or builds the programs that a test environment runs: Go programs from this repository and its
// large separate modules, Debian packages, and Clouddriver's class path.
//
// Artifacts are cached outside the repository, in FAIRLEAD_CACHE or else in fairlead under the user's cache directory.
// Each is stored under a digest of all its inputs. A second call therefore only computes the digest, and a changed
// input produces a new file. If two processes need the same artifact concurrently, one builds it and the other waits.
package build
