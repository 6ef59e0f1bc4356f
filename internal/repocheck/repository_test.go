// Package repocheck_test checks the repository as a whole: the manual matches the code, its links resolve, and the
// settings, metrics and APIs of every release still exist. With -update, the tests regenerate their pages.
package repocheck_test

const (
	root   = "../.."
	manual = root + "/docs"
)
