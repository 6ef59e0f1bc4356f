package testrun

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// safetyDir has the failed tests of safety invariants, by source digest and step.
const safetyDir = "bin/safety-failures"

// safetyFailure is a failed test of a safety invariant. It shows a bug even if the same code passes later.
type safetyFailure struct{ Package, Test string }

// keepSafetyFailures records the safety failures of a report, and adds those of earlier runs with the same sources.
func keepSafetyFailures(root, sources string, report *stepReport) error {
	file := filepath.Join(root, safetyDir, sources, report.step.Name+".json")
	failures, err := readSafetyFailures(file)
	if err != nil {
		return err
	}

	var current []safetyFailure
	for _, r := range report.results {
		if r.outcome == failed && r.checksSafety {
			current = append(current, safetyFailure{r.pkg, r.test})
		}
	}
	for _, earlier := range failures {
		if slices.Contains(current, earlier) {
			continue
		}
		current = append(current, earlier)
		report.results = append(report.results, result{pkg: earlier.Package, test: earlier.Test, outcome: failed,
			final: true, reason: "safety invariant failed in an earlier run of this code"})
	}
	if len(current) == 0 {
		return nil
	}

	content, err := json.Marshal(current)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	return os.WriteFile(file, content, 0o644)
}

func readSafetyFailures(file string) (failures []safetyFailure, err error) {
	content, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return failures, json.Unmarshal(content, &failures)
}
