package testrun

import (
	"encoding/json"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/internal/testing/invariant"
)

// incompleteOutput is why the tests of an interrupted package fail.
const incompleteOutput = "incomplete output"

// event is a line of `go test -json`.
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64
}

// eventParser turns the output of `go test -json` into results. It prints the output of failed tests and of packages.
type eventParser struct {
	out      io.Writer
	progress *progress
	// isInterrupted reports whether the run has been interrupted.
	isInterrupted func() bool
	packages      map[string]*packageState
	results       []result
}

// packageState is the state of a package that has not finished.
type packageState struct {
	// running holds the output of each test that has not finished.
	running map[string]*strings.Builder
	// invariantTests holds the test functions that check a safety invariant.
	invariantTests map[string]bool
	// fatal is the reason why no failure in the package may be rerun.
	fatal   string
	results []result
}

func newEventParser(out io.Writer, p *progress, isInterrupted func() bool) *eventParser {
	return &eventParser{out: out, progress: p, isInterrupted: isInterrupted, packages: map[string]*packageState{}}
}

// parseLine handles one line of standard output.
func (p *eventParser) parseLine(line string) {
	var e event
	if json.Unmarshal([]byte(line), &e) != nil {
		p.print(line + "\n")
		return
	}
	if e.Package == "" { // Compiler output.
		p.print(e.Output)
		return
	}
	state := p.packages[e.Package]
	if state == nil {
		state = &packageState{running: map[string]*strings.Builder{}, invariantTests: map[string]bool{}}
		p.packages[e.Package] = state
	}
	if state.fatal == "" {
		state.fatal = fatalReason(e.Output)
	}
	switch o := outcome(e.Action); {
	case o != passed && o != failed && o != skipped:
		p.recordOutput(state, e)
	case e.Test == "":
		p.finishPackage(e.Package, o)
		p.progress.packages.Add(1)
	default:
		p.finishTest(state, e)
		p.progress.tests.Add(1)
	}
}

// fatalReason returns the kind of failure that a line of output shows, if that kind is never rerun.
func fatalReason(output string) string {
	switch {
	case strings.Contains(output, "WARNING: DATA RACE"):
		return "data race"
	case strings.Contains(output, "found unexpected goroutines"):
		return "goroutine leak"
	case strings.HasPrefix(output, "panic: "), strings.HasPrefix(output, "fatal error: "):
		return "crash or timeout"
	}
	return ""
}

func (p *eventParser) recordOutput(state *packageState, e event) {
	if e.Test == "" {
		if e.Output != "PASS\n" && !strings.HasPrefix(e.Output, "?") {
			p.print(e.Output)
		}
		return
	}
	if strings.Contains(e.Output, invariant.Marker) {
		state.invariantTests[result{test: e.Test}.topLevel()] = true
	}
	if e.Action == "run" {
		state.running[e.Test] = &strings.Builder{}
	}
	if output := state.running[e.Test]; output != nil {
		output.WriteString(e.Output)
	} else {
		p.print(e.Output)
	}
}

func (p *eventParser) finishTest(state *packageState, e event) {
	r := result{
		pkg: e.Package, test: e.Test, outcome: outcome(e.Action),
		elapsed: time.Duration(e.Elapsed * float64(time.Second)),
	}
	if output := state.running[e.Test]; output != nil {
		switch r.outcome {
		case failed:
			p.print(output.String())
		case skipped:
			r.reason = skipReason(output.String())
		}
	}
	r.checksSafety = r.outcome == failed && p.violatesInvariant(state, r)
	delete(state.running, e.Test)
	state.results = append(state.results, r)
}

// violatesInvariant reports whether the failure r, which has just occurred, counts as a violated safety invariant. An
// interruption also stops the servers of a test, so a failure after it does not count.
func (p *eventParser) violatesInvariant(state *packageState, r result) bool {
	if p.isInterrupted() || state.fatal == incompleteOutput {
		return false
	}
	return state.invariantTests[r.topLevel()]
}

// finishPackage moves the results of a package to p.results. o is skipped for a package without test files.
func (p *eventParser) finishPackage(pkg string, o outcome) {
	state := p.packages[pkg]
	delete(p.packages, pkg)
	for _, test := range slices.Sorted(maps.Keys(state.running)) {
		p.print(state.running[test].String())
		r := result{pkg: pkg, test: test, outcome: failed, reason: "did not finish", final: true}
		r.checksSafety = p.violatesInvariant(state, r)
		state.results = append(state.results, r)
	}
	failures := 0
	for i := range state.results {
		r := &state.results[i]
		if r.outcome != failed {
			continue
		}
		failures++
		switch {
		case state.fatal != "":
			r.final, r.reason = true, state.fatal+" in this package"
		case r.checksSafety:
			r.final, r.reason = true, "safety invariant"
		}
	}
	reason := ""
	switch {
	case o == failed && failures == 0 && state.fatal != "":
		reason = state.fatal
	case o == failed && failures == 0:
		reason = "failed outside of its tests"
	case o == passed && len(state.results) == 0:
		reason = "ran no test"
	}
	if reason != "" {
		state.results = append(state.results, result{pkg: pkg, outcome: failed, reason: reason, final: true})
	}
	p.results = append(p.results, state.results...)
}

// finish returns all results. A package that has not finished has failed.
func (p *eventParser) finish() []result {
	for _, pkg := range slices.Sorted(maps.Keys(p.packages)) {
		p.packages[pkg].fatal = incompleteOutput
		p.finishPackage(pkg, failed)
	}
	return p.results
}

func (p *eventParser) print(text string) { _, _ = io.WriteString(p.out, text) }

var logLine = regexp.MustCompile(`(?m)^\s+[^\s:]+\.go:\d+: (.*)$`)

// skipReason returns the message of t.Skip, which is the last line that a skipped test logs.
func skipReason(output string) string {
	lines := logLine.FindAllStringSubmatch(output, -1)
	if len(lines) == 0 {
		return "no reason given"
	}
	return lines[len(lines)-1][1]
}
