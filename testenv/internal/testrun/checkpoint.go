package testrun

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// Checkpoint is a directory with the reports of the steps that an unfinished run has completed. It also keeps failed
// steps, so that a resumed run has the verdict of an uninterrupted one. The empty Checkpoint keeps nothing.
type Checkpoint string

// FindCheckpoint returns the checkpoint for the repository's commit and the FAIRLEAD_ variables in env. It is empty if
// no commit identifies the code.
func FindCheckpoint(ctx context.Context, root string, env []string) Checkpoint {
	changes, statusErr := exec.CommandContext(ctx, "git", "-C", root, "status", "--porcelain").Output()
	commit, err := exec.CommandContext(ctx, "git", "-C", root, "rev-parse", "HEAD").Output()
	if statusErr != nil || err != nil || len(changes) > 0 {
		return ""
	}
	env = slices.DeleteFunc(slices.Sorted(slices.Values(env)), func(variable string) bool {
		return !strings.HasPrefix(variable, "FAIRLEAD_")
	})
	sum := sha256.Sum256(fmt.Appendf(commit, "%q", env))
	return Checkpoint(filepath.Join(root, "bin", "checkpoints", fmt.Sprintf("%x", sum[:8])))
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

func (c Checkpoint) file(step Step) string { return filepath.Join(string(c), step.Name+".json") }

// load returns nil unless the step has a complete report.
func (c Checkpoint) load(step Step) *stepReport {
	if c == "" {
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
	if err := os.MkdirAll(string(c), 0o755); err != nil {
		return err
	}
	return os.WriteFile(c.file(report.step), content, 0o644)
}
