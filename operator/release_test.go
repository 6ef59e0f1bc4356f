package operator_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge"
)

// named is a release of ours where people read or apply it.
var named = regexp.MustCompile(`(?:` +
	`ghcr\.io/fairlead/[a-z-]+:` +
	`|githubusercontent\.com/fairlead/fairlead/` +
	`|github\.com/fairlead/fairlead//[a-z/-]+\?ref=` +
	`|github\.com/fairlead/fairlead/(?:blob|tree|raw)/` +
	`|releases/download/|--depth 1 --branch ` +
	`|newTag: |appVersion: |charts/fairlead-agent --version ` +
	`)v?([^\s/"]+)`)

func TestWhatPeopleInstallNamesOneRelease(t *testing.T) {
	found := 0
	for _, root := range []string{"../docs", "../operator", "../halyard", "../agent/deploy", "../plugin-descriptor",
		"../README.md"} {
		err := filepath.WalkDir(root, func(file string, entry os.DirEntry, err error) error {
			if err != nil {
				return err
			}
			if entry.IsDir() && entry.Name() == "target" {
				return filepath.SkipDir
			}
			if entry.IsDir() || !slices.Contains([]string{".md", ".yml", ".yaml", ".java"}, filepath.Ext(file)) {
				return nil
			}
			content, err := os.ReadFile(file)
			if err != nil {
				return err
			}
			for _, m := range named.FindAllStringSubmatch(string(content), -1) {
				found++
				if name := strings.Trim(m[1], "`'),"); name != bridge.Release && name != "VERSION" {
					t.Errorf("%s: %s is not release %s", file, m[0], bridge.Release)
				}
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if found < 20 {
		t.Errorf("%d places name a release, want at least 20", found)
	}
}

// TestProgramsInImagesSayTheirRelease builds them with the flags of images/build, whose names of variables the linker
// does not check.
func TestProgramsInImagesSayTheirRelease(t *testing.T) {
	content, err := os.ReadFile("../images/build")
	if err != nil {
		t.Fatal(err)
	}
	script := string(content)
	versions := regexp.MustCompile(`\b\d+\.\d+\.\d+\b`).FindAllString(script, -1)
	if versions = slices.Compact(versions); !slices.Equal(versions, []string{bridge.Release}) ||
		!strings.Contains(script, "version=${VERSION:-"+bridge.Release+"}") {
		t.Errorf("images/build names versions %v, want %s alone", versions, bridge.Release)
	}
	flags := regexp.MustCompile(`-ldflags="([^"]+)"`).FindStringSubmatch(script)
	if flags == nil {
		t.Fatal("images/build has no -ldflags")
	}
	set := os.Expand(flags[1], func(name string) string {
		return map[string]string{"module": "github.com/fairlead/fairlead", "version": bridge.Release}[name]
	})
	folder := t.TempDir() + "/"
	build := exec.CommandContext(t.Context(), "go", "build", "-tags", "kustomize_disable_go_plugin_support",
		"-ldflags", set, "-o", folder, "../agent/cmd/fairlead-agent", "../bridge/cmd/fairlead-bridge")
	// The race detector's CGO_ENABLED=1 would have every package compiled once more.
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for _, program := range []string{"fairlead-agent", "fairlead-bridge"} {
		out, err := exec.CommandContext(t.Context(), folder+program, "--version").CombinedOutput()
		if want := program + " version v" + bridge.Release + "\n"; err != nil || string(out) != want {
			t.Errorf("%s says %q, %v, want %q", program, out, err, want)
		}
	}
}
