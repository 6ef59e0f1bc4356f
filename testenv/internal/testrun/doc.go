// Package testrun runs a tier of checks and tests, and decides whether the run passed.
//
// A run fails if any step exits with a non-zero status, if a test step or one of its packages reports no test, or if
// the run is interrupted. The only exception is a flaky Go test: its package is rerun once, alone, and the test is
// listed as flaky if it then passes. A data race, a goroutine leak, a crash and a test that package invariant marks
// are never rerun, because an intermittent failure of that kind is a product bug.
package testrun
