// Package integration tests the release targets of the Makefile in copies of the repository, with the real compilers,
// helm and cosign. FAIRLEAD_TEST_MATRIX=full builds all platforms instead of only this machine's architecture.
package integration

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/images/internal/command"
	"github.com/fairlead/fairlead/images/internal/dist"
	"github.com/fairlead/fairlead/internal/release"
	"github.com/fairlead/fairlead/internal/release/source"
	"github.com/fairlead/fairlead/internal/testing/gittest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

const repository = "../.."

// checkout is a Git repository with one commit that contains the files of the working tree.
type checkout struct {
	dir string
	env []string
}

// platforms returns the value of PLATFORMS for the tests.
func platforms() string {
	if os.Getenv("FAIRLEAD_TEST_MATRIX") == "full" {
		return ""
	}
	return "linux/" + dist.Host.Arch() + "," + string(dist.Host)
}

func newCheckout(t *testing.T) *checkout {
	t.Helper()
	c := &checkout{dir: t.TempDir(), env: []string{"PLATFORMS=" + platforms(), "DOCKER_CONFIG=" + t.TempDir()}}
	for _, name := range []string{
		"MAKEFLAGS", "MAKELEVEL", "DIST", "REGISTRY", "ALLOW_DIRTY", "OVERWRITE", "PLAIN_HTTP", "COSIGN_KEY", "BASE",
	} {
		c.env = append(c.env, name+"=")
	}
	tree, err := source.Inspect(t.Context(), repository)
	must.NoError(t, err)
	must.NoError(t, tree.CopyTo(t.Context(), c.dir))
	gittest.CommitAll(t, c.dir)
	return c
}

// newReleaseCheckout returns a checkout whose commit has the tag of the next release.
func newReleaseCheckout(t *testing.T) *checkout {
	t.Helper()
	c := newCheckout(t)
	gittest.Run(t, c.dir, "tag", release.GitTag)
	return c
}

// commit returns the abbreviated ID of the current commit.
func (c *checkout) commit(t *testing.T) string {
	t.Helper()
	return strings.TrimSpace(c.run(t, "git", "rev-parse", "--short=12", "HEAD"))
}

func (c *checkout) path(name string) string { return filepath.Join(c.dir, name) }

func (c *checkout) read(t *testing.T, name string) []byte {
	t.Helper()
	content, err := os.ReadFile(c.path(name))
	must.NoError(t, err)
	return content
}

// run returns the standard output of a command that must succeed.
func (c *checkout) run(t *testing.T, program string, args ...string) string {
	t.Helper()
	out, err := command.Run(t.Context(), command.Options{Dir: c.dir, Env: c.env}, program, args...)
	must.NoError(t, err)
	return out
}

func (c *checkout) command(t *testing.T, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir, cmd.Env = c.dir, append(os.Environ(), c.env...)
	return cmd
}

// wantMakeError checks that make fails with one error that contains want.
func (c *checkout) wantMakeError(t *testing.T, want string, args ...string) {
	t.Helper()
	out, err := c.command(t, "make", args...).CombinedOutput()
	if err == nil || bytes.Count(append([]byte("\n"), out...), []byte("\nerror: ")) != 1 ||
		!strings.Contains(string(out), want) {
		t.Errorf("make %s: got %v, want one error with %q:\n%s", strings.Join(args, " "), err, want, out)
	}
}

func (c *checkout) wantAbsent(t *testing.T, names ...string) {
	t.Helper()
	for _, name := range names {
		if _, err := os.Stat(c.path(name)); !os.IsNotExist(err) {
			t.Errorf("%s must not exist: %v", name, err)
		}
	}
}

// toolPath returns the path of a pinned tool.
func toolPath(t *testing.T, name string) string {
	t.Helper()
	path, err := dist.Toolchain{Dir: repository}.Path(t.Context(), name)
	must.NoError(t, err)
	return path
}

func wantContains(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing in:\n%s", part, text)
		}
	}
}
