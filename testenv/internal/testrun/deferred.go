package testrun

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/testenv/internal/build"
)

// deferredFile is where make test lists the tests that it has left to make ci.
const deferredFile = "bin/deferred-tests.json"

// deferredTests is the content of deferredFile.
type deferredTests struct {
	// Sources is the sourceDigest of the code that make test ran.
	Sources string
	// Packages are paths such as ./bridge, and Tests are the names of test functions.
	Packages, Tests []string
}

// withBasicSetup returns step with tests that are deferred if they need more than build.BasicScope allows.
func withBasicSetup(step Step) Step {
	step.Test.Defers = true
	return step
}

// markDeferred changes the outcome of the tests that build.BasicScope has skipped.
func markDeferred(results []result) {
	for i, r := range results {
		if r.outcome == skipped && strings.HasPrefix(r.reason, "needs "+build.DeferredPart+":") {
			results[i].outcome = deferred
		}
	}
}

// deferredStep runs the tests that make test has deferred. Without a list for the current code, it runs all tests of
// the packages that can have such tests, so that none is lost.
func deferredStep(root string, unit []string) Step {
	step := unitStep(append(slices.Clone(unit), "./integration/endtoend", "./integration/pluginhost"))
	step.Name = "deferred"
	step.Test.ParallelTests = jobs() // A test with a browser or kubectl keeps a core busy.
	list, isCurrent := loadDeferred(root)
	if !isCurrent {
		return step
	}
	isComplete := func(pkg string) bool { return !slices.Contains(list.Packages, pkg) }
	step.Test.Packages = slices.DeleteFunc(step.Test.Packages, isComplete)
	return withRunPattern(step, "^("+strings.Join(list.Tests, "|")+")$")
}

func loadDeferred(root string) (list deferredTests, isCurrent bool) {
	content, err := os.ReadFile(filepath.Join(root, deferredFile))
	if err != nil {
		return list, false
	}
	if err := json.Unmarshal(content, &list); err != nil {
		return list, false
	}
	sources, err := sourceDigest(root)
	return list, err == nil && sources == list.Sources
}

func saveDeferred(root, sources string, reports []*stepReport) error {
	list := deferredTests{Sources: sources}
	for _, report := range reports {
		for _, r := range report.results {
			if r.outcome == deferred {
				list.Packages = append(list.Packages, "."+strings.TrimPrefix(r.pkg, modulePath))
				list.Tests = append(list.Tests, r.topLevel())
			}
		}
	}
	list.Packages = slices.Compact(slices.Sorted(slices.Values(list.Packages)))
	list.Tests = slices.Compact(slices.Sorted(slices.Values(list.Tests)))

	content, err := json.MarshalIndent(list, "", "  ")
	if err != nil {
		return err
	}
	file := filepath.Join(root, deferredFile)
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	return os.WriteFile(file, content, 0o644)
}

// sourceDigest returns a digest of the Go, Java and SQL files below root, including tests.
func sourceDigest(root string) (string, error) {
	sum := sha256.New()
	files := os.DirFS(root)
	err := fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if isIgnoredDir(name, entry) {
			return fs.SkipDir
		}
		if !entry.Type().IsRegular() || !slices.Contains([]string{".go", ".java", ".sql"}, filepath.Ext(name)) {
			return nil
		}
		content, err := fs.ReadFile(files, name)
		fmt.Fprintf(sum, "%q %d\n%s", name, len(content), content)
		return err
	})
	return fmt.Sprintf("%x", sum.Sum(nil)), err
}
