package testrun

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"time"
)

// Runner runs a plan.
type Runner struct {
	// Root is the repository.
	Root string
	Plan Plan
	// AllowedSkips are the prefixes of the reasons for which a test may be skipped. Any other skip fails the run.
	AllowedSkips []string
	// FindCheckpoint returns the checkpoint of the current code. If it is nil, the run cannot be resumed.
	FindCheckpoint func() Checkpoint

	out        io.Writer
	checkpoint Checkpoint
	// sources is the sourceDigest at the start of the run.
	sources string
}

// Run runs the plan and prints its progress and summary to out. It returns an error unless the run passed.
func (r *Runner) Run(ctx context.Context, out io.Writer) error {
	r.out = &syncWriter{out: out}
	if r.FindCheckpoint != nil {
		if r.checkpoint = r.FindCheckpoint(); r.checkpoint.dir == "" {
			r.println("This run cannot resume after an interruption, because the code has uncommitted changes.")
		}
	}
	var err error
	if r.sources, err = sourceDigest(r.Root); err != nil {
		return err
	}
	started := time.Now()
	var reports []*stepReport
	var notRun []string
	stopped := false
	for _, stage := range r.Plan.Stages {
		for i, report := range r.runStage(ctx, stage, stopped) {
			if report == nil {
				notRun = append(notRun, stage.Steps[i].Name)
				continue
			}
			reports = append(reports, report)
			stopped = stopped || stage.Required && report.count(failed) > 0
		}
	}
	r.rerunFailures(ctx, reports)
	err = r.summarize(reports, notRun, time.Since(started))
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err == nil && r.Plan.RecordsDeferred {
		err = saveDeferred(r.Root, r.sources, reports)
	}
	if len(notRun) == 0 && !r.Plan.isPartial {
		return errors.Join(err, r.checkpoint.finish(reports, func(got result) bool {
			return got.outcome != passed && (got.outcome != skipped || !r.allowsSkip(got.reason))
		}))
	}
	return err
}

// runStage returns a report for each step of stage. The report is nil for a step that did not start.
func (r *Runner) runStage(ctx context.Context, stage Stage, stopped bool) []*stepReport {
	reports := make([]*stepReport, len(stage.Steps))
	slots := make(chan struct{}, max(stage.Jobs, 1))
	var running sync.WaitGroup
	for i, step := range stage.Steps {
		if !step.Background {
			slots <- struct{}{}
		}
		if stopped || ctx.Err() != nil {
			break
		}
		running.Go(func() {
			if !step.Background {
				defer func() { <-slots }()
			}
			reports[i] = r.resumeOrRunStep(ctx, stage, step)
		})
	}
	running.Wait()
	return reports
}

// resumeOrRunStep always repeats the setup, whose results may be gone, and a failure that would stop the run. It
// keeps other failures, so that a resumed run has the verdict of an uninterrupted one.
func (r *Runner) resumeOrRunStep(ctx context.Context, stage Stage, step Step) *stepReport {
	if report := r.checkpoint.load(step); report != nil && !r.Plan.isPartial {
		r.println("== " + step.Name + " has a result from an earlier run")
		return report
	}
	report := r.runStep(ctx, step)
	if err := keepSafetyFailures(r.Root, r.sources, report); err != nil {
		report.fail(err.Error())
	}
	if ctx.Err() == nil && !stage.Setup && (!stage.Required || report.count(failed) == 0) &&
		r.checkpoint.dir != "" && r.FindCheckpoint() == r.checkpoint { // The code may have been edited meanwhile.
		if err := r.checkpoint.save(report); err != nil {
			r.println("cannot save the checkpoint: " + err.Error())
		}
	}
	return report
}

func (r *Runner) runStep(ctx context.Context, step Step) *stepReport {
	r.println("== " + step.Name)
	started := time.Now()
	report := &stepReport{step: step}
	var finished progress
	done := make(chan struct{})
	go func() {
		defer close(done)
		if step.Test != nil {
			r.runGoTest(ctx, report, &finished)
		} else {
			r.runScript(ctx, report)
		}
	}()
	r.printProgress(step, &finished, done)
	if len(report.results) == 0 {
		report.fail("reported no results")
	}
	report.elapsed = time.Since(started)
	status := "passed"
	if report.count(failed) > 0 {
		status = "FAILED"
	} else if skips := report.count(skipped); skips > 0 {
		status = fmt.Sprintf("passed with %d skipped", skips)
	}
	r.println(fmt.Sprintf("== %s %s after %s", step.Name, status, report.elapsed.Round(time.Second)))
	return report
}

func (r *Runner) runGoTest(ctx context.Context, report *stepReport, finished *progress) {
	test := report.step.Test
	parser := newEventParser(r.out, finished, func() bool { return ctx.Err() != nil })
	err := r.execute(ctx, report.step, test.command(), parser.parseLine)
	report.results = parser.finish()
	if test.Defers {
		markDeferred(report.results)
	}
	switch status := exitStatus(err); {
	case err == nil:
	case status == 1 && report.count(failed) > 0: // The results explain the status.
	default:
		report.fail(err.Error())
	}
}

func (r *Runner) runScript(ctx context.Context, report *stepReport) {
	step := report.step
	dir := filepath.Join(r.Root, step.Dir, step.ReportsDir)
	if step.ReportsDir != "" {
		// The reports of an earlier run must not count.
		if err := os.RemoveAll(dir); err != nil {
			report.fail(err.Error())
			return
		}
	}
	err := r.execute(ctx, step, []string{"bash", "-euo", "pipefail", "-c", step.Script}, r.println)
	if step.ReportsDir != "" {
		var readErr error
		if report.results, readErr = readSurefire(dir); readErr != nil {
			report.fail(readErr.Error())
		}
	} else if err == nil {
		report.results = []result{{outcome: passed}}
	}
	if err != nil && report.count(failed) == 0 {
		report.fail(err.Error())
	}
}

func (r *Runner) println(line string) { _, _ = fmt.Fprintln(r.out, line) }
