package testenv

import (
	"testing"

	"github.com/fairlead/fairlead/testenv/internal/build"
)

// Axe returns the file of axe-core, which checks the rules of accessibility in a page. The test is skipped where it
// cannot be had.
func Axe(t testing.TB) string {
	t.Helper()
	file, err := openCache(t).Axe(t.Context())
	SkipIfMissing(t, "axe-core", err)
	return file
}

// Chromium finds a browser, or installs it. The test is skipped where there is none.
func Chromium(t testing.TB) string {
	t.Helper()
	program, err := openCache(t).Tool(t.Context(), build.Chromium())
	SkipIfMissing(t, "a browser", err)
	return program
}
