package testrun

import (
	"strings"
	"time"
)

// outcome is how a test or a check ended. The first three values are also actions of `go test -json`.
type outcome string

const (
	passed  outcome = "pass"
	failed  outcome = "fail"
	skipped outcome = "skip"
	// flaky means that the test failed and then passed when it was rerun.
	flaky outcome = "flaky"
	// deferred means that make test has left the test to make ci.
	deferred outcome = "deferred"
)

// result is the outcome of a test, of a package that failed outside of its tests, or of a whole step.
type result struct {
	// pkg is the Go package or Java class. It is empty for a whole step.
	pkg string
	// test is the name of the test, with its subtests. It is empty for a package or a step.
	test    string
	outcome outcome
	// reason explains a skip, or a failure that the output of a test does not explain.
	reason string
	// final reports whether the failure must not be rerun.
	final bool
	// checksSafety is true for a failed test of a safety invariant.
	checksSafety bool
	elapsed      time.Duration
}

// topLevel returns the name of the test function that the result belongs to.
func (r result) topLevel() string {
	name, _, _ := strings.Cut(r.test, "/")
	return name
}

// stepReport holds the results of one step.
type stepReport struct {
	step    Step
	results []result
	elapsed time.Duration
	// isResumed is true if the step ran before an interruption.
	isResumed bool
}

func (s *stepReport) count(o outcome) int {
	n := 0
	for _, r := range s.results {
		if r.outcome == o {
			n++
		}
	}
	return n
}

// fail records a failure of the whole step.
func (s *stepReport) fail(reason string) {
	s.results = append(s.results, result{outcome: failed, reason: reason, final: true})
}

// describe returns the name of r as the summary shows it.
func (s *stepReport) describe(r result) string {
	name := s.step.Name
	if r.pkg != "" {
		name += ": " + strings.TrimSpace(strings.TrimPrefix(r.pkg, modulePath+"/")+" "+r.test)
	}
	if r.reason != "" {
		name += ": " + r.reason
	}
	return name
}
