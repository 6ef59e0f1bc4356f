package testrun

import (
	"context"
	"fmt"
	"regexp"
	"slices"
)

// maxReruns is the number of failed test functions above which a run is broken rather than flaky.
const maxReruns = 5

// failedTest is a test function that failed in a step.
type failedTest struct {
	report    *stepReport
	pkg, name string
}

// rerunFailures reruns each failed test function once, alone, and marks it as flaky if it passes. It reruns nothing if
// any failure is final, because the run fails in that case anyway.
func (r *Runner) rerunFailures(ctx context.Context, reports []*stepReport) {
	var tests []failedTest
	for _, report := range reports {
		for _, failure := range report.results {
			if failure.outcome != failed {
				continue
			}
			if failure.final || report.step.Test.Command != nil {
				return
			}
			if test := (failedTest{report, failure.pkg, failure.topLevel()}); !slices.Contains(tests, test) {
				tests = append(tests, test)
			}
		}
	}
	if len(tests) > maxReruns {
		return
	}
	for _, test := range tests {
		if ctx.Err() != nil || !r.rerun(ctx, test) {
			return
		}
	}
}

// rerun reruns test and reports whether it was flaky. Every subtest that failed must pass; a skip is not enough.
func (r *Runner) rerun(ctx context.Context, test failedTest) bool {
	step, goTest := test.report.step, *test.report.step.Test
	goTest.Packages, goTest.Run, goTest.Cached = []string{test.pkg}, "^"+regexp.QuoteMeta(test.name)+"$", false
	step.Name, step.Test = fmt.Sprintf("rerun of %s", test.name), &goTest
	second := r.runStep(ctx, step)
	if second.count(failed) > 0 {
		return false
	}
	var failures []*result
	for i := range test.report.results {
		first := &test.report.results[i]
		if first.outcome != failed || first.pkg != test.pkg || first.topLevel() != test.name {
			continue
		}
		passedNow := func(r result) bool { return r.test == first.test && r.outcome == passed }
		if !slices.ContainsFunc(second.results, passedNow) {
			return false
		}
		failures = append(failures, first)
	}
	for _, failure := range failures {
		failure.outcome = flaky
	}
	return true
}
