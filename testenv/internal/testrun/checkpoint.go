package testrun

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// Checkpoint keeps the reports of completed steps until a run passes. The zero Checkpoint keeps nothing.
type Checkpoint struct {
	dir string
	// tree is the output of `git ls-tree`, and settings lists the FAIRLEAD_ variables.
	tree, settings string
}

// FindCheckpoint returns the checkpoint for the repository's commit and the FAIRLEAD_ variables in env. It is zero if
// no commit identifies the code.
func FindCheckpoint(ctx context.Context, root string, env []string) Checkpoint {
	changes, statusErr := exec.CommandContext(ctx, "git", "-C", root, "status", "--porcelain").Output()
	tree, err := exec.CommandContext(ctx, "git", "-C", root, "ls-tree", "-rz", "HEAD").Output()
	if statusErr != nil || err != nil || len(changes) > 0 {
		return Checkpoint{}
	}
	env = slices.DeleteFunc(slices.Sorted(slices.Values(env)), func(variable string) bool {
		return !strings.HasPrefix(variable, "FAIRLEAD_")
	})
	return Checkpoint{filepath.Join(root, "bin", "checkpoints"), string(tree), fmt.Sprintf("%q", env)}
}

// file returns the path of a step's report. Its name changes with the settings, and with each file that the step uses.
func (c Checkpoint) file(step Step) string {
	inputs := []byte(c.settings)
	for entry := range strings.SplitSeq(c.tree, "\x00") {
		if _, name, _ := strings.Cut(entry, "\t"); step.mayUse(name) {
			inputs = append(inputs, entry...)
		}
	}
	return filepath.Join(c.dir, fmt.Sprintf("%s-%.8x.json", step.Name, sha256.Sum256(inputs)))
}

// finish removes the reports after a complete run. If a step had a problem, it keeps those of the other steps.
func (c Checkpoint) finish(reports []*stepReport, isProblem func(result) bool) error {
	if c.dir == "" {
		return nil
	}
	var removals []error
	for _, report := range reports {
		if slices.ContainsFunc(report.results, isProblem) {
			removals = append(removals, os.RemoveAll(c.file(report.step)))
		}
	}
	if len(removals) == 0 {
		return os.RemoveAll(c.dir)
	}
	return errors.Join(removals...)
}

type savedReport struct {
	Results []savedResult
	Elapsed time.Duration
}

type savedResult struct {
	Package, Test, Reason string
	Outcome               outcome
	IsFinal               bool
	Elapsed               time.Duration
}

// load returns nil unless the step has a complete report.
func (c Checkpoint) load(step Step) *stepReport {
	if c.dir == "" {
		return nil
	}
	var saved savedReport
	if content, err := os.ReadFile(c.file(step)); err != nil || json.Unmarshal(content, &saved) != nil {
		return nil
	}
	report := &stepReport{step: step, elapsed: saved.Elapsed, isResumed: true}
	for _, r := range saved.Results {
		report.results = append(report.results, result{pkg: r.Package, test: r.Test, outcome: r.Outcome,
			reason: r.Reason, final: r.IsFinal, elapsed: r.Elapsed})
	}
	return report
}

func (c Checkpoint) save(report *stepReport) error {
	saved := savedReport{Elapsed: report.elapsed}
	for _, r := range report.results {
		saved.Results = append(saved.Results, savedResult{Package: r.pkg, Test: r.test, Outcome: r.outcome,
			Reason: r.reason, IsFinal: r.final, Elapsed: r.elapsed})
	}
	content, err := json.Marshal(saved)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(c.dir, 0o755); err != nil {
		return err
	}
	return os.WriteFile(c.file(report.step), content, 0o644)
}
